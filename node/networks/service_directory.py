"""Maintains the DNS names and load balancer back ends of services, in the networks that this node uses.

A task is added to DNS (dns/zones.py) and to the balancer (stack/balancing_sandbox.py) once it is "running",
which requires a passed health check if it has one. A task that is told to stop loses its DNS names at once
and gets no new connections, but existing connections last until it exits (moby:
libnetwork/service_common.go). A service's name resolves to its virtual IP as long as the service has any
task.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass, field
from ipaddress import IPv4Address
from typing import NamedTuple

from ..dns.zones import DnsZoneRegistry
from ..drivers.firewall import PROTOCOLS
from ..model.address import parse_ipv4
from ..model.causes import active_recorder
from ..model.failpoint import Failpoint, no_fault
from ..model.network import EndpointRecord, NetworkRecord
from ..model.service import ServiceRecord, TaskRecord
from ..stack.balancing_sandbox import LoadBalancerSandbox
from ..stack.translation.back_ends import BalancerBackendPool
from ..state.shared_parts import shared_text
from ..state.store_cache import StoreCache
from ..state.view import View


class IngressPort(NamedTuple):
    """A service port that is published on every host and forwarded to a port of the service's tasks."""

    service: str
    """The service's name."""
    protocol: str
    number: int
    serving: int
    """The target port on the tasks."""


@dataclass(slots=True, eq=False)
class ServiceBalancingState:
    """A service's state in one network: its virtual IP, published ports and back ends."""

    back_ends: BalancerBackendPool
    address: str = ""
    """The virtual IP, without prefix length; "" if the service's name resolves to its tasks (dnsrr)."""
    ports: tuple[IngressPort, ...] = ()
    """The service's published ports; only a binding in the ingress network has any."""
    addresses: dict[str, bytes] = field(default_factory=dict)
    """The tasks' addresses, by endpoint id."""


