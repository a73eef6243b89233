"""txn-list-append and txn-rw-register: multi-operation transactions on a key-value map.

An operation is ["r", key, null], ["w", key, value] or ["append", key, value]. The response repeats the
operations, with the values that were read filled in. Each value is written to its key only once.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from shoal.judge.explanations import NAMED_MAX
from shoal.judge.history import Operation, Outcome
from shoal.judge.isolation.levels import STRICT, Isolation, judge_isolation
from shoal.judge.linearizability import linearizable
from shoal.judge.models import IMPOSSIBLE, Model
from shoal.judge.transactions import judge_lists, judge_registers
from shoal.judge.values import short
from shoal.judge.verdict import Finding, FindingKind, Verdict
from shoal.maelstrom.messages import Body, Malformed
from shoal.maelstrom.workloads.workload import Judgement, Request, Workload, field_of

KEY_COUNT = 5
"""How many keys are in use at a time: the default of --key-count."""

UNCOMMITTED = "read-uncommitted"
BETWEEN = {
    "strong-serializable": (STRICT, STRICT),
    "strong-session-serializable": ("serializable", STRICT),
    "strong-session-snapshot-isolation": ("snapshot-isolation", "strong-snapshot-isolation"),
    "cursor-stability": ("read-committed", "serializable"),
    **dict.fromkeys(
        ("consistent-view", "monotonic-atomic-view", "monotonic-view", "read-atomic"),
        ("read-committed", "snapshot-isolation"),
    ),
}
"""For each model that is no level of the judge: a level that it implies, and one that implies it."""
STEPS_MAX = 300_000
"""The step limit of the search for a serial order of all transactions."""
FINDINGS_MAX = 3
DIRTY_READS = frozenset({"aborted read", "intermediate read"})
"""The anomalies that "read uncommitted" allows."""

Step = tuple[str, Any, Any]
Steps = tuple[Step, ...]


class Database(Model):
    """A sequential model of the whole database, in which each transaction is one atomic step.

    To stay small, the state omits keys that no later operation reads.
    """

    initial: Hashable = frozenset()
    reads = frozenset()
    knows_clients = False

    def __init__(self, operations: Sequence[Operation]) -> None:
        self._last_reads = {
            key: one.end for one, key, _ in _reads(sorted(operations, key=lambda one: one.end))
        }

    def step(self, state: Any, operation: Operation) -> Hashable:
        """Apply a transaction. Return the new state, or IMPOSSIBLE if its reads do not match ``state``."""
        is_answered = operation.outcome is Outcome.OK
        pairs = dict(state)
        for kind, key, value in operation.result if is_answered else operation.argument:
            if kind == "w":
                pairs[key] = value
            elif kind == "append":
                pairs[key] = (*pairs.get(key, ()), value)
            elif is_answered and (None if value == () else value) != pairs.get(key):
                return IMPOSSIBLE
        last_reads = self._last_reads
        return frozenset(
            pair for pair in pairs.items() if last_reads.get(pair[0], -math.inf) >= operation.begin
        )

    def relevant(self, unanswered: Sequence[Operation], answered: Sequence[Operation]) -> Sequence[Operation]:
        """Return the unanswered transactions with a write that was read. The others can be ignored."""
        seen = {
            (key, value)
            for _, key, read in _reads(answered)
            for value in (read if isinstance(read, tuple) else (read,))
        }
        return [
            one
            for one in unanswered
            if any(kind != "r" and (key, value) in seen for kind, key, value in one.argument)
        ]


def _reads(operations: Sequence[Operation]) -> Iterator[tuple[Operation, Any, Any]]:
    """Yield (transaction, key, value) for each read in the successful transactions."""
    for one in operations:
        for kind, key, value in one.result if one.outcome is Outcome.OK else ():
            if kind == "r":
                yield one, key, value


class Transactions(Workload):
    """The base class of both transaction workloads: generates random transactions, and judges them."""

    write = ""
    """The name of the operation that writes."""
    judge_by_value: Callable[[Sequence[Operation]], Verdict]

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._keys = list(range(self.options.key_count or KEY_COUNT))
        self._writes = dict.fromkeys(self._keys, 0)
        """How many values were written to each key."""

    def next_request(self, client: str) -> Request:
        steps = tuple(self._choose() for _ in range(self.rng.randint(1, self.options.max_txn_length)))

        def completed(answer: Body) -> Steps:
            return _completed(steps, field_of(answer, "txn", list))

        return Request("txn", {"type": "txn", "txn": steps}, argument=steps, read_answer=completed)

    def judge(self, operations: Sequence[Operation]) -> Judgement:
        """Check the values read, and then the level of isolation that each model needs."""
        models = self.options.consistency_models
        is_dirty = {*models} == {UNCOMMITTED}
        verdict = self.judge_by_value(operations)
        findings = tuple(one for one in verdict.findings if not (is_dirty and one.kind in DIRTY_READS))
        verdict = Verdict(findings[:FINDINGS_MAX], verdict.undecided)
        notes = {"checked": "values that were read"}
        if verdict and next(_reads(operations), None) is None:
            verdict = Verdict(
                undecided=("no transaction that reads was answered, so there is nothing to judge",)
            )
        if verdict:
            found = judge_isolation(operations, has_lists=self.write == "append")
            verdict = sum((_of_model(model, found, operations) for model in models), Verdict())
            notes["checked"] += f"; {', '.join(models)}{' not decided' * bool(verdict.undecided)}"
            notes |= {"the history allows": " and ".join(found.strongest)} if found.strongest else {}
        return Judgement((*dict.fromkeys(verdict.findings),)[:FINDINGS_MAX], verdict.undecided, notes)

    def _choose(self) -> Step:
        at = self.rng.randrange(len(self._keys))
        key = self._keys[at]
        if self.rng.random() < 0.5:
            return "r", key, None
        self._writes[key] += 1
        value = self._writes[key]
        if value >= self.options.max_writes_per_key:
            self._keys[at] = len(self._writes)
            self._writes[self._keys[at]] = 0
        return self.write, key, value


class ListTransactions(Transactions):
    """The txn-list-append workload."""

    write = "append"
    judge_by_value = staticmethod(judge_lists)


class RegisterTransactions(Transactions):
    """The txn-rw-register workload."""

    write = "w"
    judge_by_value = staticmethod(judge_registers)


def _of_model(model: str, found: Isolation, operations: Sequence[Operation]) -> Verdict:
    """Judge one consistency model. Where the reads leave it open, search for a strictly serial order."""
    least, enough = BETWEEN.get(model, (model, model))
    if findings := found.verdict(least).findings:
        kind: FindingKind = "not strict-serializable" if least == STRICT else "contradiction"
        return Verdict((replace(findings[0], kind=kind),))
    if enough in found.allowed:
        return Verdict()
    strict = linearizable(operations, Database(operations), steps_max=STEPS_MAX)
    if strict.undecided:
        count = len(operations)
        reason = (
            f"the search for one order of all {count:,} transactions gave up: lower --rate or --concurrency"
        )
        return Verdict(undecided=(reason,))
    if strict.findings and least != STRICT:
        shown = " and ".join(found.strongest) or "no level"
        return Verdict(undecided=(f"no anomaly breaks {model}, but the reads prove only {shown}",))
    return Verdict(tuple(map(_explained, strict.findings)))


def _explained(found: Finding) -> Finding:
    """Reword a linearizability finding in terms of the transactions that contradict each other."""
    *others, last = found.operations
    against = ", ".join(map(_describe, others[-NAMED_MAX:])) or "what was there before"
    if len(others) > NAMED_MAX:
        against += f" and {len(others) - NAMED_MAX:,} earlier ones"
    text = f"no order of all transactions explains {_describe(last)}, together with {against}"
    return Finding("not strict-serializable", text, found.at, found.operations)


def _describe(operation: Operation) -> str:
    """Describe a transaction: "read 3: nothing, write 3: 1 from n5 at 0.51 s"."""
    words = {"r": "read", "w": "write"}
    steps = operation.result if operation.outcome is Outcome.OK else operation.argument
    texts = [
        f"{words.get(kind, kind)} {key}: {'nothing' if value in (None, ()) else value}"
        for kind, key, value in steps
    ]
    when = f"at {operation.end:.2f} s" if operation.outcome is Outcome.OK else "without an answer"
    return f"({', '.join(texts)}) from {operation.server} {when}"


def _completed(asked: Steps, answered: list[Any]) -> Steps:
    """Return the operations of a response, after validating them against the request. Raises Malformed."""
    if len(answered) != len(asked):
        raise Malformed(f"the transaction had {len(asked)} operations, and the answer has {len(answered)}")
    steps: list[Step] = []
    for question, answer in zip(asked, answered, strict=True):
        kind, key, value = question
        if not isinstance(answer, list) or len(answer) != 3 or answer[:2] != [kind, key]:
            raise Malformed(f"the answer to {short(list(question))} is {short(answer)}")
        if kind != "r" and answer[2] != value:
            raise Malformed(f"the answer to {short(list(question))} has another value: {short(answer)}")
        read = tuple(answer[2]) if isinstance(answer[2], list) else answer[2]
        if any(isinstance(one, (list, dict)) for one in (read if isinstance(read, tuple) else (read,))):
            raise Malformed(f"the answer to {short(list(question))} is {short(answer)}: values are numbers")
        steps.append((kind, key, read))
    return tuple(steps)
