"""Wraps a node's store client, so that faults can cut the node off from the store.

A lost request raises StoreUnavailable, and changes nothing. A lost response to a write raises
WriteOutcomeUnknown: the change was made, but the node does not know. A partition in either direction breaks
open watches.

Whether a partition drops or rejects, calls fail at once, because an etcd client gives up quickly, too. A
delay applies to both the request and the response. A StalledWatch fault withholds watch events.
"""

import asyncio
import math
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager

from shoal.kvstore.errors import StoreError, StoreUnavailable, WriteOutcomeUnknown
from shoal.kvstore.store import Store, WatchEventBatch
from shoal.kvstore.wrapper import StoreWrapper

from ..interfaces import Clock, Timer
from .changes import wait_for_fault_change
from .faults import Direction, TrafficAttributes
from .impairments.agent import StalledWatch
from .kinds import Plane
from .table import FaultTable

CHANGES = ("commit", "grant", "revoke")
"""The mutating operations: if the response is lost, the outcome is unknown."""
CUT_OFF = "a fault cuts this host off from the store"
NO_MAJORITY = "a partition cuts this host off from the majority of the managers"


class FaultyStore(StoreWrapper):
    """Applies faults to the requests and responses of a Store (kvstore/store.py)."""

    def __init__(self, inner: Store, table: FaultTable, clock: Clock) -> None:
        super().__init__(inner)
        self._table = table
        self._clock = clock
        self._watches: dict[BreakableWatch, None] = {}
        self._next: Timer | None = None
        """Fires when a flapping partition cuts the link again."""
        table.listeners.append(self._break_watches)

    async def _call_wrapped_store[Argument, Answer](
        self, operation: Callable[[Argument], Awaitable[Answer]], argument: Argument
    ) -> Answer:
        await self._apply_faults(Direction.OUTGOING, StoreUnavailable)
        answer = await operation(argument)
        unheard = WriteOutcomeUnknown if operation.__name__ in CHANGES else StoreUnavailable
        await self._apply_faults(Direction.INCOMING, unheard)
        return answer

    @asynccontextmanager
    async def watch(self, prefix: str, revision: int) -> AsyncIterator[AsyncIterator[WatchEventBatch]]:
        """Open a watch that partitions can break and StalledWatch faults can stall."""
        async with AsyncExitStack() as stack:
            watching = self._inner.watch(prefix, revision)
            batches = await self._call_wrapped_store(stack.enter_async_context, watching)
            watch = BreakableWatch(batches, self._wait_until_unstalled)
            self._watches[watch] = None
            self._break_watches()
            stack.callback(self._watches.pop, watch)
            yield watch

    async def close(self) -> None:
        """Unsubscribe from changes to the fault table, and close the wrapped store."""
        self._table.listeners.remove(self._break_watches)
        if self._next is not None:
            self._next.cancel()
        await self._inner.close()

    async def _apply_faults(self, direction: Direction, refusal: type[StoreError]) -> None:
        if self._table.is_empty:
            return
        treatment = self._table.apply_to_traffic(TrafficAttributes(Plane.STORE, direction), self._clock.now())
        if treatment.mode is not None:
            raise refusal(NO_MAJORITY if self._table.lacks_majority(self._clock.now()) else CUT_OFF)
        if treatment.delay_s > 0:
            await self._clock.sleep(treatment.delay_s)

    def _break_watches(self) -> None:
        """Break all open store watches if a partition currently cuts this host off from the store.

        If a flapping partition will do so later, schedule another check for that time.
        """
        now = self._clock.now()
        if self._next is not None:
            self._next.cancel()
            self._next = None
        cut_at, cutting = self._table.next_cut_of_plane(Plane.STORE, now)
        if cutting is not None and cut_at <= now:
            for watch in [watch for watch in self._watches if not watch.is_broken]:
                cutting.count_fault_hit(is_own=True)
                watch.break_watch()
        elif cut_at < math.inf:
            self._next = self._clock.call_at(cut_at, self._break_watches)

    async def _wait_until_unstalled(self) -> None:
        """Wait until no fault stalls the watches."""
        for stall in self._table.faults_of_kind(StalledWatch, self._clock.now()):
            stall.count_fault_hit(is_own=True)
        while self._table.faults_of_kind(StalledWatch, self._clock.now()):
            await wait_for_fault_change(self._table, self._clock)


class BreakableWatch:
    """Wraps a watch, so that it can be broken from outside, even while its reader is waiting."""

    def __init__(
        self, batches: AsyncIterator[WatchEventBatch], may_come: Callable[[], Awaitable[None]]
    ) -> None:
        self._batches = batches
        self._may_come = may_come
        self._waiting: asyncio.Timeout | None = None
        self.is_broken = False

    def break_watch(self) -> None:
        """Break the watch: the reader's current wait and all later ones raise StoreUnavailable."""
        if self._waiting is not None and not self.is_broken:
            self._waiting.reschedule(asyncio.get_running_loop().time())
        self.is_broken = True

    def __aiter__(self) -> BreakableWatch:
        return self

    async def __anext__(self) -> WatchEventBatch:
        if self.is_broken:
            raise StoreUnavailable(CUT_OFF)
        try:
            async with asyncio.timeout(None) as self._waiting:
                batch = await anext(self._batches)
                await self._may_come()
                return batch
        except TimeoutError:
            raise StoreUnavailable(CUT_OFF) from None
        finally:
            self._waiting = None
