"""Keeps the state of a store: ordered keys, one revision counter, leases, and a limited history.

Each transaction, and the end of each lease that has keys, produces a batch of change events. The batch first
goes to a journal callback, which can persist or refuse it. Then it is applied, and returned so that the
caller can notify watchers. The module itself does no I/O, and callers pass in the current time.

It behaves as etcd v3 does (etcd.io/docs/v3.5/learning/api); a differential test compares the two.
"""

from bisect import bisect_left, insort
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from heapq import heappop, heappush
from itertools import islice

from .errors import HistoryCompacted, LeaseExpired, StoreError, StoreRevisionWentBack
from .store import (
    CommitResult,
    Delete,
    KeyChangeEvent,
    KeyValue,
    PrefixSnapshot,
    Put,
    Transaction,
    WatchEventBatch,
)

FIRST_REVISION = 1
"""The revision of a new, empty store, as in etcd."""

HISTORY_BATCHES_MAX = 4096
"""Batches kept for watches that start in the past. Beyond this number, the oldest are compacted."""


@dataclass(frozen=True, slots=True)
class Lease:
    """Describes a lease. It lasts ``ttl_s`` seconds from each renewal, and ends at ``deadline``."""

    ttl_s: float
    deadline: float


def null_journal(batch: WatchEventBatch) -> None:
    """Discard the batch. This is the default journal, for a store that exists only in memory."""


