"""Emits telemetry events for changes in the swarm: its store, members, networks and endpoints.

It listens to the node's store cache, and emits events such as store.away, member.gone and swarm.network_made.

Each event carries the revision at which the node saw the change, so that the logs of several nodes can be
aligned. What already existed when the node joined is reported only as counts.
"""

from ..interfaces import Telemetry
from ..model.member import Member
from ..model.network import EndpointRecord, NetworkRecord
from ..state.store_cache import StoreCache
from ..state.view import Change


class SwarmEventEmitter:
    """Emits an event for each change of the swarm that a node's store cache reports."""

    def __init__(self, node: str, cache: StoreCache, telemetry: Telemetry) -> None:
        self._node = node
        self._cache = cache
        self._telemetry = telemetry
        self._begun = False
        self.is_cluster_starting = False
        """While it is set, members that come are not reported. Each of them reports its own start."""
        cache.connection_listeners.append(self._on_connection_change)
        cache.listeners.append(self._on_store_changes)

    def _on_connection_change(self, connected: bool, reason: str) -> None:
        if connected:
            self._telemetry.emit("store.back", revision=self._cache.view.revision)
        else:
            self._telemetry.emit("store.away", revision=self._cache.view.revision, reason=reason)

    def _on_store_changes(self, changes: tuple[Change, ...]) -> None:
        view = self._cache.view
        if not self._begun:
            self._begun = True
            endpoints = sum(1 for _ in view.all_endpoints())
            self._telemetry.emit(
                "swarm.seen",
                revision=view.revision,
                members=len(view.members),
                networks=len(view.networks),
                endpoints=endpoints,
            )
            return
        for change in changes:
            match change.before, change.after:
                case None, Member() as member if not self.is_cluster_starting:
                    self._emit_member_event("member.came", member)
                case Member() as member, None:
                    self._emit_member_event("member.gone", member)
                case None, NetworkRecord() as network:
                    self._emit_network_event("swarm.network_made", network)
                case NetworkRecord() as network, None:
                    self._emit_network_event("swarm.network_removed", network)
                case None, EndpointRecord() as endpoint:
                    self._emit_endpoint_event("swarm.endpoint_made", endpoint)
                case EndpointRecord() as endpoint, None:
                    self._emit_endpoint_event("swarm.endpoint_removed", endpoint)

    def _emit_member_event(self, event: str, member: Member) -> None:
        """Emit a telemetry event about another swarm member. Does nothing if ``member`` is this node."""
        if member.name != self._node:
            self._telemetry.emit(event, member=member.name, revision=self._cache.view.revision)

    def _emit_network_event(self, event: str, network: NetworkRecord) -> None:
        revision = self._cache.view.revision
        self._telemetry.emit(event, network=network.name, driver=network.driver, revision=revision)

    def _emit_endpoint_event(self, event: str, endpoint: EndpointRecord) -> None:
        view = self._cache.view
        network = view.networks.get(endpoint.network)
        self._telemetry.emit(
            event,
            network=endpoint.network if network is None else network.name,
            endpoint=endpoint.name,
            address=endpoint.address,
            member=endpoint.node,
            revision=view.revision,
        )
