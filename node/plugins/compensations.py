"""Undoes what plugins did for networks and endpoints that are gone, even after a crash.

The calls that undo plugin requests are saved in the node's own store. Each has an owner: the network or
endpoint for which the request was made. When the owner is gone, its undo calls are made, newest first.

A plugin is an external program, so no transaction covers it. Each step therefore has a compensation, as in a
saga (Garcia-Molina and Salem, 1987): a call that undoes it. Where this node chooses the id (CreateNetwork,
CreateEndpoint, Join), the compensation is persisted before the request. Where the plugin chooses it (a pool,
an address), it is persisted as soon as the response arrives. The plugin may then return an error or nonsense,
a transaction may fail, or this node may be killed. In each case a compensation remains whose owner does not
exist, and ``run_undo_loop`` executes it. Each row below shows a state of the owner and whether the
compensation is executed in that state:

    the owner is in use: being created, or an endpoint that exists   not now
    the owner is an endpoint whose record still exists               not now, nor while a store is down
    the owner is a network in the store of its scope                 not now, nor while that store is down
    anything else                                                    now

Calls to an unreachable plugin are retried. One window is not covered: if this node crashes after a plugin has
allocated a pool or an address but before the compensation is persisted, the allocation leaks.
"""

from collections.abc import Callable, KeysView, Mapping
from dataclasses import dataclass

from shoal.kvstore.errors import StoreError
from shoal.kvstore.store import Delete, Put, Transaction, absent

from ..errors import Failed, Unavailable
from ..interfaces import Clock, PluginUnavailable, Telemetry
from ..model.compensation import Call, PluginUndoCallRecord
from ..state import keys
from ..state.codec import encode
from ..state.store_cache import StoreCache
from ..state.view import View
from ..tasks import RoundsOnDemand
from .plugin import PluginMethodMissing, PluginRefused, PluginTable

COMPENSATIONS_MAX = 4096
"""The maximum number of pending compensations, which only a broken plugin reaches. Registering more fails."""
SILENCE_S = 2.0
"""After a plugin fails to respond, calls to it fail fast for this long instead of each timing out."""
PAUSE_MIN_S, PAUSE_MAX_S = 1.0, 30.0
"""Delay between rounds of ``run_undo_loop``. It doubles while a plugin does not respond."""


