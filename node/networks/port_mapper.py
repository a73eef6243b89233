"""Publishes the ports of containers on their host while the containers run.

port_requests.py works out what `-p` and `-P` ask for, and port_allocator.py picks a free host port. The port
is then opened to three kinds of client: programs on the emulated host (docker_proxy.py), programs on the real
machine (node/interfaces.py), and the LAN (drivers/firewall.py).

IPv4 and IPv6 traffic each go through the network that provides the container's default route for that IP
version. If no network has IPv6, the proxy relays IPv6 clients to the container's IPv4 address. If one port
fails, all ports of the container are closed again (moby: libnetwork/drivers/bridge/port_mapping_linux.go).
"""

import contextlib
import errno
import os
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

from ..drivers.base import Driver
from ..drivers.bridge import BINDING_OPTION, gateway_mode
from ..drivers.firewall import PROTOCOLS, ROUTED
from ..drivers.machine import HostNetworkHardware
from ..drivers.remote import RemoteDriver
from ..errors import Failed
from ..interfaces import (
    Clock,
    Closable,
    HostPort,
    NullPortPublisher,
    ProgramConnection,
    RealMachinePortPublisher,
)
from ..model.address import format_ip, join_address_and_port, parse_ip
from ..model.choices import next_choice_key, record_choice
from ..model.container import ContainerRecord, ContainerSpec
from ..model.network import (
    ANY_IPV4,
    ANY_IPV6,
    FAMILIES,
    Family,
    NetworkRecord,
    PortPublishRequest,
    PublishedPort,
    address_family_of,
)
from ..stack.errors import os_error
from ..stack.sockets import Connect, Expose, TextAddress
from ..tasks import TaskScope
from .docker_proxy import Proxy, TcpProxy, UdpProxy, UdpStreamAdapter
from .port_allocator import PortAllocator
from .port_requests import exposed_ports, has_fixed_host_port, merge_ipv4_and_ipv6_wildcards, requested_ports
from .running_sandbox import RunningSandbox, SandboxNetworkAttachment

TRIES_MAX = 100
"""Attempts to bind a dynamic port. The engine makes ten, but does not share its machine with other hosts."""
LOCALHOST = "127.0.0.1"
WILDCARDS = {4: ANY_IPV4, 6: ANY_IPV6}


Gateways = dict[Family, SandboxNetworkAttachment]
"""For each address family, the network attachment to which the host forwards published ports."""


@dataclass(frozen=True, slots=True)
class HostPortBinding:
    """Maps one IPv4 or IPv6 address of the emulated host to the container behind a published port."""

    address: str
    target: TextAddress
    is_routed: bool = False
    """The container is reached at its own address, and the binding has no host port."""


@dataclass(frozen=True, slots=True)
class PublishedPorts:
    """One container's published ports, the networks that carry them, and the callbacks that close them."""

    gateways: Gateways
    ports: list[PublishedPort] = field(default_factory=list)
    opened: contextlib.ExitStack = field(default_factory=contextlib.ExitStack)


