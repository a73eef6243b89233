"""Checks linearizability: whether a program behaves like one object that handles requests one at a time.

Each key is judged alone (Herlihy and Wing, 1990: linearizability is local). Sets, counters and queues first
go to a fast specialized checker. If that cannot decide, or the model has none, a general search looks for a
valid order of the operations. If no order exists, the contradicting responses are reported.

One failed key decides the verdict, so the keys are searched in rounds, and a hard key cannot delay the
others. Each round allows four times as many steps as the round before. A paused search resumes where it
stopped, or starts again if the paused searches need too much memory. A key passes only if an order is known
to exist, and fails only if none can exist. A key that reaches a limit is undecided.
"""

import math
from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from shoal.judge.contradiction import find_linearizability_violation
from shoal.judge.counters import check_counter
from shoal.judge.explanations import explain_linearizability_violation, finding_from_violation
from shoal.judge.history import History, Operation, Outcome
from shoal.judge.models import CasRegister, Counter, Model, Queue, Register, Set
from shoal.judge.queues import check_queue
from shoal.judge.search import (
    BYTES_MAX,
    STEPS_MAX,
    LinearizationSearch,
    SearchLimitExceeded,
    SearchMemoryLimitExceeded,
)
from shoal.judge.sets import check_set
from shoal.judge.verdict import Finding, Verdict

Check = Callable[[Any, Sequence[Operation]], list[Finding] | None]
CHECKS: dict[type[Model], tuple[Check, tuple[str, ...]]] = {
    Set: (check_set, ("add", "remove", "contains", "read")),
    Counter: (check_counter, ("add", "read")),
    Queue: (check_queue, ("enqueue", "dequeue")),
}
"""The models that have a specialized checker, with the functions that it accepts."""
BLIND: dict[type[Model], tuple[str, ...]] = {
    Register: ("write",),
    CasRegister: ("write",),
    Set: ("add", "remove"),
    Counter: ("add",),
    Queue: ("enqueue",),
}
"""Blind writes: functions whose responses reveal nothing, and so cannot be wrong."""
FIRST_STEPS, FIRST_STEPS_PER_OPERATION = 5_000, 50
"""The step budget of a key's first turn. It is enough for any key on which few operations overlap."""
SCOUT_FACTOR = 3
"""A key that outlasts its first turn gets so many times those steps for a search in another order."""
PAUSED_BYTES_MAX = BYTES_MAX // 4
"""The limit on the memory of the searches that wait for their turn. A search beyond it starts again."""
STOPPED_EARLY = (
    "the search stopped early because another key had failed: "
    "fix that failure first, or call linearizable with every_key=True"
)
_CONTAINERS = (list, tuple, dict, set)


def linearizable(
    operations: Iterable[Operation],
    model: Model,
    *,
    steps_max: int = STEPS_MAX,
    must_read: bool = True,
    every_key: bool = False,
    earliest: bool = False,
) -> Verdict:
    """Check whether a history, or any iterable of operations, is linearizable under a model.

    Failed operations are ignored. An unanswered operation may take effect at any time after it began, or
    never. Raises ValueError if the model does not support an operation.

    The verdict is undecided if nothing was answered, or if no successful read could have observed a write.
    With ``must_read=False``, a history without any attempt to read can pass.

    ``steps_max`` limits the search for each key. Once a key has failed, keys that need a much longer search
    are reported as undecided, although they may contain earlier violations. Set ``every_key`` to finish
    searching those keys. Set ``earliest`` to search them only up to the time of the first violation, which is
    much faster, and may miss only later violations.
    """
    by_key: dict[Hashable, list[Operation]] = {}
    for operation in operations:
        by_key.setdefault(operation.key, []).append(with_hashable_values(operation))
    answered = {
        operation.function
        for history in by_key.values()
        for operation in history
        if operation.outcome is Outcome.OK
    }
    undecided = list(operations.gaps if isinstance(operations, History) else ())
    blind = next((functions for kind, functions in BLIND.items() if _inherits_step_method(model, kind)), ())
    needs_read = must_read or any(
        operation.function not in blind for history in by_key.values() for operation in history
    )
    if not answered:
        undecided.append("no operation was answered, so there is nothing to judge")
    elif needs_read and answered <= {*blind}:
        undecided.append("only writes were answered, so there is nothing to judge: let a client read")
    check = _fast_checker_for_model(model)
    verdicts = {
        key: Verdict((*wrong,)) for key, history in by_key.items() if (wrong := check(history)) is not None
    }
    left = {key: history for key, history in by_key.items() if key not in verdicts}
    found = [finding for verdict in verdicts.values() for finding in verdict.findings]
    verdicts |= _search_keys_round_robin(
        model, left, steps_max, found, every_key=every_key, earliest=earliest
    )
    findings = [finding for key in by_key for finding in verdicts[key].findings]
    undecided += (reason for key in by_key for reason in verdicts[key].undecided)
    if needs_read and not findings and not undecided and _are_writes_never_read(by_key, blind):
        undecided.append("no read was answered after a write, so there is nothing to judge: read at the end")
    return Verdict(tuple(sorted(findings, key=lambda finding: finding.at)), tuple(undecided))


