"""A base class for wrappers that add behaviour, such as timing or faults, to every operation of a Store."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractAsyncContextManager

from .store import CommitResult, KeyValue, PrefixSnapshot, Store, Transaction, WatchEventBatch


class StoreWrapper:
    """Passes all operations to another Store (store.py).

    A subclass overrides ``_call_wrapped_store``, or ``watch``.
    """

    def __init__(self, inner: Store) -> None:
        self._inner = inner

    async def _call_wrapped_store[Argument, Answer](
        self, operation: Callable[[Argument], Awaitable[Answer]], argument: Argument
    ) -> Answer:
        """Call a method of the wrapped store. Subclasses override this hook to intercept the calls.

        Every method except ``watch`` and ``close`` passes through it; ``operation.__name__`` tells which.
        """
        return await operation(argument)

    async def get(self, key: str) -> KeyValue | None:
        return await self._call_wrapped_store(self._inner.get, key)

    async def list(self, prefix: str) -> PrefixSnapshot:
        return await self._call_wrapped_store(self._inner.list, prefix)

    async def commit(self, transaction: Transaction) -> CommitResult:
        return await self._call_wrapped_store(self._inner.commit, transaction)

    def watch(
        self, prefix: str, revision: int
    ) -> AbstractAsyncContextManager[AsyncIterator[WatchEventBatch]]:
        return self._inner.watch(prefix, revision)

    async def grant(self, ttl_s: float) -> int:
        return await self._call_wrapped_store(self._inner.grant, ttl_s)

    async def renew(self, lease: int) -> None:
        await self._call_wrapped_store(self._inner.renew, lease)

    async def revoke(self, lease: int) -> None:
        await self._call_wrapped_store(self._inner.revoke, lease)

    async def compact(self, revision: int) -> None:
        await self._call_wrapped_store(self._inner.compact, revision)

    async def close(self) -> None:
        await self._inner.close()
