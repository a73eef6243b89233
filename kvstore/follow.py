"""Streams the contents and all later changes of a key prefix in a store, across connection failures.

It lists the keys, and then watches from the next revision. If the store is unreachable, it waits and resumes
the watch. If the history that it needs was compacted, it lists the keys again.
"""

from collections.abc import AsyncGenerator, Awaitable, Callable
from dataclasses import dataclass
from random import Random

from .errors import HistoryCompacted, StoreError
from .store import KeyValue, Store, WatchEventBatch

BACKOFF_MIN_S = 0.05
BACKOFF_MAX_S = 1.0


@dataclass(frozen=True, slots=True)
class Snapshot:
    """A complete copy of the keys and values under a watched prefix, at one revision.

    A watcher that receives a snapshot must discard its previous copy of those keys.
    """

    revision: int
    items: tuple[KeyValue, ...]


def ignore_connection_state(connected: bool, reason: str) -> None:
    """Do nothing. This is the default callback for a lost or restored connection to the store."""


async def list_and_watch_prefix(
    store: Store,
    prefix: str,
    *,
    sleep: Callable[[float], Awaitable[None]],
    random: Random,
    on_state: Callable[[bool, str], None] = ignore_connection_state,
) -> AsyncGenerator[Snapshot | WatchEventBatch]:
    """Yield a Snapshot of the keys under ``prefix``, then each later batch of changes, once and in order.

    If the store has discarded changes that were not yet yielded, a new Snapshot follows, which replaces the
    caller's copy of the keys. ``on_state(connected, reason)`` is called when the store becomes unreachable,
    with the error message, and again when it is back.

    Retries back off with ``sleep``, from 50 ms up to 1 s. Jitter shortens each delay by up to a half, so that
    many clients do not reconnect together.
    """
    state = ConnectionStateNotifier(on_state)
    revision: int | None = None
    delay = BACKOFF_MIN_S
    while True:
        try:
            if revision is None:
                listing = await store.list(prefix)
                revision = listing.revision
                yield Snapshot(listing.revision, listing.items)
            async with store.watch(prefix, revision + 1) as batches:
                state.set_connected(True, "")
                delay = BACKOFF_MIN_S
                async for batch in batches:
                    revision = batch.revision
                    yield batch
        except HistoryCompacted:
            revision = None
        except StoreError as error:
            state.set_connected(False, str(error))
        await sleep(delay * random.uniform(0.5, 1.0))
        delay = min(2 * delay, BACKOFF_MAX_S)


class ConnectionStateNotifier:
    """Calls a callback whenever the connection to the store changes between connected and disconnected."""

    def __init__(self, emit: Callable[[bool, str], None]) -> None:
        self._emit = emit
        self._connected: bool | None = None

    def set_connected(self, connected: bool, reason: str) -> None:
        """Record whether the store is connected, and call the callback if that has changed."""
        if connected != self._connected:
            self._connected = connected
            self._emit(connected, reason)