class VersionedKeyValueState:
    """The in-memory state of a key-value store: keys, a revision counter, leases and recent history.

    The callback ``journal`` gets each batch of changes before it takes effect. If the callback raises, the
    change does not happen, and the caller gets the error. The ``now`` arguments of all methods must be
    seconds of one and the same clock.
    """

    def __init__(
        self,
        journal: Callable[[WatchEventBatch], None] = null_journal,
        revision: int = FIRST_REVISION,
        items: Iterable[KeyValue] = (),
        history_max: int | None = None,
    ) -> None:
        """Create the state with the key-value pairs ``items`` at ``revision``, and no earlier history."""
        self._history_max = HISTORY_BATCHES_MAX if history_max is None else history_max
        self._journal = journal
        self.revision = self.compacted = revision
        self._items = {item.key: item for item in items}
        self._order = sorted(self._items)
        self._history: deque[WatchEventBatch] = deque()
        """One batch of changes for every revision after ``compacted``."""
        self._leases: dict[int, Lease] = {}
        self._newest_lease = 0
        self._deadlines: list[tuple[float, int]] = []
        """A heap. Stale entries of renewed or revoked leases stay in it until they reach the top."""

    # -- reading ----------------------------------------------------------------------------------

    @property
    def lease_ids(self) -> tuple[int, ...]:
        """Return the ids of the leases."""
        return tuple(self._leases)

    def get(self, key: str) -> KeyValue | None:
        """Return the key with its present value, or None."""
        return self._items.get(key)

    def list_prefix(self, prefix: str) -> PrefixSnapshot:
        """Return all key-value pairs whose key starts with ``prefix``, sorted by key in UTF-8 byte order."""
        first = bisect_left(self._order, prefix)
        end = bisect_left(self._order, True, first, key=lambda key: not key.startswith(prefix))
        return PrefixSnapshot(self.revision, tuple(map(self._items.__getitem__, self._order[first:end])))

    def batches_since(self, prefix: str, revision: int) -> Sequence[WatchEventBatch]:
        """Return all changes to the keys under ``prefix`` from ``revision`` on, as one batch per revision.

        Raises HistoryCompacted if those changes have been discarded, StoreRevisionWentBack if ``revision`` is
        more than one ahead of the store's revision, and ValueError if it is below 1.
        """
        if revision < FIRST_REVISION:
            raise ValueError(f"there is no revision {revision}")
        if revision > self.revision + 1:
            raise StoreRevisionWentBack(self.revision, revision)
        # The first revision has no changes, so none of them can be missing.
        oldest = max(revision, FIRST_REVISION + 1)
        if oldest <= self.compacted:
            raise HistoryCompacted(self.compacted)
        later = islice(self._history, oldest - self.compacted - 1, None)
        return [batch for whole in later if (batch := filter_by_prefix(prefix, whole)) is not None]

    def next_lease_expiry(self) -> float | None:
        """Return when the next lease ends, or None without leases."""
        while self._deadlines:
            deadline, identity = self._deadlines[0]
            lease = self._leases.get(identity)
            if lease is not None and lease.deadline == deadline:
                return deadline
            heappop(self._deadlines)
        return None

    # -- writing ----------------------------------------------------------------------------------

    def apply_transaction(
        self, transaction: Transaction, now: float
    ) -> tuple[CommitResult, WatchEventBatch | None]:
        """Apply a transaction if its conditions hold; return the result and the batch of changes, if any.

        As in etcd, it raises LeaseExpired if the conditions hold but a put names a lease that is gone.
        """
        current = {compare.key: self.get(compare.key) for compare in transaction.compares}
        for compare in transaction.compares:
            item = current[compare.key]
            if (item.modified if item else 0) != compare.modified:
                return CommitResult(False, self.revision, current), None
        for operation in transaction.operations:
            if isinstance(operation, Put) and operation.lease:
                self._require_live_lease(operation.lease, now)
        batch = self._compute_event_batch(transaction.operations)
        if batch is not None:
            self._commit_batch(batch)
        return CommitResult(True, self.revision), batch

    def grant_lease(self, ttl_s: float, now: float) -> int:
        """Create a lease, and return its id. Raises ValueError unless ``ttl_s`` is above 0."""
        if not ttl_s > 0:
            raise ValueError(f"a lease must live longer than {ttl_s} s")
        self._newest_lease += 1
        self._extend_lease(self._newest_lease, ttl_s, now)
        return self._newest_lease

    def renew_lease(self, lease: int, now: float) -> None:
        """Extend a lease so that it expires one TTL after ``now``. Raises LeaseExpired if it is gone."""
        self._extend_lease(lease, self._require_live_lease(lease, now).ttl_s, now)

    def revoke_lease(self, lease: int) -> WatchEventBatch | None:
        """End a lease, and atomically delete the keys attached to it.

        Return the deletion events, or None if the lease is unknown or had no keys.
        """
        if lease not in self._leases:
            return None
        keys = [key for key in self._order if self._items[key].lease == lease]
        batch = self._compute_event_batch([Delete(key) for key in keys])
        if batch is not None:
            self._commit_batch(batch)
        del self._leases[lease]
        return batch

    def expire_leases(self, now: float) -> Iterator[WatchEventBatch]:
        """Revoke overdue leases, earliest first; yield a batch of deletions for each lease that had keys."""
        while (deadline := self.next_lease_expiry()) is not None and deadline <= now:
            if (batch := self.revoke_lease(self._deadlines[0][1])) is not None:
                yield batch

    def compact(self, revision: int) -> None:
        """Remove history up to and including this revision. Raises StoreError for a future revision."""
        if revision > self.revision:
            raise StoreError(f"cannot compact up to revision {revision}: the store stands at {self.revision}")
        while self.compacted < revision:
            self._history.popleft()
            self.compacted += 1

    # -- how a change takes effect ----------------------------------------------------------------

    def _require_live_lease(self, lease: int, now: float) -> Lease:
        living = self._leases.get(lease)
        if living is None or living.deadline <= now:
            raise LeaseExpired(lease)
        return living

    def _extend_lease(self, lease: int, ttl_s: float, now: float) -> None:
        self._leases[lease] = Lease(ttl_s, now + ttl_s)
        heappush(self._deadlines, (now + ttl_s, lease))

    def _compute_event_batch(self, operations: Sequence[Put | Delete]) -> WatchEventBatch | None:
        """Compute the events that the operations would cause, without applying them.

        The events are returned as a batch for the next revision. Return None if nothing would change.
        """
        revision = self.revision + 1
        events = []
        for operation in operations:
            before = self._items.get(operation.key)
            if isinstance(operation, Put):
                created = before.created if before else revision
                item = KeyValue(operation.key, operation.value, created, revision, operation.lease)
                events.append(KeyChangeEvent(operation.key, item))
            elif before is not None:
                events.append(KeyChangeEvent(operation.key, None))
        events.sort(key=lambda event: event.key)
        return WatchEventBatch(revision, tuple(events)) if events else None

    def _commit_batch(self, batch: WatchEventBatch) -> None:
        """Persist a batch of changes in the journal, then apply it. No other method modifies the keys."""
        self._journal(batch)
        self.revision = batch.revision
        self._history.append(batch)
        for event in batch.events:
            self._apply_event(event)
        self.compact(batch.revision - self._history_max)

    def _apply_event(self, event: KeyChangeEvent) -> None:
        if event.item is None:
            del self._items[event.key]
            del self._order[bisect_left(self._order, event.key)]
            return
        if event.key not in self._items:
            insort(self._order, event.key)
        self._items[event.key] = event.item


def filter_by_prefix(prefix: str, batch: WatchEventBatch) -> WatchEventBatch | None:
    """Reduce a batch of change events to the keys under ``prefix``. Return None if no key matches."""
    events = tuple(event for event in batch.events if event.key.startswith(prefix))
    if len(events) == len(batch.events):
        return batch
    return WatchEventBatch(batch.revision, events) if events else None
