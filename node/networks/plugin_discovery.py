"""Activates the plugins of existing networks, and notifies network plugins when nodes join and leave.

On startup, the network and IPAM drivers of all existing networks are activated, so `docker info` shows them.
Each active multi-host plugin gets a DiscoverNew call for every current node and every node that joins later,
and a DiscoverDelete call when a node leaves.

Errors from plugins are logged and otherwise ignored (moby: libnetwork/agent.go).
"""

import asyncio
from collections.abc import Mapping
from dataclasses import dataclass

from ..drivers.base import NetworkDriverRegistry
from ..drivers.remote import RemoteDriver
from ..errors import NodeError
from ..interfaces import Telemetry
from ..model.member import Member
from ..model.network import NetworkRecord
from ..state.store_cache import StoreCache
from ..state.view import Changes
from ..tasks import TaskScope
from .ipam_drivers import IpamPluginManager


@dataclass(eq=False, repr=False)
class PluginMembershipNotifier:
    """Tells a node's network plugins when nodes join or leave the swarm."""

    _node: str
    _caches: Mapping[str, StoreCache]
    _drivers: NetworkDriverRegistry
    _ipams: IpamPluginManager
    _telemetry: Telemetry
    _tasks: TaskScope

    def __post_init__(self) -> None:
        self._announced: dict[str, dict[str, Member]] = {}
        """The members announced to each driver so far, by driver name and node name."""
        self._changes = asyncio.Event()
        self._pending: dict[str, asyncio.Event] = {}
        """By driver name: set when there are changes to announce."""
        for cache in self._caches.values():
            cache.listeners.append(self._on_store_changes)

    def _on_store_changes(self, changes: Changes) -> None:
        if changes.of_record_types(Member, NetworkRecord):
            self._changes.set()

    async def activate_and_notify_plugins(self) -> None:
        """Activate the plugins of existing networks, then announce membership changes until cancelled."""
        networks = [n for cache in self._caches.values() for n in cache.view.networks.values()]
        for network in {(n.driver, n.ipam_driver): n for n in networks}.values():
            self._tasks.start(self._activate_drivers(network), f"plugins of network {network.name}")
        while True:
            self._changes.clear()
            for driver in list(self._drivers.values()):
                if isinstance(driver, RemoteDriver) and driver.active and driver.spans:
                    self._wake_plugin_notifier(driver)
            await self._changes.wait()

    async def _activate_drivers(self, network: NetworkRecord) -> None:
        """Activate the driver and the IPAM driver of a network."""
        try:
            await self._drivers.find_and_activate(network.driver)
            self._changes.set()
            await self._ipams.activate_plugin(network.ipam_driver)
        except NodeError as error:
            self._telemetry.emit("plugin.not_found", network=network.name, reason=str(error))

    def _wake_plugin_notifier(self, driver: RemoteDriver) -> None:
        """Start or wake the asyncio task that tells one plugin about changes in swarm membership.

        Each plugin has its own task, so a plugin that hangs does not delay the others.
        """
        if (pending := self._pending.get(driver.name)) is not None:
            pending.set()
            return
        pending = self._pending[driver.name] = asyncio.Event()
        self._tasks.start(self._notify_loop(driver, pending), f"nodes for plugin {driver.name}")

    async def _notify_loop(self, driver: RemoteDriver, pending: asyncio.Event) -> None:
        while True:
            pending.clear()
            await self._announce_members(driver, dict(self._caches["swarm"].view.members))
            await pending.wait()

    async def _announce_members(self, driver: RemoteDriver, members: Mapping[str, Member]) -> None:
        announced = self._announced.setdefault(driver.name, {})
        gone = [
            ("DiscoverDelete", member) for name, member in announced.items() if members.get(name) != member
        ]
        come = [("DiscoverNew", member) for name, member in members.items() if announced.get(name) != member]
        for method, member in [*gone, *come]:
            if method == "DiscoverNew":
                announced[member.name] = member
            else:
                del announced[member.name]
            try:
                is_self = member.name == self._node
                await driver.plugin.notify_node_discovery(method, member.lan_address, is_self=is_self)
            except NodeError as error:
                self._telemetry.emit("plugin.not_told", plugin=driver.name, method=method, reason=str(error))
