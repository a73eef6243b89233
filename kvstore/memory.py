"""An in-memory key-value store with many clients, each of which can be disconnected separately.

One InMemoryEtcd holds the data, and each node reaches it through its own InMemoryEtcdClient. Simulations use
it in place of etcd: it gives the same answers, but also runs on virtual time.
"""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

from .errors import StoreUnavailable
from .live import WatchableStore, WatchEventQueue, WatchGroup
from .mvcc import VersionedKeyValueState
from .wrapper import StoreWrapper


async def no_latency() -> None:
    """Return immediately. This is the default latency hook, which adds no delay to store operations."""


class InMemoryEtcd(WatchableStore):
    """An in-memory imitation of an etcd cluster, which holds the data that all its clients share.

    ``now()`` must return the event loop's time in seconds.
    """

    def __init__(self, now: Callable[[], float]) -> None:
        super().__init__(VersionedKeyValueState(), now)

    def new_client(
        self, name: str, latency: Callable[[], Awaitable[None]] = no_latency
    ) -> InMemoryEtcdClient:
        """Return a new client of this cluster. ``latency`` is awaited before each of its operations."""
        return InMemoryEtcdClient(self, name, latency)


class InMemoryEtcdClient(StoreWrapper):
    """One client's connection to an in-memory imitation of etcd. It implements the Store protocol."""

    _inner: InMemoryEtcd

    def __init__(self, cluster: InMemoryEtcd, name: str, latency: Callable[[], Awaitable[None]]) -> None:
        super().__init__(cluster)
        self._name = name
        self._latency = latency
        self._watches = WatchGroup()
        self._unavailable_reason = ""
        self._closed = False

    # -- faults -----------------------------------------------------------------------------------

    def cut_off_client(self, reason: str = "is cut off from the store") -> None:
        """Cut this client off: its operations raise StoreUnavailable, and its watches end."""
        self._unavailable_reason = f"{self._name} {reason}"
        self._watches.end_all_with_error(StoreUnavailable(self._unavailable_reason))

    def reconnect(self) -> None:
        """Restore this client's connection to the store after a simulated outage, unless it is closed."""
        if not self._closed:
            self._unavailable_reason = ""

    async def _call_wrapped_store[Argument, Answer](
        self, operation: Callable[[Argument], Awaitable[Answer]], argument: Argument
    ) -> Answer:
        await self._delay_and_check_connection()
        return await operation(argument)

    @asynccontextmanager
    async def watch(self, prefix: str, revision: int) -> AsyncIterator[WatchEventQueue]:
        await self._delay_and_check_connection()
        async with self._inner.watch(prefix, revision) as watch:
            with self._watches.register_watch(watch):
                yield watch

    async def close(self) -> None:
        """Disconnect this client for good. The cluster keeps its data."""
        self._closed = True
        self.cut_off_client("has closed its connection to the store")

    async def _delay_and_check_connection(self) -> None:
        await self._latency()
        if self._unavailable_reason:
            raise StoreUnavailable(self._unavailable_reason)