def _are_writes_never_read(by_key: Mapping[Hashable, Sequence[Operation]], blind: Sequence[str]) -> bool:
    """Return whether a history has confirmed writes, but no read that could have seen any write.

    ``blind`` names the functions that only write. Every other successful operation counts as a read.
    """
    is_written = False
    for history in by_key.values():
        writes = [
            operation
            for operation in history
            if operation.function in blind and operation.outcome is not Outcome.FAILED
        ]
        first = min((write.begin for write in writes), default=math.inf)
        if any(
            operation.function not in blind and operation.outcome is Outcome.OK and operation.end >= first
            for operation in history
        ):
            return False
        is_written |= any(write.outcome is Outcome.OK for write in writes)
    return is_written


def _inherits_step_method(model: Model, kind: type[Model]) -> bool:
    """Return whether ``model`` is an instance of ``kind`` that does not override the method ``step``."""
    return isinstance(model, kind) and getattr(model.step, "__func__", None) is kind.step


def _fast_checker_for_model(model: Model) -> Callable[[Sequence[Operation]], list[Finding] | None]:
    """Return the model's specialized checker, or a stub that always returns None (undecided)."""
    kind = next((kind for kind in CHECKS if _inherits_step_method(model, kind)), None)
    if kind is None or explain_linearizability_violation.dispatch(
        type(model)
    ) is not explain_linearizability_violation.dispatch(kind):
        return lambda _: None
    check, functions = CHECKS[kind]

    def validate_and_check(operations: Sequence[Operation]) -> list[Finding] | None:
        for operation in operations:
            if operation.function not in functions and operation.outcome is not Outcome.FAILED:
                raise model.unknown(operation)
        return check(model, operations)

    return validate_and_check


def _search_keys_round_robin(
    model: Model,
    by_key: Mapping[Hashable, Sequence[Operation]],
    steps_max: int,
    found: Sequence[Finding],
    *,
    every_key: bool,
    earliest: bool,
) -> dict[Hashable, Verdict]:
    """Search for a linearization of each key in rounds, and return a verdict for each key.

    Each round allows four times as many search steps as the round before. Once a key has failed, no further
    round starts, unless ``every_key`` or ``earliest`` is set. ``found`` has the findings of other keys.
    """
    verdicts: dict[Hashable, Verdict] = {}
    paused: dict[Hashable, LinearizationSearch] = {}
    left, factor = dict(by_key), 1
    failed_at = [finding.at for finding in found]
    while left:
        for key, history in left.items():
            pause_at = factor * (FIRST_STEPS + FIRST_STEPS_PER_OPERATION * len(history))
            if (verdict := _continue_search(model, key, history, paused, pause_at, steps_max)) is not None:
                verdicts[key] = verdict
                failed_at += (finding.at for finding in verdict.findings)
        if not failed_at or every_key or earliest:
            needed_until = math.inf if every_key else min(failed_at, default=math.inf)
            for key, search in list(paused.items()):
                is_cleared = search.explained_until > needed_until
                if factor == 1 and not is_cleared:
                    steps = min(steps_max, SCOUT_FACTOR * search.steps)
                    is_cleared = _scout(model, left[key], needed_until, steps)
                if is_cleared:
                    verdicts[key] = Verdict()
                    del paused[key]
        left, factor = {key: history for key, history in left.items() if key not in verdicts}, 4 * factor
        if failed_at and not (every_key or earliest):
            break
    for key, history in left.items():
        verdicts[key] = Verdict(undecided=(f"{_describe_key(key, len(history))}, and {STOPPED_EARLY}",))
    return verdicts


