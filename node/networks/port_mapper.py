"""Publishes the ports of containers on their host while the containers run.

    requests     what `-p` and `-P` ask for                                 port_requests.py
    allocator    a free host port, or "port is already allocated"           port_allocator.py
    proxy        serves programs of the host, or "address already in use"   docker_proxy.py
    outside      serves real programs, outside the simulation               node/interfaces.py
    firewall     translates packets from the LAN                            drivers/firewall.py

If one port fails, all ports of the container are closed again (moby:
libnetwork/drivers/bridge/port_mapping_linux.go).
"""

from __future__ import annotations

import errno
import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

import msgspec

from ..drivers.base import Driver
from ..drivers.bridge import BINDING_OPTION, MODE_OPTION
from ..drivers.firewall import PROTOCOLS, ROUTED
from ..drivers.machine import Machine
from ..drivers.remote import RemoteDriver
from ..errors import Failed
from ..interfaces import Clock, Closable, Conversation, HostPort, Outside
from ..model.address import parse_ipv4
from ..model.container import ContainerRecord, ContainerSpec
from ..model.network import ANY_IPV4, ANY_IPV6, NetworkRecord, PortRequest, PublishedPort
from ..stack.errors import os_error
from ..stack.sockets import Connect, Expose, TextAddress
from ..tasks import TaskScope
from .docker_proxy import Datagrams, Proxy, RealWorldProxy, TcpProxy, UdpProxy
from .port_allocator import PortAllocator
from .port_requests import exposed_ports, is_exact, requested_ports
from .running_sandbox import Attachment, RunningSandbox

TRIES_MAX = 100
"""Attempts to bind a dynamic port. The engine makes ten, but does not share its machine with other hosts."""
LOCALHOST = "127.0.0.1"


@dataclass(frozen=True, slots=True)
class PortMapping:
    """A published port, and the function that closes it."""

    port: PublishedPort
    """The host port is 0 if the container is reached at its own address."""
    ipv6_port: int
    """The host port on all IPv6 addresses, if the port is published on all addresses."""
    close: Callable[[], None]


@dataclass(frozen=True, slots=True)
class PublishedPorts:
    """The port mappings of one container, and the network attachment that they are forwarded through."""

    attachment: Attachment
    mappings: list[PortMapping] = field(default_factory=list)


