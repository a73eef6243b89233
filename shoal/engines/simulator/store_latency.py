"""Adds network latency to a simulated node's access to the swarm's store.

A request and its response each take half of a round trip. Watch events have a latency of their own.

In a large swarm, watch events are delivered in batches, to all nodes at the same instants. That is much
cheaper than waking a thousand nodes for each change. A node still sees its own changes as soon as the store
has confirmed them.
"""

import asyncio
import random
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager

from shoal.engines.simulator.latencies import Timing
from shoal.kvstore.live import WatchEventQueue
from shoal.kvstore.memory import InMemoryEtcdClient
from shoal.kvstore.store import CommitResult, PrefixSnapshot, WatchEventBatch
from shoal.kvstore.wrapper import StoreWrapper
from shoal.node.interfaces import Clock
from shoal.node.state import keys


class DelayedStore(StoreWrapper):
    """Adds network latency to a simulated node's connection to the in-memory store.

    If ``batch_s`` is positive, the store's change events are delivered in batches, every ``batch_s`` seconds.
    """

    _inner: InMemoryEtcdClient

    def __init__(
        self,
        inner: InMemoryEtcdClient,
        clock: Clock,
        rng: random.Random,
        timing: Timing,
        batch_s: float = 0.0,
    ) -> None:
        super().__init__(inner)
        self._clock = clock
        self._rng = rng
        self._timing = timing
        self._batch_s = batch_s
        self._flush: asyncio.Event | None = None
        """Flushes the pending batch. It is set at each interval, and after this node's own commits."""

    async def _call_wrapped_store[Argument, Answer](
        self, operation: Callable[[Argument], Awaitable[Answer]], argument: Argument
    ) -> Answer:
        await self._sleep_one_way_latency()
        answer = await operation(argument)
        await self._sleep_one_way_latency()
        if self._flush is not None and isinstance(answer, CommitResult):
            self._flush.set()
        return answer

    async def list(self, prefix: str) -> PrefixSnapshot:
        """List keys. Asking for the revision takes no time, so that a look at a swarm changes no run."""
        return await (self._inner.list(prefix) if prefix == keys.NOTHING else super().list(prefix))

    @asynccontextmanager
    async def watch(self, prefix: str, revision: int) -> AsyncIterator[AsyncIterator[WatchEventBatch]]:
        await self._sleep_one_way_latency()
        async with self._inner.watch(prefix, revision) as batches:
            if self._batch_s:
                yield self._batch_events(batches)
            else:
                yield batches if self._timing.watch.floor_s == 0 else self._delay_events(batches)

    async def _batch_events(self, batches: WatchEventQueue) -> AsyncIterator[WatchEventBatch]:
        self._flush = flush = asyncio.Event()
        async for batch in batches:
            moment = (self._clock.now() // self._batch_s + 1) * self._batch_s
            timer = self._clock.call_at(moment, flush.set)
            await flush.wait()
            timer.cancel()
            flush.clear()
            yield merge_watch_event_batches([batch, *batches.take_queued_batches()])

    async def _delay_events(self, batches: AsyncIterator[WatchEventBatch]) -> AsyncIterator[WatchEventBatch]:
        here = -1.0
        async for batch in batches:
            if self._clock.now() > here:
                await self._clock.sleep(self._timing.watch.draw_delay(self._rng))
                here = self._clock.now()
            yield batch

    async def _sleep_one_way_latency(self) -> None:
        await self._clock.sleep(self._timing.store.draw_delay(self._rng) / 2)


def merge_watch_event_batches(batches: Sequence[WatchEventBatch]) -> WatchEventBatch:
    """Merge batches of store watch events into one batch, with the last revision and all events in order."""
    if len(batches) == 1:
        return batches[0]
    return WatchEventBatch(batches[-1].revision, tuple(event for batch in batches for event in batch.events))