def _scout(model: Model, operations: Sequence[Operation], until: float, steps_max: int) -> bool:
    """Return whether a short search in another order explains all responses up to the time ``until``.

    A slow operation can take effect early or late. A search that guesses wrong backtracks through all orders
    of the operations in between, so a key that is hard in one order is often easy in the other.
    """
    search = LinearizationSearch(model, operations, steps_max, by_deadline=True)
    try:
        while search.explained_until <= until:
            if (is_right := search.has_linearization(search.steps + FIRST_STEPS)) is not None:
                return is_right
    except SearchLimitExceeded:
        return False
    return True


def _continue_search(
    model: Model,
    key: Hashable,
    operations: Sequence[Operation],
    paused: dict[Hashable, LinearizationSearch],
    pause_at: int,
    steps_max: int,
) -> Verdict | None:
    """Start or resume the search for a linearization of one key, and return the key's verdict.

    If the search is unfinished after ``pause_at`` steps, store it in ``paused`` and return None.
    """
    search = paused.pop(key, None) or LinearizationSearch(model, operations, steps_max)
    while sum(other.size for other in paused.values()) > PAUSED_BYTES_MAX:
        paused.popitem()
    try:
        is_right = search.has_linearization(pause_at)
    except SearchLimitExceeded as limit:
        return Verdict(undecided=(_describe_search_limit(key, len(operations), limit, steps_max),))
    if is_right is None:
        paused[key] = search
        return None
    if is_right:
        return Verdict()
    explained_until = search.explained_until
    del search  # frees its memory for the searches of the explanation
    return Verdict(
        (
            finding_from_violation(
                find_linearizability_violation(model, operations, steps_max, explained_until)
            ),
        )
    )


def _describe_key(key: Hashable, count: int) -> str:
    return f"{'the history' if key == '' else f'key {key}'} has {count:,} operations"


def _describe_search_limit(key: Hashable, count: int, limit: SearchLimitExceeded, steps_max: int) -> str:
    subject = _describe_key(key, count)
    advice = "use more keys with fewer operations each"
    if isinstance(limit, SearchMemoryLimitExceeded):
        return f"{subject}, and the search stopped at {BYTES_MAX // 1_000_000} MB of memory: {advice}"
    return f"{subject}, and the search stopped after {steps_max:,} steps: {advice}, or a larger steps_max"


def with_hashable_values(operation: Operation) -> Operation:
    """Return the operation with a hashable argument and result: lists become tuples, and so on."""
    if not isinstance(operation.argument, _CONTAINERS) and not isinstance(operation.result, _CONTAINERS):
        return operation
    return replace(
        operation, argument=_make_hashable(operation.argument), result=_make_hashable(operation.result)
    )


def _make_hashable(value: Any) -> Any:
    if isinstance(value, list | tuple):
        is_flat = not any(issubclass(kind, _CONTAINERS) for kind in {*map(type, value)})
        return tuple(value if is_flat else map(_make_hashable, value))
    if isinstance(value, dict):
        return tuple((key, _make_hashable(item)) for key, item in sorted(value.items(), key=repr))
    return frozenset(value) if isinstance(value, set) else value
