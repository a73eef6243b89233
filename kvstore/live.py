"""Builds an async Store on the in-memory state of mvcc.py, by adding timers for leases, and watches."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Iterable, Iterator
from contextlib import asynccontextmanager, contextmanager

from .errors import HistoryCompacted, StoreError, StoreUnavailable
from .mvcc import HISTORY_BATCHES_MAX, VersionedKeyValueState, filter_by_prefix
from .store import CommitResult, KeyValue, PrefixSnapshot, Transaction, WatchEventBatch

WATCH_BATCHES_MAX = HISTORY_BATCHES_MAX
"""The maximum number of batches queued for a slow reader.

A reader further behind must resume from history.
"""
JOURNAL_RETRY_S = 1.0
"""Delay before a retry if the journal cannot write the expiry of a lease."""


class WatchEventQueue(AsyncIterator[WatchEventBatch]):
    """A queue of a store's change batches for one watcher, which reads it as an async iterator.

    When the watch has ended and the queue is empty, iterating raises the error that ended it.
    """

    def __init__(self, prefix: str, backlog: Iterable[WatchEventBatch] = ()) -> None:
        self.prefix = prefix
        self._waiting = deque(backlog)
        self._ended: StoreError | None = None
        self._updated = asyncio.Event()

    def emit(self, batch: WatchEventBatch) -> None:
        """Queue a batch of changes for the watcher. All its keys must start with the watched prefix."""
        if self._ended is not None:
            return
        if len(self._waiting) == WATCH_BATCHES_MAX:
            behind = f"the watch on {self.prefix!r} fell {WATCH_BATCHES_MAX} batches behind"
            self.end_with_error(StoreUnavailable(behind))
            return
        self._waiting.append(batch)
        self._updated.set()

    def end_with_error(self, error: StoreError) -> None:
        """End the watch, so that iterating raises ``error`` once the queued batches have been read.

        If the watch has ended already, it keeps its first error.
        """
        self._ended = self._ended or error
        self._updated.set()

    def take_queued_batches(self) -> list[WatchEventBatch]:
        """Return and remove all queued batches."""
        waiting = list(self._waiting)
        self._waiting.clear()
        return waiting

    async def __anext__(self) -> WatchEventBatch:
        while not self._waiting:
            if self._ended is not None:
                raise self._ended
            self._updated.clear()
            await self._updated.wait()
        return self._waiting.popleft()


class WatchGroup:
    """Distributes a store's change events to its open watches, starting with the oldest watch."""

    def __init__(self) -> None:
        self._open: dict[WatchEventQueue, None] = {}

    @contextmanager
    def register_watch(self, watch: WatchEventQueue) -> Iterator[WatchEventQueue]:
        """Add a watch to the group, so that it gets the store's changes until the ``with`` block ends."""
        self._open[watch] = None
        try:
            yield watch
        finally:
            del self._open[watch]

    def emit(self, batch: WatchEventBatch) -> None:
        """Send every watch the events of the batch that match its prefix, if there are any."""
        parts: dict[str, WatchEventBatch | None] = {}
        for watch in self._open:
            if watch.prefix not in parts:
                parts[watch.prefix] = filter_by_prefix(watch.prefix, batch)
            if (part := parts[watch.prefix]) is not None:
                watch.emit(part)

    def end_all_with_error(self, error: StoreError) -> None:
        """End every watch."""
        for watch in self._open:
            watch.end_with_error(error)


