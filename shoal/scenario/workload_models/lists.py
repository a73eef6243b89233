"""The models whose reads show the order of the writes: transactions on lists, and a log."""

import math
from collections import Counter
from collections.abc import Hashable, Sequence
from typing import Any

from shoal.scenario.results.workload_result import Kind, OperationResult
from shoal.scenario.workload_models.base import TRANSACTION, Request, WorkloadModel

STEPS_MAX = 4
APPENDS_MAX = 32
"""The default number of appends after which a key is replaced by a new key, to keep reads short."""


class ListAppendModel(WorkloadModel):
    """Transactions append distinct values to the lists under a few keys, and read whole lists."""

    name, functions = "list-append", {"append": "write", "read": "values"}
    optional = {"begin": "write", "commit": "write", "rollback": "write"}
    keys, clients, prints_counts, judges_isolation = 5, 5, True, True
    has_sessions = True

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._active = [*range(1, self.key_count + 1)]
        self._appends = Counter[int]()

    @classmethod
    def allowed_placeholders(cls, function: str) -> set[str]:
        return set() if function in cls.optional else super().allowed_placeholders(function)

    def choose_next_operation(self, client: str) -> Request:
        """Choose a transaction. It appends in the order of the keys, which rules out deadlocks."""
        length = self._rng.randint(1, STEPS_MAX) if self.has_transactions else 1
        chosen = [(self._rng.random() < self._reads, self._rng.choice(self._active)) for _ in range(length)]
        appended = iter(sorted(key for reads, key in chosen if not reads))
        steps = tuple(
            ("r", key, None) if reads else self._next_append_operation(next(appended))
            for reads, key in chosen
        )
        return Request(TRANSACTION, steps)

    def _next_append_operation(self, key: int) -> tuple[str, int, int]:
        self._appends[key] += 1
        if self._appends[key] == (self.appends or APPENDS_MAX):
            self._active[self._active.index(key)] = max(self._active) + 1
        return "append", key, next(self.values)

    def kind_of(self, function: str, argument: Any) -> Kind:
        return "write" if function == TRANSACTION and any(step[0] != "r" for step in argument) else "read"

    def keys_of(self, write: OperationResult) -> Sequence[Hashable]:
        return [*dict.fromkeys(key for function, key, _ in write.argument if function != "r")]

    def write(self, key: Hashable) -> Request:
        return Request(TRANSACTION, (("append", key, next(self.values)),))

    def insufficient_coverage_reasons(self, operations: Sequence[OperationResult]) -> list[str]:
        transactions = [operation for operation in operations if operation.phase == "run"]
        if self.has_transactions and not _have_overlapping_transactions(transactions):
            return ["no two transactions overlapped: add clients, or make every shorter"]
        return []


def _have_overlapping_transactions(transactions: Sequence[OperationResult]) -> bool:
    """Return whether a committed transaction began during another transaction with a known outcome."""
    busy_until = -math.inf
    for transaction in sorted(transactions, key=lambda transaction: transaction.began):
        if transaction.outcome == "ok" and transaction.began < busy_until:
            return True
        if transaction.outcome != "unknown":
            busy_until = max(busy_until, transaction.ended)
    return False


class AppendOnlyLogModel(WorkloadModel):
    """Clients append distinct values to a log. A read returns a prefix of the log."""

    name, functions, reads, prints_counts = "log", {"append": "write", "read": "values"}, 0.05, True
    has_checkups = True
