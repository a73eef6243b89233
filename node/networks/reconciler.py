"""Keeps a node's network drivers and DNS zones in sync with its own store and the swarm's store.

A local network is opened and closed in its driver as its record appears and disappears. A swarm network is
tracked once this node has an endpoint in it: endpoints on live nodes become DNS names and overlay peers, and
tasks become load balancer back ends. The entries of a dead or unreachable node are removed at once. Within a
second, stale endpoint records of this node and of removed nodes are deleted.

Changes are applied synchronously with the view, so code that waits for a store revision also sees its
effects.
"""

from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from typing import Any

from ..dns.zones import DnsZoneRegistry
from ..drivers.base import Driver, RemoteEndpointAddresses
from ..drivers.machine import HostNetworkHardware
from ..errors import Failed, NodeError, Unavailable
from ..interfaces import Clock, Telemetry
from ..model.causes import active_recorder
from ..model.member import Member
from ..model.network import INGRESS_SANDBOX, EndpointRecord, NetworkRecord
from ..model.service import ServiceRecord, TaskRecord, TaskStatusRecord
from ..state import keys, transactions
from ..state.store_cache import StoreCache
from ..state.view import Changes
from ..swarm import node_changes
from ..swarm.address_book import SwarmNameLookup
from ..swarm.reachability import PeerReachability
from ..tasks import RoundsOnDemand
from .endpoints import EndpointLifecycle
from .lan_names import MacvlanDnsNames
from .service_directory import ServiceDiscoveryUpdater

SWEEP_INTERVAL_S = 1.0


