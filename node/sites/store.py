"""Delays the requests, responses and watch events between a node and an etcd in another site."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AsyncExitStack, asynccontextmanager

from shoal.kvstore.store import Store, WatchEventBatch
from shoal.kvstore.wrapper import StoreWrapper

from ..interfaces import Clock
from ..tasks import start_task
from .links import LinkDirection, SiteLinks

BATCHES_MAX = 1024
"""The most batches of a watch that are on their way. Further batches wait in the store."""


class DistantStore(StoreWrapper):
    """Wraps the store of a node that lies in another site than etcd."""

    def __init__(self, inner: Store, links: SiteLinks) -> None:
        super().__init__(inner)
        self._links = links
        self._there = links.link_to(links.topology.store_site)
        self._back = links.link_from(links.topology.store_site)

    async def _call_wrapped_store[Argument, Answer](
        self, operation: Callable[[Argument], Awaitable[Answer]], argument: Argument
    ) -> Answer:
        await self._links.wait_for_message(self._there)
        answer = await operation(argument)
        await self._links.wait_for_message(self._back)
        return answer

    @asynccontextmanager
    async def watch(self, prefix: str, revision: int) -> AsyncIterator[AsyncIterator[WatchEventBatch]]:
        """Open a watch, each of whose batches arrives after the link's delay."""
        assert self._back is not None, "etcd lies in another site"
        async with AsyncExitStack() as stack:
            await self._links.wait_for_message(self._there)
            batches = await stack.enter_async_context(self._inner.watch(prefix, revision))
            delayed = _DelayedWatch(batches, self._links.parts.clock, self._back)
            stack.push_async_callback(delayed.close)
            yield delayed


class _DelayedWatch:
    """Reads ahead, so that the delays of a watch's batches overlap as they do on a wire."""

    def __init__(self, batches: AsyncIterator[WatchEventBatch], clock: Clock, back: LinkDirection) -> None:
        self._clock, self._back = clock, back
        self._on_way: asyncio.Queue[tuple[float, WatchEventBatch | Exception]] = asyncio.Queue(BATCHES_MAX)
        self._reader = start_task(self._read_ahead(batches), "delayed watch")

    async def _read_ahead(self, batches: AsyncIterator[WatchEventBatch]) -> None:
        try:
            while True:
                batch = await anext(batches)
                await self._on_way.put((self._clock.now() + self._back.link.delay_s, batch))
        except Exception as error:  # noqa: BLE001 - __anext__ raises it, after the batches before it
            await self._on_way.put((self._clock.now() + self._back.link.delay_s, error))

    def __aiter__(self) -> _DelayedWatch:
        return self

    async def __anext__(self) -> WatchEventBatch:
        due, arrived = await self._on_way.get()
        if (wait_s := due - self._clock.now()) > 0:
            await self._clock.sleep(wait_s)
        if isinstance(arrived, Exception):
            raise arrived
        return arrived

    async def close(self) -> None:
        """Stop reading ahead."""
        self._reader.cancel()
        await asyncio.wait([self._reader])
