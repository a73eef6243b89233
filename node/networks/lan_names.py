"""Provides DNS names for services and their tasks in swarm-scoped macvlan and ipvlan networks.

Each host creates its own local instance of such a network (node_networks.py), so the endpoints are not in the
swarm's store. The addresses are taken from the tasks' statuses instead. There is no virtual IP: a service's
name resolves to its tasks.
"""

import contextlib
from collections.abc import Iterable

from ..dns.zones import DnsZoneRegistry
from ..errors import Unavailable
from ..model.ids import short
from ..model.network import NetworkRecord
from ..state.store_cache import StoreCache
from ..swarm.reachability import PeerReachability


class MacvlanDnsNames:
    """Keeps the DNS zones of swarm-scoped macvlan and ipvlan networks in sync with the swarm's tasks."""

    def __init__(self, node: str, swarm: StoreCache, zones: DnsZoneRegistry, peers: PeerReachability) -> None:
        self._node = node
        self._swarm = swarm
        self._zones = zones
        self._peers = peers
        self._parts: dict[str, str] = {}
        """Maps the id of each local network to the id of the swarm network from which it was made."""

    def start_serving_names(self, network: NetworkRecord) -> None:
        """Start providing DNS names for the swarm tasks in a macvlan or ipvlan network.

        Does nothing unless the network is swarm-scoped.
        """
        if network.swarm_id:
            self._parts[network.id] = network.swarm_id
            self.refresh_task_names(self._swarm.view.services.tasks)

    def close(self, network: NetworkRecord) -> None:
        """Stop updating the DNS names of a network."""
        self._parts.pop(network.id, None)

    def refresh_task_names(self, tasks: Iterable[str]) -> None:
        """Update the DNS entries of the given task ids, after a change to those tasks or to their nodes."""
        if not self._parts:
            return
        for identity in tasks:
            for part, network in self._parts.items():
                if (zone := self._zones.by_network.get(part)) is None:
                    continue
                keys = f"task {identity}", f"second address of task {identity}"
                for key in keys:
                    zone.remove_endpoint(key)
                names, addresses, is_remote = self._dns_entry(identity, network)
                for key, address in zip(keys, addresses, strict=False):
                    with contextlib.suppress(Unavailable):  # the zone is full
                        zone.add_endpoint(key, names, address, has_pointer_record=is_remote)

    def _dns_entry(self, identity: str, network: str) -> tuple[tuple[str, ...], tuple[str, ...], bool]:
        """Return a task's names and addresses in a network, and whether it is on another node."""
        view = self._swarm.view
        task = view.services.tasks.get(identity)
        if task is None or not task.is_wanted:
            return (), (), False
        status = view.services.task_status(task)
        host = next((member.name for member in view.members.values() if member.id == task.node), "")
        if status.state != "running" or status.leaving or not self._peers.usable_member(host):
            return (), (), False
        aliases = (
            alias
            for attachment in task.spec.networks
            if attachment.target == network
            for alias in attachment.aliases
        )
        service = task.service_name, *aliases
        own = (task.name, short(status.container)) if host != self._node else ()  # else its endpoint has them
        names = *own, *service, *(f"tasks.{name}" for name in service)
        return names, status.addresses.get(network, ()), bool(own)