@dataclass(eq=False, repr=False)
class NetworkStateReconciler:
    """Updates network drivers and DNS zones when the node's own store or the swarm's store changes."""

    _node: str
    _caches: Mapping[str, StoreCache]
    _drivers: Mapping[str, Driver]
    _endpoints: EndpointLifecycle
    _zones: DnsZoneRegistry
    _machine: HostNetworkHardware
    _peers: PeerReachability
    _address_book: SwarmNameLookup

    def __post_init__(self) -> None:
        self._own = self._caches["local"]
        self._swarm = self._caches["swarm"]
        self._followed: dict[str, None] = {}
        """Ids of the swarm's networks in which this node has, or once had, an endpoint."""
        self.services = ServiceDiscoveryUpdater(self._caches.get("swarm", self._own), self._zones)
        self.on_tunnels_changed: Callable[[], None] = lambda: None
        """Called when a whole node was dropped or taken back, so that the fast path can follow."""
        self._lan_names = MacvlanDnsNames(self._node, self._swarm, self._zones, self._peers)
        self._by_kind: dict[type, Callable[[Any, Any], None]] = {
            NetworkRecord: self._on_network_changed,
            Member: self._on_member_changed,
            EndpointRecord: lambda before, after: (
                self._add_endpoint(after) if after else self._remove_endpoint(before)
            ),
            TaskRecord: lambda before, after: self._refresh_task_dns_and_back_ends([(after or before).id]),
            TaskStatusRecord: lambda _, after: self._refresh_task_dns_and_back_ends(
                [after.task] if after else ()
            ),
            ServiceRecord: lambda _, after: self._refresh_task_dns_and_back_ends(
                self._swarm.view.services.tasks_of_service(after.id) if after else ()
            ),
        }
        """The handler for each type of record in the swarm's store. It takes (before, after)."""
        self._own.listeners.append(self._on_local_changes)
        self._swarm.listeners.append(self._on_swarm_changes)
        self._peers.listeners.append(self._on_reachability_changed)
        self._peers.on_changes_done = self._after_reachability_changed

    # -- the node's own networks ------------------------------------------------------------------

    def _on_local_changes(self, changes: Changes) -> None:
        for change in changes:
            match change.before, change.after:
                case None, NetworkRecord() as network:
                    self._zones.create_zone(network)
                    self._lan_names.start_serving_names(network)
                    try:
                        self._drivers[network.driver].set_up_network(network)
                    except NodeError as error:
                        raise Failed(f"network {network.name} cannot be opened again: {error}") from None
                case NetworkRecord() as network, None:
                    self._drivers[network.driver].close(network)
                    self._lan_names.close(network)
                    self._zones.close(network.id)
                case EndpointRecord() as endpoint, None:
                    self._zones.remove_endpoint(endpoint)
                case _, EndpointRecord() as endpoint if not self._is_stale_endpoint(endpoint):
                    self._zones.add_endpoint(endpoint)

    # -- the swarm's networks ---------------------------------------------------------------------

    def _on_swarm_changes(self, changes: Changes) -> None:
        for change in changes.of_record_types(*self._by_kind):
            self._by_kind[type(change.after or change.before)](change.before, change.after)
        if lapsed := self._address_book.lapsed:
            view = self._swarm.view
            for name in [name for name in lapsed if name in view.members or name not in view.nodes]:
                self._machine.remove_from_lan(lapsed.pop(name).underlay_address)

    def keep_on_lan(self, member: Member) -> None:
        """Keep a host on the LAN until it rejoins or is removed, because it may have lost only the store."""
        if member.name not in self._address_book.lapsed:
            self._address_book.lapsed[member.name] = member
            self._machine.add_to_lan(member.underlay_address)

    def _on_network_changed(self, before: NetworkRecord | None, after: NetworkRecord | None) -> None:
        if before is None and after is not None:
            running = self._swarm.view.network_endpoints(after.id).values()
            if any(endpoint.node == self._node for endpoint in running):
                self._start_tracking_network(after.id)  # a snapshot may list endpoints before their network
        elif before is not None and after is None:
            for endpoint in self._swarm.view.network_endpoints(before.id).values():
                self._remove_endpoint(endpoint)  # a large ingress network loses its endpoints a little later
            self._zones.close(before.id)
            self._followed.pop(before.id, None)

    def _on_member_changed(self, before: Member | None, after: Member | None) -> None:
        """Add a node to the LAN and the overlay networks when it comes up; drop its entries when it dies."""
        if before is not None and after is not None and before.underlay_address == after.underlay_address:
            return
        view = self._swarm.view
        if before is not None and before.name != self._node:
            self.keep_on_lan(before)
            self._machine.remove_from_lan(before.underlay_address)
            for endpoint in view.endpoints_on_node(before.name).values():
                self._remove_endpoint(endpoint)
            self.on_tunnels_changed()
        if view.services.tasks:
            self._lan_names.refresh_task_names(view.services.tasks)
        if after is None:
            return
        if after.name != self._node:
            self._machine.add_to_lan(after.underlay_address)
        if self._followed or after.name == self._node:
            for endpoint in view.endpoints_on_node(after.name).values():
                self._add_endpoint(endpoint)

    def _on_reachability_changed(self, node: str) -> None:
        """Remove or restore a member's endpoints. It stays on the LAN, which is only a cable."""
        view = self._swarm.view
        update = self._remove_endpoint if node in self._peers.unreachable else self._add_endpoint
        for endpoint in view.endpoints_on_node(node).values():
            update(endpoint)

    def _after_reachability_changed(self) -> None:
        self.on_tunnels_changed()
        self._lan_names.refresh_task_names(self._swarm.view.services.tasks)

    def _start_tracking_network(self, network_id: str) -> None:
        """Start tracking a swarm network's DNS names and overlay peers, now that this node has joined it."""
        view = self._swarm.view
        if network_id in self._followed or (network := view.networks.get(network_id)) is None:
            return
        self._followed[network_id] = None
        self._zones.create_zone(network)
        for endpoint in view.network_endpoints(network_id).values():
            self._add_endpoint(endpoint)

    def _add_endpoint(self, endpoint: EndpointRecord) -> None:
        """Add an endpoint's DNS names and, if it is on another live node, its overlay peer entry."""
        if endpoint.node == self._node:
            self._start_tracking_network(endpoint.network)
            self._add_dns_names(endpoint)
            return
        if endpoint.network not in self._followed:
            if (recorder := active_recorder()) and (
                unused := self._swarm.view.networks.get(endpoint.network)
            ):
                recorder.record("row", "skip", fields={"network": unused.name})
            return
        member = self._peers.usable_member(endpoint.node)
        if member is None:
            return
        self._add_dns_names(endpoint)
        if endpoint.address and endpoint.mac:
            network = self._swarm.view.networks.get(endpoint.network)
            if network is not None:
                name = "balancer" if endpoint.is_balancer else endpoint.name
                peer = RemoteEndpointAddresses(
                    endpoint.id, endpoint.address, endpoint.mac, member.underlay_address, name
                )
                self._drivers[network.driver].add_peer(network, peer)

    def _refresh_task_dns_and_back_ends(self, tasks: Collection[str]) -> None:
        """Update the DNS records and load balancer entries of the given swarm tasks, which have changed."""
        view = self._swarm.view
        self._lan_names.refresh_task_names(tasks)
        for task in view.services.tasks_with_endpoints(tasks):
            for endpoint in view.services.task_endpoints(task).values():
                is_usable = endpoint.node == self._node or self._peers.usable_member(endpoint.node)
                if is_usable and endpoint.network in self._followed:
                    self._add_dns_names(endpoint)

    def _remove_endpoint(self, endpoint: EndpointRecord) -> None:
        if endpoint.network not in self._followed:
            return
        self.services.remove_endpoint(endpoint)
        if endpoint.node != self._node and endpoint.address:
            for driver in self._drivers.values():
                driver.remove_peer(endpoint.network, endpoint.id)

    # -- names ------------------------------------------------------------------------------------

    def _add_dns_names(self, endpoint: EndpointRecord) -> None:
        if not self._is_stale_endpoint(endpoint):
            self.services.update_endpoint(endpoint)

    def _is_stale_endpoint(self, endpoint: EndpointRecord) -> bool:
        return endpoint.node == self._node and endpoint.id not in self._endpoints.in_use

    # -- left-overs -------------------------------------------------------------------------------

    async def sweep_unused_endpoints(self, clock: Clock, telemetry: Telemetry) -> None:
        """Delete the endpoint records that are no longer in use, after each change, until cancelled."""
        rounds = RoundsOnDemand()
        self._endpoints.unused_listeners.append(rounds.request)
        for cache in self._caches.values():
            cache.listeners.append(rounds.request)
            cache.connection_listeners.append(rounds.request)
        while True:
            await self.release_stale_endpoints(telemetry)
            await self._endpoints.node_networks.remove_unused()
            if self._endpoints.node_networks.has_unused() or any(
                map(self._left_over_endpoints, self._caches.values())
            ):
                rounds.request()
            await rounds.wait(clock, SWEEP_INTERVAL_S)

    async def release_stale_endpoints(self, telemetry: Telemetry) -> None:
        """Delete this node's endpoint records that are no longer in use, and all those of removed nodes."""
        for cache in (self._own, self._swarm):
            if not cache.connected:
                continue
            for endpoint in self._left_over_endpoints(cache):
                try:
                    await cache.commit_change(
                        lambda view, it=endpoint: transactions.release_endpoint(view, it)  # type: ignore[misc]
                    )
                except Unavailable as error:
                    telemetry.emit("endpoint.not_released", endpoint=endpoint.id, reason=str(error))
                    break
                telemetry.emit("endpoint.released", endpoint=endpoint.id, name=endpoint.name)

    def _left_over_endpoints(self, cache: StoreCache) -> list[EndpointRecord]:
        """Return stale endpoint records: this node's unused endpoints, and all endpoints of removed nodes."""
        in_use, view = self._endpoints.in_use, cache.view
        records = [e for e in view.endpoints_on_node(self._node).values() if e.id not in in_use]
        if cache is not self._own:
            # Keep the node's endpoint in the ingress network: it is reused (balancers.py).
            records = [
                e
                for e in records
                if e.container != INGRESS_SANDBOX or not view.revision_of_key(keys.NETWORKS + e.network)
            ]
            records += node_changes.endpoints_of_removed_nodes(view)
        return [e for e in records if keys.endpoint(e.network, e.id) not in view.undecodable]