@dataclass(eq=False, repr=False)
class PortMapper:
    """Publishes the ports of containers on the host, and remembers which host ports are taken."""

    _machine: HostNetworkHardware
    _outside: RealMachinePortPublisher
    _drivers: Mapping[str, Driver]
    _clock: Clock
    _tasks: TaskScope
    _allocator: PortAllocator = field(init=False, default_factory=PortAllocator)
    _published: dict[str, PublishedPorts] = field(init=False, default_factory=dict)
    """The published ports, by container id."""

    @property
    def allocated_host_ports(self) -> tuple[tuple[str, str, int], ...]:
        """The host ports that containers have published, as (address, protocol, port number) tuples."""
        return self._allocator.allocated_ports

    def published_ports(self, container: ContainerRecord) -> tuple[PublishedPort, ...]:
        """Return the ports that a container currently publishes, on IPv4 and IPv6."""
        published = self._published.get(container.id)
        return () if published is None else tuple(published.ports)

    async def publish_ports(self, container: ContainerRecord, running: RunningSandbox) -> None:
        """Publish a container's ports through the networks that currently provide its default routes.

        If the ports were published through different networks before, they are closed and reopened. On
        failure, Failed is raised and no port stays published.
        """
        gateways = {
            family: attachment
            for family in FAMILIES
            if (attachment := running.default_route_attachment(family) or running.default_route_attachment())
        }
        before = self._published.get(container.id)
        if before and _endpoint_ids(before.gateways) == _endpoint_ids(gateways):
            return
        await self.unpublish_ports(container.id)
        if not gateways:
            return
        first = next(iter(gateways.values()))
        through = {
            family: attachment
            for family, attachment in gateways.items()
            if _can_forward_host_ports(attachment, self._drivers[attachment.network.driver])
        }
        requests = requested_ports(container.spec, _default_host_address(first.network)) if through else ()
        published = self._published[container.id] = PublishedPorts(gateways)
        try:
            for request in merge_ipv4_and_ipv6_wildcards(requests):
                published.ports.extend(
                    self._publish_requested_port(container.id, request, through, published.opened)
                )
            ports = [port for port in published.ports if address_family_of(port.host_address) == 4]
            await self._drivers[first.network.driver].program_external_connectivity(first.endpoint, ports)
        except Failed as error:
            await self.unpublish_ports(container.id)
            raise Failed(
                f"driver failed programming external connectivity on endpoint {container.name} "
                f"({first.endpoint.id}): {error}"
            ) from None

    async def unpublish_ports(self, container: str) -> None:
        """Close all published ports of a container."""
        published = self._published.pop(container, None)
        if published is None:
            return
        first = next(iter(published.gateways.values()))
        await self._drivers[first.network.driver].revoke_external_connectivity(first.endpoint)
        published.opened.close()

    def _publish_requested_port(
        self, container: str, request: PortPublishRequest, gateways: Gateways, opened: contextlib.ExitStack
    ) -> list[PublishedPort]:
        """Publish one container port on the emulated host, and return the resulting port mappings.

        Callbacks that close the port again are added to ``opened``. Raises Failed if it cannot be published.
        """
        if request.protocol not in PROTOCOLS:
            port = f"{request.container_port}/{request.protocol}"
            raise Failed(f"port {port} cannot be published: only TCP and UDP are supported")
        bindings, firewall = _bindings_for_request(request, gateways), self._machine.firewall
        translated = [binding for binding in bindings if not binding.is_routed]
        number = self._bind_host_port(container, request, translated, opened) if translated else 0
        for binding in bindings:
            if binding.is_routed and address_family_of(binding.address) == address_family_of(
                binding.target[0]
            ):
                serving = parse_ip(binding.target[0]), binding.target[1]
                firewall.allow_direct_access(request.protocol, serving)
                opened.callback(firewall.revoke_direct_access, request.protocol, serving)
        return [
            PublishedPort(
                request.container_port, request.protocol, binding.address, 0 if binding.is_routed else number
            )
            for binding in bindings
        ]

    def _bind_host_port(
        self,
        container: str,
        request: PortPublishRequest,
        bindings: Sequence[HostPortBinding],
        opened: contextlib.ExitStack,
    ) -> int:
        """Allocate a host port for a published container port, start forwarding it, and return its number.

        The same port number is used on every host address in ``bindings``. Raises Failed.
        """
        # If both families lead to one target, they are one port on the real machine.
        has_one_target = len(bindings) > 1 and bindings[0].target == bindings[1].target
        rng, what = self._machine.rng, f"host port for {request.container_port} of container {container}"
        for attempt in range(TRIES_MAX):
            kept = partial(record_choice, rng, next_choice_key(rng, what))
            number = self._allocator.allocate_port(request, [binding.address for binding in bindings], kept)
            is_last = has_fixed_host_port(request) or attempt == TRIES_MAX - 1
            with contextlib.ExitStack() as trying:
                for binding in bindings:
                    trying.callback(self._allocator.release, binding.address, request.protocol, number)
                try:
                    for binding in bindings:
                        port = HostPort(
                            container, request.protocol, binding.address, number, with_ipv6=has_one_target
                        )
                        is_real = binding is bindings[0] or not has_one_target
                        trying.callback(
                            self.open_host_port(port, binding.target, may_be_shared=is_last, is_real=is_real)
                        )
                except OSError as error:
                    if not is_last:
                        continue
                    reason = os.strerror(error.errno or 0).lower()
                    raise Failed(
                        f"failed to bind host port for {join_address_and_port(binding.address, number)}:"
                        f"{join_address_and_port(*binding.target)}/{request.protocol}: {reason}"
                    ) from None
                opened.enter_context(trying.pop_all())
                return number
        raise AssertionError("the last try returns or raises")

    def open_host_port(
        self, port: HostPort, target: TextAddress, *, may_be_shared: bool, is_real: bool = True
    ) -> Callable[[], None]:
        """Forward a port of the emulated host to ``target``, and return a function that closes the port.

        The port is reachable from the emulated host and from the LAN. If ``is_real`` is set, it is also
        opened on the real machine.

        Raises OSError if the port is in use. With ``may_be_shared``, it is not an error if only the real
        machine's port is taken, for example by another emulated host.
        """
        firewall, proxy = self._machine.firewall, self._start_proxy(port, target)
        opened = (self._outside if is_real else NullPortPublisher()).open_real_port(
            port, proxy.connect_to_container
        )
        if opened.is_shared and not may_be_shared:
            opened.close()
            proxy.close()
            raise os_error(errno.EADDRINUSE)
        host_address, serving = (parse_ip(port.address), port.number), (parse_ip(target[0]), target[1])
        firewall.publish_port(port.protocol, host_address, serving, for_containers=bool(port.service))

        def close() -> None:
            firewall.unpublish_port(port.protocol, host_address)
            opened.close()
            proxy.close()

        return close

    def _start_proxy(self, port: HostPort, target: TextAddress) -> Proxy:
        if port.protocol == "tcp":
            return TcpProxy(
                self._machine.host,
                (port.address, port.number),
                target,
                self._tasks,
                passes_resets=bool(port.service),
            )
        return UdpProxy(self._machine.host, (port.address, port.number), target, self._tasks, self._clock)

    # -- outside the emulated hosts ---------------------------------------------------------------

    def make_real_port_opener(self, container: str) -> Expose:
        """Return a callback that opens the ports of a `--network host` container on the real machine."""
        host = self._machine.host

        def expose(protocol: str, local: TextAddress, connect: Connect | None) -> Closable:
            server = (LOCALHOST if local[0] == ANY_IPV4 else local[0]), local[1]

            async def connect_to_container_port() -> ProgramConnection:
                return (
                    await host.connect_tcp(*server) if protocol == "tcp" else UdpStreamAdapter(host, server)
                )

            port = HostPort(container, protocol, *local, is_published=False)
            return self._outside.open_real_port(port, connect or connect_to_container_port)

        return expose

    def unreachable_port_warnings(self, spec: ContainerSpec, network: NetworkRecord) -> list[str]:
        """Return a warning for each of a container's host ports that cannot be opened on the real machine.

        Dynamically allocated ports are not checked.
        """
        if network.driver == "host":
            requests = [
                PortPublishRequest(number, protocol, ANY_IPV4, number, number)
                for number, protocol in exposed_ports(spec)
            ]
        elif network.driver in ("bridge", "overlay") and not network.internal:
            requests = [
                request
                for request in requested_ports(spec, _default_host_address(network))
                if has_fixed_host_port(request)
            ]
        else:
            requests = []
        wildcard = WILDCARDS[4 if network.enable_ipv4 else 6]
        ports = [
            HostPort("", request.protocol, request.host_address or wildcard, request.first)
            for request in requests
        ]
        return [str(error) for port in ports if (error := self._outside.unavailable_error(port))]


