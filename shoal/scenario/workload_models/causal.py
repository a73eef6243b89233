"""The model of registers whose reads may be stale, but never older than what their client depends on."""

from collections.abc import Sequence
from typing import Any

from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.workload_models.base import Request, WorkloadModel

WRITES_OF_KEY = (2, 8)
"""The least and the most writes that one of the first keys gets."""
KEYS_PER_FURTHER_WRITE = 20
"""Later keys get more writes, so that the final reads of a long run have few enough keys."""
OLD_KEY_RATE = 0.2
"""The share of the reads that may go to a key which has just had its last write."""
KEYS_REMEMBERED = 3


class CausalModel(WorkloadModel):
    """Clients write distinct values to a few keys at a time.

    Each key soon gives way to a new one. Otherwise, the writes after a fault would cover up what it has done.
    """

    name, functions = "causal", {"write": "write", "read": "value"}
    keys, write_replaces, allows_readers, has_moving_clients = 3, True, True, True
    has_sessions = True

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._last_key = 0
        self._writes_left: dict[int, int] = {}
        """By the keys that are in use."""
        self._depends_on: dict[str, tuple[int, ...]] = {}
        """By client: the keys that have lately entered its causal past, the latest first."""
        self._written_after: dict[int, tuple[int, ...]] = {}
        """By value: the keys on which its writer depended."""
        for _ in range(self.key_count):
            self._add_key()

    def choose_next_operation(self, client: str) -> Request:
        if self.latest is not None and self._rng.random() < self._reads:
            return self.choose_next_read()
        key = self._rng.choice(list(self._writes_left))
        self._writes_left[key] -= 1
        if not self._writes_left[key]:
            del self._writes_left[key]
            self._add_key()
        return self.write(key)

    def choose_next_read(self) -> Request:
        if self._rng.random() < OLD_KEY_RATE:
            oldest = max(1, self._last_key - 3 * self.key_count)
            return Request(self.read, key=self._rng.randint(oldest, self._last_key))
        return Request(self.read, key=self._rng.choice(list(self._writes_left)))

    @property
    def has_reads(self) -> bool:
        """Whether the clients that write may read, too."""
        return self._reads > 0

    def choose_dependent_read(self, client: str) -> Request | None:
        """Choose a read of a key that has lately entered a client's causal past; None if that is empty."""
        keys = self._depends_on.get(client)
        return Request(self.read, key=self._rng.choice((keys[0], *keys))) if keys else None

    def record_outcome(self, operation: OperationResult, *, is_refused: bool) -> OperationResult:
        known = self._depends_on.get(operation.client, ())
        if operation.kind == "write":
            self._written_after[operation.argument] = known
        if operation.outcome == "ok" and (operation.kind == "write" or operation.result is not None):
            keys = dict.fromkeys((operation.key, *self._written_after.get(operation.result, ()), *known))
            self._depends_on[operation.client] = tuple(keys)[:KEYS_REMEMBERED]
        return super().record_outcome(operation, is_refused=is_refused)

    def insufficient_coverage_reasons(self, operations: Sequence[OperationResult]) -> list[str]:
        """Refuse to pass a store that has turned away every read with the token of another replica."""
        token_from: dict[str, str] = {}
        moved_reads = []
        for operation in operations:
            if operation.kind == "read" and token_from.get(operation.client) not in (
                None,
                operation.route,
            ):
                moved_reads.append(operation)
            if operation.outcome == "ok" and (operation.kind == "write" or operation.result is not None):
                token_from[operation.client] = operation.route
        if not moved_reads or any(read.outcome == "ok" for read in moved_reads):
            return []
        last = moved_reads[-1]
        return [
            f"none of {len(moved_reads):,} reads with the token of another replica has succeeded; "
            f'the last, at {last.route}, said "{last.said}"'
        ]

    def _add_key(self) -> None:
        self._last_key += 1
        further = self._last_key // KEYS_PER_FURTHER_WRITE
        self._writes_left[self._last_key] = self._rng.randint(*WRITES_OF_KEY) + further
