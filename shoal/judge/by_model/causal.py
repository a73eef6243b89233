"""Judges causally consistent registers, and tells each violation as a chain of the clients' operations.

n3 answered 3 for key 1 at 9.20 s, to a client that already depended on the newer value 7: client 1 wrote
3 to key 1 at n1, then wrote 7 to key 1 at n1; client 2 read 7 from key 1 at n1, then read 3 from key 1 at n3
"""

import itertools
from collections.abc import Callable, Iterator, Sequence

from shoal.judge.by_model.terms import JudgeOptions, MissingWrites, ModelVerdict, Operations
from shoal.judge.causal_order import CausalOrder
from shoal.judge.explanations import describe_operation_and_response, format_value
from shoal.judge.history import Operation, Outcome, undecided_reasons_if_none_succeeded
from shoal.judge.linearizability import with_hashable_values
from shoal.judge.values import counted, format_time
from shoal.judge.verdict import Finding, Undecided, Verdict

CLIENTS_SHOWN_MAX = 6
"""The most clients whose part in a chain a finding tells."""


def judge_causal(history: Operations, _terms: JudgeOptions) -> ModelVerdict:
    """Judge whether the writes and reads of registers are causally consistent."""
    try:
        order = CausalOrder(map(with_hashable_values, history))
    except Undecided as reason:
        return ModelVerdict(Verdict(undecided=(str(reason),)))
    if findings := sorted(_first_finding_of_each_pattern(order), key=lambda finding: finding.at):
        return ModelVerdict(Verdict(tuple(findings)))
    undecided = undecided_reasons_if_none_succeeded(history, "write", "read")
    if undecided or not history:
        return ModelVerdict(Verdict(undecided=undecided or ("the history has no operations",)))
    confirmed = counted(sum(operation.outcome is Outcome.OK for operation in history), "confirmed operation")
    return ModelVerdict(Verdict(), f"all {confirmed} are causally consistent")


def index_overwritten_values(history: Operations) -> Callable[[Operation], MissingWrites]:
    """Return a function that gives the confirmed writes which causally follow the value of a final read."""
    try:
        overwriters = CausalOrder(map(with_hashable_values, history)).overwriters
    except Undecided:  # judge_causal gives the reason
        overwriters = {}

    def missing(read: Operation) -> MissingWrites:
        writes = tuple(overwriters.get((read.key, with_hashable_values(read).result), ()))
        return MissingWrites(len(writes), writes)

    return missing


def explain_replacement(history: Operations, write: Operation, read: Operation) -> str:
    """Tell why a write that a final read lacks comes after the value read; "" if the read has no value."""
    if read.result is None:
        return ""
    order = CausalOrder(map(with_hashable_values, history))
    old = order.writes[read.key, with_hashable_values(read).result]
    chain = order.chain_between(old, order.writes[write.key, write.argument])
    return _tell(_without_idle_steps([order.operations[place] for place in chain]))


def _first_finding_of_each_pattern(order: CausalOrder) -> Iterator[Finding]:
    def end_of(place: int) -> float:
        return order.operations[place].end

    if order.unexplained_reads:
        yield _unexplained_read(order, order.operations[min(order.unexplained_reads, key=end_of)])
    if order.stale_reads:
        yield _stale_read(order, min(order.stale_reads, key=end_of))
    if order.cycle:
        yield _cycle([order.operations[place] for place in order.cycle])


def _unexplained_read(order: CausalOrder, read: Operation) -> Finding:
    claim = describe_operation_and_response(read)
    if (place := order.writes.get((read.key, read.result))) is None:
        return Finding("value from nowhere", f"{claim}, but nobody ever wrote it there", read.end, (read,))
    write = order.operations[place]
    if write.outcome is Outcome.FAILED:
        where = f" at {write.server}" if write.server else ""
        sentence = (
            f"{claim}, although the request of {write.client} to write it{where} "
            f"had failed for sure at {format_time(write.end)}"
        )
        return Finding("failed write that happened", sentence, max(read.end, write.end), (write, read))
    sentence = f"{claim}, but {write.client} began to write it only at {format_time(write.begin)}"
    return Finding("value from nowhere", sentence, read.end, (write, read))


def _stale_read(order: CausalOrder, place: int) -> Finding:
    places, newer_place = order.explain_stale_read(place)
    read, newer = order.operations[place], order.operations[newer_place]
    steps = _without_idle_steps([order.operations[step] for step in places], newer)
    needed = f"the {'write of' if read.result is None else 'newer value'} {format_value(newer.argument)}"
    whose = ", to a client that" if read.server else ", although it"
    claim = describe_operation_and_response(read)
    sentence = f"{claim}{whose} already depended on {needed}: {_tell(steps)}"
    return Finding("stale value", sentence, read.end, tuple(steps))


def _cycle(operations: list[Operation]) -> Finding:
    # In a cycle, some read comes just after its write. The story begins there, and ends with that write.
    start = next(
        number
        for number, (write, read) in enumerate(itertools.pairwise([operations[-1], *operations]))
        if (write.function, read.function, write.key, write.argument)
        == ("write", "read", read.key, read.result)
    )
    steps = _without_idle_steps([*operations[start:], *operations[:start]])
    sentence = (
        f"{describe_operation_and_response(steps[0])}, but its write depends on that answer: {_tell(steps)}"
    )
    return Finding("contradiction", sentence, steps[0].end, (*steps[1:], steps[0]))


def _without_idle_steps(chain: Sequence[Operation], kept: Operation | None = None) -> list[Operation]:
    """Keep only ``kept``, and the first and the last operation of each client's part in a chain."""
    steps = []
    for _, group in itertools.groupby(chain, lambda operation: operation.client):
        part = list(group)
        steps += [step for step in part if step is part[0] or step is part[-1] or step is kept]
    return steps


def _tell(steps: Sequence[Operation]) -> str:
    parts = [
        f"{client} {', then '.join(map(_describe_step, part))}"
        for client, part in itertools.groupby(steps, lambda operation: operation.client)
    ]
    if len(parts) > CLIENTS_SHOWN_MAX:
        half = CLIENTS_SHOWN_MAX // 2
        parts[half:-half] = [f"this went on through {counted(len(parts) - 2 * half, 'more client')}"]
    return "; ".join(parts)


def _describe_step(operation: Operation) -> str:
    where = f" at {operation.server}" if operation.server else ""
    if operation.function == "read":
        key = "" if operation.key == "" else f" from key {operation.key}"
        return f"read {format_value(operation.result)}{key}{where}"
    key = "" if operation.key == "" else f" to key {operation.key}"
    doubt = "" if operation.outcome is Outcome.OK else " (not confirmed)"
    return f"wrote {format_value(operation.argument)}{key}{where}{doubt}"