class WatchableStore:
    """An in-memory Store (store.py) with watches and expiring leases. No operation blocks.

    ``now()`` is in seconds of the clock that the running event loop's timers use, real or virtual. Every call
    first expires overdue leases; a timer does so too, so that watches see the deletions.
    """

    def __init__(
        self, mvcc: VersionedKeyValueState, now: Callable[[], float], name: str = "the store"
    ) -> None:
        self._mvcc = mvcc
        self._now = now
        self._name = name
        self._is_closed = False
        self._watches = WatchGroup()
        self._timer: asyncio.TimerHandle | None = None
        self._timer_deadline: float | None = None

    @property
    def revision(self) -> int:
        """Return the newest revision, after expiring overdue leases."""
        self._expire_leases()
        return self._mvcc.revision

    @property
    def lease_ids(self) -> tuple[int, ...]:
        """Return the ids of the leases."""
        self._expire_leases()
        return self._mvcc.lease_ids

    async def get(self, key: str) -> KeyValue | None:
        self._expire_leases()
        return self._mvcc.get(key)

    def list_prefix_nowait(self, prefix: str) -> PrefixSnapshot:
        """Return all keys that start with the prefix, and their values, without needing ``await``."""
        self._expire_leases()
        return self._mvcc.list_prefix(prefix)

    async def list(self, prefix: str) -> PrefixSnapshot:
        return self.list_prefix_nowait(prefix)

    async def commit(self, transaction: Transaction) -> CommitResult:
        result, batch = self._mvcc.apply_transaction(transaction, self._expire_leases())
        self._notify_watches(batch)
        return result

    async def grant(self, ttl_s: float) -> int:
        lease = self._mvcc.grant_lease(ttl_s, self._expire_leases())
        self._set_expiry_timer()
        return lease

    async def renew(self, lease: int) -> None:
        self._mvcc.renew_lease(lease, self._expire_leases())
        self._set_expiry_timer()

    async def revoke(self, lease: int) -> None:
        self._expire_leases()
        self._notify_watches(self._mvcc.revoke_lease(lease))
        self._set_expiry_timer()

    async def compact(self, revision: int) -> None:
        self._expire_leases()
        self._mvcc.compact(revision)

    @asynccontextmanager
    async def watch(self, prefix: str, revision: int) -> AsyncIterator[WatchEventQueue]:
        """Stream the changes under ``prefix`` from ``revision`` on, until the ``async with`` block ends."""
        self._expire_leases()
        try:
            watch = WatchEventQueue(prefix, self._mvcc.batches_since(prefix, revision))
        except HistoryCompacted as error:
            watch = WatchEventQueue(prefix)
            watch.end_with_error(error)
        with self._watches.register_watch(watch):
            yield watch

    async def close(self) -> None:
        self._is_closed = True
        self._watches.end_all_with_error(StoreUnavailable(f"{self._name} is closed"))
        if self._timer is not None:
            self._timer.cancel()

    def _notify_watches(self, batch: WatchEventBatch | None) -> None:
        if batch is not None:
            self._watches.emit(batch)

    def _expire_leases(self, at_least: float = 0.0) -> float:
        """Expire overdue leases, and return the current time. Raises StoreUnavailable after close()."""
        if self._is_closed:
            raise StoreUnavailable(f"{self._name} is closed")
        now = max(self._now(), at_least)
        for batch in self._mvcc.expire_leases(now):
            self._notify_watches(batch)
        self._set_expiry_timer()
        return now

    def _set_expiry_timer(self) -> None:
        deadline = self._mvcc.next_lease_expiry()
        if deadline == self._timer_deadline:
            return
        if self._timer is not None:
            self._timer.cancel()
        self._timer = None
        self._timer_deadline = deadline
        if deadline is not None:
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(max(0.0, deadline - self._now()), self._on_expiry_timer, deadline)

    def _on_expiry_timer(self, deadline: float) -> None:
        """Expire the leases that are due at this deadline, even if the loop's timer fires slightly early."""
        self._timer_deadline = None
        try:
            self._expire_leases(at_least=deadline)
        except StoreUnavailable:
            # The journal could not be written. Callers of the store get the same error and can report it. A
            # timer has no caller, so it only retries.
            self._timer = asyncio.get_running_loop().call_later(
                JOURNAL_RETRY_S, self._on_expiry_timer, deadline
            )
