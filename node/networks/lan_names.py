"""Gives services and their tasks names in the swarm's macvlan and ipvlan networks.

Each host has its own network for these (node_networks.py), so their endpoints are not in the swarm's store.
A task's status has its addresses instead. There is no virtual IP: a service's name resolves to its tasks.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable

from ..dns.zones import Zones
from ..errors import Unavailable
from ..model.ids import short
from ..model.network import NetworkRecord
from ..state.store_cache import StoreCache


class LanNames:
    """Keeps the zones of this node's parts of such networks in sync with the swarm's tasks."""

    def __init__(self, node: str, swarm: StoreCache, zones: Zones) -> None:
        self._node = node
        self._swarm = swarm
        self._zones = zones
        self._parts: dict[str, str] = {}
        """The id of the swarm's network, by that of this node's part."""

    def open(self, network: NetworkRecord) -> None:
        """Add the names to a new network of this node, if it is a part of one of the swarm."""
        if network.swarm_id:
            self._parts[network.id] = network.swarm_id
            self.update(self._swarm.view.services.tasks)

    def close(self, network: NetworkRecord) -> None:
        """Undo open."""
        self._parts.pop(network.id, None)

    def update(self, tasks: Iterable[str]) -> None:
        """Refresh the names of the tasks with these ids, after they or their nodes have changed."""
        for identity in tasks if self._parts else ():
            for part, network in self._parts.items():
                if (zone := self._zones.by_network.get(part)) is None:
                    continue
                keys = f"task {identity}", f"second address of task {identity}"
                for key in keys:
                    zone.remove(key)
                names, addresses, is_remote = self._entry(identity, network)
                for key, address in zip(keys, addresses, strict=False):
                    with contextlib.suppress(Unavailable):  # the zone is full
                        zone.add(key, names, address, has_pointer_record=is_remote)

    def _entry(self, identity: str, network: str) -> tuple[tuple[str, ...], tuple[str, ...], bool]:
        """Return a task's names and addresses in a network, and whether it is on another node."""
        view = self._swarm.view
        task = view.services.tasks.get(identity)
        if task is None or not task.is_wanted:
            return (), (), False
        status = view.services.status(task)
        host = next((one.name for one in view.members.values() if one.id == task.node), "")
        if status.state != "running" or status.leaving or not host:
            return (), (), False
        aliases = (alias for one in task.spec.networks if one.target == network for alias in one.aliases)
        service = task.service_name, *aliases
        own = (task.name, short(status.container)) if host != self._node else ()  # else its endpoint has them
        names = *own, *service, *(f"tasks.{name}" for name in service)
        return names, status.addresses.get(network, ()), bool(own)
