"""Searches for a strictly serial order of transactions, for histories whose reads do not reveal an order."""

import math
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace
from typing import Any

from shoal.judge.explanations import NAMED_MAX
from shoal.judge.history import Operation, Outcome
from shoal.judge.linearizability import linearizable
from shoal.judge.models import IMPOSSIBLE, Model
from shoal.judge.verdict import Finding, Verdict

STEPS_MAX = 300_000
"""The step limit of the search for a serial order of all transactions."""


def check_strict_serializability(history: Sequence[Operation], steps_max: int | None) -> Verdict:
    """Return whether the transactions are strictly serializable."""
    operations = [replace(transaction, key="") for transaction in history]  # their steps have the keys
    verdict = linearizable(operations, SerialDatabaseModel(operations), steps_max=steps_max or STEPS_MAX)
    if verdict.undecided:
        reason = (
            f"the search for one order of all {len(operations):,} transactions gave up: "
            "lower the rate or the concurrency"
        )
        return Verdict(undecided=(reason,))
    return Verdict(tuple(map(_reword_finding_for_transactions, verdict.findings)))


class SerialDatabaseModel(Model):
    """A sequential model of the whole database, in which each transaction is one atomic step.

    To stay small, the state omits keys that no later operation reads.
    """

    initial: Hashable = frozenset()
    reads = frozenset()
    knows_clients = False

    def __init__(self, operations: Sequence[Operation]) -> None:
        by_end = sorted(operations, key=lambda transaction: transaction.end)
        self._last_reads = {key: transaction.end for transaction, key, _ in _committed_reads(by_end)}
        self._has_lists = all(kind != "w" for operation in operations for kind, _, _ in operation.argument)
        """A register can hold a list, too. But that is one value, and differs from nothing if it is empty."""

    def step(self, state: Any, operation: Operation) -> Hashable:
        """Apply a transaction. Return the new state, or IMPOSSIBLE if its reads do not match ``state``."""
        is_answered = operation.outcome is Outcome.OK
        pairs = dict(state)
        steps = operation.result if is_answered else operation.argument
        for kind, key, value in steps:
            if kind == "w":
                pairs[key] = value
            elif kind == "append":
                pairs[key] = (*pairs.get(key, ()), value)
            elif is_answered and (None if self._has_lists and value == () else value) != pairs.get(key):
                return IMPOSSIBLE
        last_reads = self._last_reads
        return frozenset(
            pair for pair in pairs.items() if last_reads.get(pair[0], -math.inf) >= operation.begin
        )

    def relevant(self, unanswered: Sequence[Operation], answered: Sequence[Operation]) -> Sequence[Operation]:
        """Return the unanswered transactions that wrote a value which a successful transaction read.

        The search for a serial order can ignore all other unanswered transactions.
        """
        seen: set[tuple[Any, Any]] = set()
        for _, key, read in _committed_reads(answered):
            if self._has_lists and isinstance(read, tuple):
                seen.update((key, value) for value in read)
            else:
                seen.add((key, read))
        return [
            transaction
            for transaction in unanswered
            if any(kind != "r" and (key, value) in seen for kind, key, value in transaction.argument)
        ]


def _committed_reads(operations: Sequence[Operation]) -> Iterator[tuple[Operation, Any, Any]]:
    """Yield (transaction, key, value) for each read in the successful transactions."""
    for transaction in operations:
        if transaction.outcome is not Outcome.OK:
            continue
        for kind, key, value in transaction.result:
            if kind == "r":
                yield transaction, key, value


def _reword_finding_for_transactions(finding: Finding) -> Finding:
    """Convert a linearizability finding into a "not strict-serializable" finding.

    The new message lists the transactions that contradict each other.
    """
    *others, last = finding.operations
    against = ", ".join(map(_describe_transaction, others[-NAMED_MAX:])) or "what was there before"
    if len(others) > NAMED_MAX:
        against += f" and {len(others) - NAMED_MAX:,} earlier ones"
    text = f"no order of all transactions explains {_describe_transaction(last)}, together with {against}"
    return Finding("not strict-serializable", text, finding.at, finding.operations)


def _describe_transaction(operation: Operation) -> str:
    """Describe a transaction: "read 3: nothing, write 3: 1 from n5 at 0.51 s"."""
    words = {"r": "read", "w": "write"}
    steps = operation.result if operation.outcome is Outcome.OK else operation.argument
    texts = [
        f"{words.get(kind, kind)} {key}: {'nothing' if value in (None, ()) else value}"
        for kind, key, value in steps
    ]
    when = f"at {operation.end:.2f} s" if operation.outcome is Outcome.OK else "without an answer"
    return f"({', '.join(texts)}) from {operation.server or operation.client} {when}"
