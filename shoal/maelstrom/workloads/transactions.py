"""txn-list-append and txn-rw-register: transactions of several operations on a map of keys.

An operation is ["r", key, null], ["w", key, value] or ["append", key, value]. The answer has the same
operations, with the values that were read. Each value is written only once to its key.
"""

from __future__ import annotations

from collections.abc import Callable, Hashable, Sequence
from typing import Any

from shoal.judge.history import Operation, Outcome
from shoal.judge.linearizability import linearizable
from shoal.judge.models import IMPOSSIBLE, Model
from shoal.judge.transactions import judge_lists, judge_registers
from shoal.judge.verdict import Finding, Verdict
from shoal.maelstrom.messages import Body, Malformed
from shoal.maelstrom.workloads.workload import Judgement, Request, Workload, field_of, short

KEY_COUNT = 5
"""How many keys are in use at the same time, unless --key-count says it."""

STRICT = "strict-serializable"
STEPS_MAX = 300_000
"""Of the search for one order of all transactions."""
FINDINGS_MAX = 3
DIRTY_READS = frozenset({"aborted read", "intermediate read"})
"""Mistakes that "read uncommitted" allows."""

Step = tuple[str, Any, Any]
Steps = tuple[Step, ...]


class Database(Model):
    """All keys together, for one transaction after the other."""

    initial: Hashable = frozenset()
    reads = frozenset()

    def step(self, state: Any, operation: Operation) -> Hashable:
        """See Model."""
        is_answered = operation.outcome is Outcome.OK
        pairs = dict(state)
        for kind, key, value in operation.result if is_answered else operation.argument:
            if kind == "w":
                pairs[key] = value
            elif kind == "append":
                pairs[key] = (*pairs.get(key, ()), value)
            elif is_answered and (None if value == () else value) != pairs.get(key):
                return IMPOSSIBLE
        return frozenset(pairs.items())


class Transactions(Workload):
    """What both workloads share."""

    write = ""
    """The name of the operation that writes."""
    judge_by_value: Callable[[Sequence[Operation]], Verdict]

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._keys = list(range(self.options.key_count or KEY_COUNT))
        self._writes = dict.fromkeys(self._keys, 0)
        """How many values were written to each key."""

    def next_request(self, client: str) -> Request:
        """See Workload."""
        steps = tuple(self._choose() for _ in range(self.chance.randint(1, self.options.max_txn_length)))

        def completed(answer: Body) -> Steps:
            return _completed(steps, field_of(answer, "txn", list))

        return Request("txn", {"type": "txn", "txn": steps}, argument=steps, read_answer=completed)

    def judge(self, operations: Sequence[Operation]) -> Judgement:
        """See Workload. Guarantees between "read committed" and "strict serializable" are not told apart."""
        models = self.options.consistency_models
        verdict = self.judge_by_value(operations)
        allowed = DIRTY_READS if models == ("read-uncommitted",) else frozenset()
        findings = tuple(one for one in verdict.findings if one.kind not in allowed)[:FINDINGS_MAX]
        checked = "values that were read"
        if STRICT in models and not findings and not verdict.undecided:
            strict = linearizable(operations, Database(), steps_max=STEPS_MAX)
            findings = tuple(map(_explained, strict.findings))
            checked += f"; {STRICT} {'not decided' if strict.undecided else 'too'}"
        return Judgement(findings, verdict.undecided, {"checked": checked})

    def _choose(self) -> Step:
        at = self.chance.randrange(len(self._keys))
        key = self._keys[at]
        if self.chance.random() < 0.5:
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


def _explained(found: Finding) -> Finding:
    """Tell in the words of transactions which answers contradict each other."""
    *others, last = found.operations
    against = ", ".join(map(_told, others)) or "what was there before"
    sentence = f"no order of all transactions explains {_told(last)}, together with {against}"
    return Finding("not strict-serializable", sentence, found.at, found.operations)


def _told(operation: Operation) -> str:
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
    """Compare an answer with what was asked. Raises Malformed."""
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
