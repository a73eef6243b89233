"""Decides to which published port or pair of services the packets between two addresses belong."""

from typing import NamedTuple

from ..chaos.places import NO_PLACE, ContainerLocation, ContainerLocator
from ..model.address import format_ip, parse_ip
from ..model.flows import AddressedFlow, FlowKind
from ..state.store_cache import StoreCache
from ..swarm.address_book import SwarmNameLookup


class NamedFlow(NamedTuple):
    """The key of a FlowTotal."""

    kind: FlowKind
    source: str
    destination: str
    way: str = ""


class FlowNamer:
    """Names flows so that each packet counts once, although several ports see it.

    A packet counts where it arrives. On the fast path, a request to a service's address or a published port
    counts before the NAT, while it still has these addresses. Only a full link can lose it after that.
    """

    def __init__(
        self, places: ContainerLocator, swarm: StoreCache, hosts: SwarmNameLookup, lan_address: str
    ) -> None:
        self._places, self._swarm, self._hosts = places, swarm, hosts
        self._own_address = parse_ip(lan_address.partition("/")[0])
        self._revision = -1
        self._services: dict[bytes, str] = {}
        """By virtual address."""
        self._balancers: set[bytes] = set()

    def name(self, flow: AddressedFlow) -> NamedFlow | None:
        """Return the flow under which these packets count; None if they count elsewhere, or nowhere."""
        if flow.sighting in ("sent", "lost") and flow.destination_port and self._is_host(flow.destination):
            return NamedFlow("port", "", str(flow.destination_port))
        if flow.sighting != "sent" and flow.source_port and self._is_host(flow.source):
            return NamedFlow("port", str(flow.source_port), "")
        self._index_swarm()
        seen_from = self._places.find_by_port(flow.port) or NO_PLACE
        source, destination = (
            self._places.find_by_address(address, seen_from) for address in (flow.source, flow.destination)
        )
        sender, receiver = _service_of(source.names), _service_of(destination.names)
        if flow.sighting == "balanced":
            return self._name_share_of_way(flow, sender)
        if flow.sighting == "delivered" and flow.source in self._balancers:
            return self._name_arrival_at_task(flow, destination)
        if flow.sighting == "delivered" and flow.destination_port and not sender:
            return NamedFlow("port", "", str(flow.destination_port))
        if flow.sighting != "arrived" and sender and flow.destination in self._services:
            return NamedFlow("pair", sender, self._services[flow.destination])
        if flow.sighting == "sent":
            return None
        if receiver and (sender := sender or self._services.get(flow.source, "")):
            return NamedFlow("pair", sender, receiver)
        if flow.sighting == "lost" and not self._balancers.isdisjoint((flow.source, flow.destination)):
            return self._name_behind_balancer(source if source.names else destination)
        return None

    def _name_share_of_way(self, flow: AddressedFlow, sender: str) -> NamedFlow | None:
        way = _way_between(flow.balancer, flow.task)
        if flow.destination in self._services:
            return NamedFlow("pair", sender, self._services[flow.destination], way) if sender else None
        return NamedFlow("port", "", str(flow.destination_port), way) if flow.destination_port else None

    def _name_arrival_at_task(self, flow: AddressedFlow, task: ContainerLocation) -> NamedFlow:
        network = self._swarm.view.networks.get(task.network_id)
        if flow.senders and network is not None and not network.ingress:
            return NamedFlow("pair", _service_of(flow.senders), _service_of(task.names))
        return NamedFlow("way", "", "", _way_between(flow.source, flow.destination))

    def _name_behind_balancer(self, task: ContainerLocation) -> NamedFlow | None:
        view, name = self._swarm.view, _service_of(task.names)
        if (network := view.networks.get(task.network_id)) is None:
            return None
        if not network.ingress:
            return NamedFlow("pair", "", name)
        services = (service for service in view.services.by_id.values() if service.spec.name == name)
        port = next((port for service in services for port in service.ports), None)
        return None if port is None else NamedFlow("port", "", str(port.published_port))

    def _is_host(self, address: bytes) -> bool:
        return address == self._own_address or bool(self._hosts.node_at_lan_address(format_ip(address)))

    def _index_swarm(self) -> None:
        view = self._swarm.view
        if view.revision == self._revision:
            return
        self._revision = view.revision
        self._services = {
            parse_ip(address.partition("/")[0]): service.spec.name
            for service in view.services.by_id.values()
            for address in service.virtual_addresses.values()
        }
        self._balancers = {
            parse_ip(address)
            for endpoint in view.all_endpoints()
            if endpoint.is_balancer
            for address in endpoint.ip_addresses
        }


def _way_between(balancer: bytes, task: bytes) -> str:
    return f"{format_ip(balancer)} > {format_ip(task)}"


def _service_of(names: tuple[str, ...]) -> str:
    """Return the service of a task, the name of any other container, and "" without names."""
    if not names:
        return ""
    service = names[0].partition(".")[0]
    return service if service in names else names[0]