class ServiceDiscoveryUpdater:
    """Keeps DNS zones and load balancers in sync with the endpoints of tasks and plain containers."""

    def __init__(self, swarm: StoreCache, zones: DnsZoneRegistry) -> None:
        self._swarm = swarm
        self._zones = zones
        self._bindings: dict[str, dict[str, ServiceBalancingState]] = {}
        """The service bindings, by network id and service id."""
        self._services: dict[str, str] = {}
        """Service id by endpoint id."""
        self.balancing: dict[str, LoadBalancerSandbox] = {}
        """The balancers of this node, by network."""
        self.failpoint: Failpoint = no_fault
        """Can keep balancers from learning that a task is stopping."""
        self.listeners: list[Callable[[], None]] = []
        """Called when open_ports may have changed."""
        self.on_ingress_tasks_changed: Callable[[], None] = lambda: None
        """Called when the tasks behind a published port may have changed."""

    def update_endpoint(self, endpoint: EndpointRecord) -> None:
        """Update DNS and the load balancer for an endpoint, after a change to it, its task or its service."""
        if not endpoint.task:
            self._zones.add_endpoint(endpoint)
            return
        view = self._swarm.view
        task, network = view.services.tasks.get(endpoint.task), view.networks.get(endpoint.network)
        status = view.services.task_status(task) if task is not None else None
        if task is None or network is None or status is None or status.state != "running":
            self.remove_endpoint(endpoint)
            return
        is_stopping = not task.is_wanted or status.leaving
        is_stopping = is_stopping or task.service not in view.services.by_id
        binding = self._refresh_balancing_state(view, network, task)
        self._services[endpoint.id] = task.service
        address = binding.addresses[endpoint.id] = parse_ipv4(endpoint.address.partition("/")[0])
        was_open = binding.back_ends.is_listed_as_open(address)
        binding.back_ends.add_or_update(address, takes_new=not is_stopping)
        self._record_row(endpoint.network, binding, address, was_open=was_open)
        self._zones.remove_endpoint(endpoint)
        if network.ingress:
            self.on_ingress_tasks_changed()
        else:
            self._add_dns_names(endpoint, task, binding.address, is_stopping=is_stopping)

    def _add_dns_names(
        self, endpoint: EndpointRecord, task: TaskRecord, address: str, *, is_stopping: bool
    ) -> None:
        attached = [attachment for attachment in task.spec.networks if attachment.target == endpoint.network]
        names = task.service_name, *(alias for attachment in attached for alias in attachment.aliases)
        if not is_stopping:
            means_tasks = () if address else names
            self._zones.add_endpoint(
                endpoint, (*(shared_text(f"tasks.{name}") for name in names), *means_tasks)
            )
        if address:
            self._zones.add_service(endpoint, names, address)

    def remove_endpoint(self, endpoint: EndpointRecord) -> None:
        """Remove an endpoint from DNS and from the load balancer. An unknown endpoint is ignored."""
        self._zones.remove_endpoint(endpoint)
        service = self._services.pop(endpoint.id, None)
        if service is None:
            return
        bindings, balancing = self._bindings[endpoint.network], self.balancing.get(endpoint.network)
        binding = bindings[service]
        address = binding.addresses.pop(endpoint.id)
        was_open = binding.back_ends.is_listed_as_open(address)
        binding.back_ends.remove(address)
        self._record_row(endpoint.network, binding, address, was_open=was_open)
        if balancing is not None:
            balancing.balancer.remove_connections_to_task(binding.back_ends, address)
        if not binding.addresses:
            del bindings[service]
            if balancing is not None:
                self._remove_from_balancer(balancing, binding)
        if binding.ports:
            self.on_ingress_tasks_changed()

    def _record_row(
        self, network: str, binding: ServiceBalancingState, task: bytes, *, was_open: bool
    ) -> None:
        """Tell a trace if this host's balancer in a network begins or ceases to send a task new connections.

        A task that drains stays in the balancer for its old connections, but has no row in a trace.
        """
        recorder, is_open = active_recorder(), binding.back_ends.is_listed_as_open(task)
        if recorder is None or is_open == was_open:
            return
        if network in self.balancing and (binding.address or binding.ports):
            name = getattr(self._swarm.view.networks.get(network), "name", network)
            entry = binding.address or ", ".join(f"port {port.number}" for port in binding.ports)
            recorder.record_row("balancer", name, entry, str(IPv4Address(task)), is_added=is_open)

    def _refresh_balancing_state(
        self, view: View, network: NetworkRecord, task: TaskRecord
    ) -> ServiceBalancingState:
        """Update and return the load balancing state of a task's service in one network.

        The virtual IP and published ports are copied from the service's record, or cleared if the service has
        been removed.
        """
        bindings = self._bindings.setdefault(network.id, {})
        binding = bindings.get(task.service)
        if binding is None:
            binding = bindings[task.service] = ServiceBalancingState(
                BalancerBackendPool(task.service_name, self.failpoint)
            )
        address = ""
        ports: tuple[IngressPort, ...] = ()
        if (service := view.services.by_id.get(task.service)) is not None:
            if network.ingress:
                ports = tuple(_ingress_ports(service))
            else:
                address = service.virtual_addresses.get(network.id, "").partition("/")[0]
        if (address, ports) != (binding.address, binding.ports):
            balancing = self.balancing.get(network.id)
            if balancing is not None:
                self._remove_from_balancer(balancing, binding)
            binding.address, binding.ports = address, ports
            if balancing is not None:
                self._add_to_balancer(balancing, binding)
        return binding

    # -- the balancers of this node ---------------------------------------------------------------

    def start_balancing(self, network: str, balancing: LoadBalancerSandbox) -> None:
        """Make a sandbox the load balancer for all services in a network."""
        self.balancing[network] = balancing
        for binding in self._bindings.get(network, {}).values():
            self._add_to_balancer(balancing, binding)
            for address in binding.addresses.values():
                self._record_row(network, binding, address, was_open=False)

    def stop_balancing(self, network: str) -> None:
        """Unregister this node's load balancer for a network."""
        del self.balancing[network]
        for binding in self._bindings.get(network, {}).values():
            self._notify_listeners(binding)

    @property
    def open_ports(self) -> frozenset[IngressPort]:
        """The published service ports that this node's load balancers forward to tasks."""
        bindings = [
            binding for network in self.balancing for binding in self._bindings.get(network, {}).values()
        ]
        return frozenset(port for binding in bindings for port in binding.ports)

    def _add_to_balancer(self, balancing: LoadBalancerSandbox, binding: ServiceBalancingState) -> None:
        if binding.address:
            balancing.add_virtual_ip(binding.address, binding.back_ends)
        for port in binding.ports:
            balancing.balancer.published[_port_key(port)] = binding.back_ends, port.serving
        self._notify_listeners(binding)

    def _remove_from_balancer(self, balancing: LoadBalancerSandbox, binding: ServiceBalancingState) -> None:
        if binding.address:
            balancing.remove_virtual_ip(binding.address, binding.back_ends)
        published = balancing.balancer.published
        for port in binding.ports:
            served = published.get(_port_key(port))
            if served is not None and served[0] is binding.back_ends:  # else another service took it over
                del published[_port_key(port)]
        self._notify_listeners(binding)

    def _notify_listeners(self, binding: ServiceBalancingState) -> None:
        if binding.ports:
            for listener in self.listeners:
                listener()


def _port_key(port: IngressPort) -> tuple[int, int]:
    return PROTOCOLS[port.protocol], port.number


def _ingress_ports(service: ServiceRecord) -> Iterator[IngressPort]:
    for port in service.ports:
        protocol = port.protocol or "tcp"
        if port.publish_mode != "host" and protocol in PROTOCOLS:
            yield IngressPort(service.spec.name, protocol, port.published_port, port.target_port)