def _endpoint_ids(gateways: Gateways) -> dict[Family, str]:
    return {family: attachment.endpoint.id for family, attachment in gateways.items()}


def _default_host_address(network: NetworkRecord) -> str:
    """Return the IP address on which a network publishes ports when `-p` does not specify an address.

    An empty result stands for all IPv4 and IPv6 addresses of the emulated host.
    """
    address = network.options.get(BINDING_OPTION, "")
    return "" if address == ANY_IPV4 else address


def _bindings_for_request(request: PortPublishRequest, gateways: Gateways) -> list[HostPortBinding]:
    """Work out which host addresses forward to which container addresses for one published port.

    There is one result for each requested IP version over which the container is reachable.
    """
    asked = request.host_address and format_ip(parse_ip(request.host_address.partition("%")[0]))
    found = []
    for family, attachment in gateways.items():
        if not asked or address_family_of(asked) == family:
            network, own = attachment.network, attachment.endpoint
            is_routed = network.driver == "bridge" and gateway_mode(network.options, family) == ROUTED
            address = asked if asked and not is_routed else WILDCARDS[family]
            found.append(
                HostPortBinding(
                    address,
                    (own.ip_for_family(family) or own.ip_for_family(4), request.container_port),
                    is_routed,
                )
            )
    return found


def _can_forward_host_ports(attachment: SandboxNetworkAttachment, driver: Driver) -> bool:
    """Return whether published host ports can reach a container through this network connection.

    They cannot if the network bypasses the host, as macvlan does.
    """
    network, gateway = attachment.network, attachment.endpoint.gateway
    if isinstance(driver, RemoteDriver):
        return network.scope == "local" and gateway in (subnet.gateway for subnet in network.subnets)
    return network.driver == "bridge"