@dataclass(eq=False, repr=False)
class PluginUndoLog:
    """Saves cleanup calls to Docker plugins, such as DeleteNetwork, and makes them when they are due.

    Each call has an owner: the id of the network or endpoint that it cleans up. The call is due once that
    network or endpoint is gone.
    """

    _node: str
    _caches: Mapping[str, StoreCache]
    _plugins: PluginTable
    _clock: Clock
    _telemetry: Telemetry

    def __post_init__(self) -> None:
        self._local_cache = self._caches["local"]
        self._in_use: dict[str, None] = {}
        self.unused_listeners: list[Callable[[], None]] = []
        self._last_unanswered_at: dict[str, float] = {}
        """Time of the last unanswered call, by plugin name."""
        self._in_flight: set[int] = set()
        self._last_number = 0
        """Numbers are never reused, so a new compensation cannot be mistaken for a completed one."""

    # -- owners -----------------------------------------------------------------------------------

    @property
    def in_use(self) -> KeysView[str]:
        """The ids of the networks being created, and of the endpoints being created or used, on this node."""
        return self._in_use.keys()

    def mark_resource_in_use(self, owner: str) -> None:
        """Mark the network or endpoint with the id ``owner`` as in use on this node.

        While it is marked, the background cleanup does not ask Docker plugins to free its resources.
        """
        self._in_use[owner] = None

    def mark_resource_unused(self, owner: str) -> None:
        """Note that this node no longer uses the network or endpoint with the id ``owner``.

        Once its record has been deleted too, a background task tells the plugins to free its resources.
        """
        self._in_use.pop(owner, None)
        for listener in self.unused_listeners:
            listener()

    # -- calls ------------------------------------------------------------------------------------

    async def save_undo_call(self, owner: str, call: Call, network_scope: str = "") -> None:
        """Save a cleanup call to a plugin, such as DeleteNetwork, for later. Raises Unavailable, Failed.

        The call is made once the network or endpoint with the id ``owner`` is gone.
        """

        def build_transaction(view: View) -> Transaction:
            if len(view.compensations) >= COMPENSATIONS_MAX:
                raise Failed(f"{COMPENSATIONS_MAX} cleanup calls are pending for plugins that do not answer")
            self._last_number = number = max(self._last_number, max(view.compensations, default=0)) + 1
            record = PluginUndoCallRecord(number=number, owner=owner, call=call, network_scope=network_scope)
            key = f"{keys.COMPENSATIONS}{number}"
            return Transaction((absent(key),), (Put(key, encode(record)),))

        await self._local_cache.commit_change(build_transaction)

    async def discard_undo_call(self, owner: str, method: str) -> None:
        """Delete a saved cleanup call that is not needed, because the plugin refused the original request."""
        await self._delete_records(
            [record for record in self._records_of_owner(owner) if record.call.method == method]
        )

    async def run_undo_calls(self, owner: str, methods: str = "") -> bool:
        """Make the saved plugin calls that undo the network or endpoint ``owner``, newest first.

        Only calls whose method starts with ``methods``, such as "NetworkDriver", are made. Return False if
        any call must be retried later.
        """
        records = [
            record for record in self._records_of_owner(owner) if record.call.method.startswith(methods)
        ]
        return all([await self._send_undo_call(record) for record in records])

    def _records_of_owner(self, owner: str) -> list[PluginUndoCallRecord]:
        return [record for record in self._records_newest_first() if record.owner == owner]

    def _records_newest_first(self) -> list[PluginUndoCallRecord]:
        return sorted(self._local_cache.view.compensations.values(), key=lambda record: -record.number)

    async def _send_undo_call(self, record: PluginUndoCallRecord) -> bool:
        if record.number in self._in_flight or record.number not in self._local_cache.view.compensations:
            return True
        call = record.call
        if self._clock.now() - self._last_unanswered_at.get(call.plugin, -SILENCE_S) < SILENCE_S:
            return False
        self._in_flight.add(record.number)
        try:
            await self._plugins[call.plugin].call_without_retry(call)
        except (PluginRefused, PluginMethodMissing) as error:
            # The plugin has nothing to undo, or cannot: calling it again would not help.
            self._telemetry.emit("plugin.refused", plugin=call.plugin, method=call.method, reason=str(error))
        except (PluginUnavailable, Failed) as error:
            self._last_unanswered_at[call.plugin] = self._clock.now()
            self._telemetry.emit("plugin.not_told", plugin=call.plugin, method=call.method, reason=str(error))
            return False
        finally:
            self._in_flight.discard(record.number)
        try:
            await self._delete_records([record])
        except Unavailable:
            return False  # the call will be repeated, which plugins must tolerate
        return True

    async def _delete_records(self, records: list[PluginUndoCallRecord]) -> None:
        def build_transaction(view: View) -> Transaction:
            left = [record.number for record in records if record.number in view.compensations]
            return Transaction((), tuple(Delete(f"{keys.COMPENSATIONS}{number}") for number in left))

        await self._local_cache.commit_change(build_transaction)

    # -- owners that are gone ---------------------------------------------------------------------

    async def run_undo_loop(self) -> None:
        """Periodically make the saved undo calls for removed networks and endpoints, until cancelled."""
        pause, rounds = PAUSE_MIN_S, RoundsOnDemand()
        self._local_cache.listeners.append(rounds.request)
        while True:
            if self._local_cache.view.compensations:
                rounds.request()
            await rounds.wait(self._clock, pause)
            completed = [
                await self._send_undo_call(record)
                for record in self._records_newest_first()
                if await self._is_owner_gone(record)
            ]
            pause = PAUSE_MIN_S if all(completed) else min(pause * 2, PAUSE_MAX_S)

    async def _is_owner_gone(self, record: PluginUndoCallRecord) -> bool:
        if record.owner in self._in_use:
            return False
        if not record.network_scope:
            return not self._endpoint_record_may_exist(record.owner)
        cache = self._caches.get(record.network_scope)
        if cache is None or record.owner in cache.view.networks:
            return False
        try:  # the view may be stale and lack a committed network, so read the store
            return await cache.store.get(keys.NETWORKS + record.owner) is None
        except StoreError:
            return False

    def _endpoint_record_may_exist(self, endpoint: str) -> bool:
        """Return whether an endpoint is still in a store, or might be because a store is unreachable.

        While this is true, plugins must not be told to release the endpoint's IP address.
        """
        return any(
            (cache.is_present and not cache.connected)
            or endpoint in cache.view.endpoints_on_node(self._node)
            or any(key.endswith(f"/{endpoint}") for key in cache.view.undecodable)
            for cache in self._caches.values()
        )