@dataclass(eq=False, repr=False)
class PortMapper:
    """Publishes the ports of containers on the host, and remembers which host ports are taken."""

    _machine: Machine
    _outside: Outside
    _drivers: Mapping[str, Driver]
    _clock: Clock
    _tasks: TaskScope
    _allocator: PortAllocator = field(init=False, default_factory=PortAllocator)
    _published: dict[str, PublishedPorts] = field(init=False, default_factory=dict)
    """By container."""

    @property
    def taken(self) -> tuple[tuple[str, str, int], ...]:
        """Address, protocol and port of all host ports that are taken."""
        return self._allocator.taken

    def ports(self, container: ContainerRecord) -> tuple[PublishedPort, ...]:
        """Return the ports that a container currently publishes, on IPv4 and IPv6."""
        published = self._published.get(container.id)
        ports = []
        for mapping in published.mappings if published is not None else ():
            port = mapping.port
            ports.append(port)
            if port.host_address == ANY_IPV4:
                ports.append(PublishedPort(port.container_port, port.protocol, ANY_IPV6, mapping.ipv6_port))
        return tuple(ports)

    async def publish(self, container: ContainerRecord, running: RunningSandbox) -> None:
        """Publish a container's ports through the network that has its default route now.

        Ports that are published through another network move. Raises Failed, with nothing published.
        """
        gateway = running.gateway()
        before = self._published.get(container.id)
        if gateway and before and before.attachment.endpoint.id == gateway.endpoint.id:
            return
        await self.unpublish(container.id)
        if gateway is None:
            return
        driver = self._drivers[gateway.network.driver]
        requests: tuple[PortRequest, ...] = ()
        if _leads_through_host(gateway, driver):
            requests = requested_ports(container.spec, _default_address(gateway.network))
        published = self._published[container.id] = PublishedPorts(gateway)
        try:
            for request in requests:
                published.mappings.append(self._map(request, gateway))
            ports = [mapping.port for mapping in published.mappings]
            await driver.program_external_connectivity(gateway.endpoint, ports)
        except Failed as error:
            await self.unpublish(container.id)
            raise Failed(
                f"driver failed programming external connectivity on endpoint {container.name} "
                f"({gateway.endpoint.id}): {error}"
            ) from None

    async def unpublish(self, container: str) -> None:
        """Close all published ports of a container."""
        published = self._published.pop(container, None)
        if published is None:
            return
        driver = self._drivers[published.attachment.network.driver]
        await driver.revoke_external_connectivity(published.attachment.endpoint)
        for mapping in published.mappings:
            mapping.close()

    def _map(self, request: PortRequest, attachment: Attachment) -> PortMapping:
        """Choose a host port and open it. Raises Failed."""
        if request.protocol not in PROTOCOLS:
            port = f"{request.container_port}/{request.protocol}"
            raise Failed(f"port {port} cannot be published: only TCP and UDP are simulated here")
        target = attachment.endpoint.address.partition("/")[0], request.container_port
        if attachment.network.options.get(MODE_OPTION) == ROUTED:
            return self._route(request, target)
        for attempt in range(TRIES_MAX):
            number = self._allocator.take(request)
            host_port = HostPort(
                attachment.endpoint.container, request.protocol, request.host_address, number
            )
            is_last = is_exact(request) or attempt == TRIES_MAX - 1
            try:
                close = self.open(host_port, target, may_be_shared=is_last)
            except OSError as error:
                self._allocator.release(request.host_address, request.protocol, number)
                if is_last:
                    reason = os.strerror(error.errno or 0).lower()
                    raise Failed(
                        f"failed to bind host port for {request.host_address}:{number}:"
                        f"{target[0]}:{target[1]}/{request.protocol}: {reason}"
                    ) from None
            else:
                return self._mapping(host_port, target[1], close)
        raise AssertionError("the last try returns or raises")

    def _mapping(self, port: HostPort, container_port: int, close: Callable[[], None]) -> PortMapping:
        """Wrap an open host port in a PortMapping whose ``close`` also releases the allocation."""
        taken = port.address, port.protocol, port.number

        def close_and_release() -> None:
            close()
            self._allocator.release(*taken)

        published = PublishedPort(container_port, port.protocol, port.address, port.number)
        return PortMapping(published, port.number, close_and_release)

    def _route(self, request: PortRequest, target: TextAddress) -> PortMapping:
        """Publish a port in routed mode: allow traffic to the container's own address, without NAT.

        IPv4 uses no host port. The engine treats IPv6 separately: a request for all addresses takes one
        there.
        """
        firewall, address = self._machine.firewall, (parse_ipv4(target[0]), target[1])
        with_ipv6 = request.host_address == ANY_IPV4
        ipv6_port = 0
        if with_ipv6:
            ipv6_port = self._allocator.take(msgspec.structs.replace(request, host_address=ANY_IPV6))
        firewall.let_through(request.protocol, address)

        def close() -> None:
            firewall.stop_letting_through(request.protocol, address)
            if with_ipv6:
                self._allocator.release(ANY_IPV6, request.protocol, ipv6_port)

        return PortMapping(
            PublishedPort(target[1], request.protocol, request.host_address, 0), ipv6_port, close
        )

    def open(self, port: HostPort, target: TextAddress, *, may_be_shared: bool) -> Callable[[], None]:
        """Open a host port to the host's programs, to the LAN and to the real machine.

        With ``may_be_shared``, accept a port that another simulated host already has on the real machine.
        Return a function that closes the port. Raises OSError.
        """
        host, firewall, tasks = self._machine.host, self._machine.firewall, self._tasks
        listen = port.address, port.number
        proxy: Proxy
        is_ipv6 = ":" in port.address
        if is_ipv6:
            proxy = RealWorldProxy(host, port.protocol, target)
        elif port.protocol == "tcp":
            proxy = TcpProxy(host, listen, target, tasks)
        else:
            proxy = UdpProxy(host, listen, target, tasks, self._clock)
        opened = self._outside.open(port, proxy.connect)
        if opened.is_shared and not may_be_shared:
            opened.close()
            proxy.close()
            raise os_error(errno.EADDRINUSE)
        if not is_ipv6:
            host_address = parse_ipv4(port.address), port.number
            serving, is_of_service = (parse_ipv4(target[0]), target[1]), bool(port.service)
            firewall.publish(port.protocol, host_address, serving, for_containers=is_of_service)

        def close() -> None:
            if not is_ipv6:
                firewall.unpublish(port.protocol, host_address)
            opened.close()
            proxy.close()

        return close

    # -- outside the simulation -------------------------------------------------------------------

    def exposer(self, container: str) -> Expose:
        """Return a function that exposes the ports of a container in network mode "host" to real programs."""
        host = self._machine.host

        def expose(protocol: str, local: TextAddress, connect: Connect | None) -> Closable:
            server = (LOCALHOST if local[0] == ANY_IPV4 else local[0]), local[1]

            async def connect_inside() -> Conversation:
                return await host.connect_tcp(*server) if protocol == "tcp" else Datagrams(host, server)

            port = HostPort(container, protocol, *local, is_published=False)
            return self._outside.open(port, connect or connect_inside)

        return expose

    def warnings(self, spec: ContainerSpec, network: NetworkRecord) -> list[str]:
        """Return a warning for each fixed host port in the spec that real programs could not reach."""
        if network.driver == "host":
            requests = [
                PortRequest(number, protocol, ANY_IPV4, number, number)
                for number, protocol in exposed_ports(spec)
            ]
        elif network.driver in ("bridge", "overlay") and not network.internal:
            requests = [one for one in requested_ports(spec, _default_address(network)) if is_exact(one)]
        else:
            requests = []
        ports = [HostPort("", request.protocol, request.host_address, request.first) for request in requests]
        return [text for port in ports if (text := self._outside.unavailable_reason(port))]


def _default_address(network: NetworkRecord) -> str:
    """Return the host address for published ports that specify none."""
    return network.options.get(BINDING_OPTION, "") or ANY_IPV4


def _leads_through_host(attachment: Attachment, driver: Driver) -> bool:
    """Return whether host ports can be forwarded to this attachment. A macvlan, say, bypasses the host."""
    network, gateway = attachment.network, attachment.endpoint.gateway
    if isinstance(driver, RemoteDriver):
        return network.scope == "local" and gateway in (subnet.gateway for subnet in network.subnets)
    return network.driver == "bridge"
