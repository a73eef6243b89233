"""Implements Swarm's routing mesh, which makes a service's published ports reachable on every host.

The ports are open as long as the service has a task anywhere in the swarm. A client may connect to any host,
and that host's ingress load balancer forwards the connection to a task.

`docker run -p` cannot publish such a port ("address already in use"). If a container published the port
first, the service is not reachable through that host until the container exits.
"""

import asyncio
import os
from collections.abc import Callable

from ..interfaces import Clock, HostPort, Telemetry
from ..model.network import ANY_IPV4
from .balancers import BalancerSandboxManager
from .port_mapper import PortMapper
from .service_directory import IngressPort, ServiceDiscoveryUpdater

RETRY_S = 5.0
"""Delay between attempts to open a port that a container holds."""


class RoutingMesh:
    """Keeps the services' published ports open on this host, forwarded to the ingress load balancer."""

    def __init__(
        self, services: ServiceDiscoveryUpdater, balancers: BalancerSandboxManager, ports: PortMapper
    ) -> None:
        self._services = services
        self._balancers = balancers
        self._ports = ports
        self._open: dict[tuple[str, IngressPort], Callable[[], None]] = {}
        """The functions that close the ports, by the balancer's address and port."""
        self._wakeup = asyncio.Event()
        services.listeners.append(self._wakeup.set)

    @property
    def open_ports(self) -> tuple[IngressPort, ...]:
        """The published ports of services that are currently open on this host."""
        return tuple(port for _, port in self._open)

    async def sync_ports_forever(self, clock: Clock, telemetry: Telemetry) -> None:
        """Keep the published ports of all swarm services open on this emulated host, until cancelled."""
        missing: dict[IngressPort, str] = {}
        try:
            while True:
                self._wakeup.clear()
                known, missing = missing, self._sync_ports()
                for port, reason in missing.items():
                    if port not in known:
                        service, number = port.service, port.number
                        telemetry.emit("service.port_not_open", service=service, port=number, reason=reason)
                again = clock.call_at(clock.now() + RETRY_S, self._wakeup.set) if missing else None
                await self._wakeup.wait()
                if again is not None:
                    again.cancel()
        finally:
            for close in self._open.values():
                close()
            self._open.clear()

    def _sync_ports(self) -> dict[IngressPort, str]:
        """Open the ports that swarm services currently publish, and close those that are no longer needed.

        Return an error message for each port that could not be opened.
        """
        address = self._balancers.ingress_gwbridge_address
        wanted = {(address, port) for port in self._services.open_ports} if address else set()
        for key in [key for key in self._open if key not in wanted]:
            self._open.pop(key)()
        missing = {}
        for key in sorted(wanted - self._open.keys()):
            _, port = key
            host_port = HostPort("", port.protocol, ANY_IPV4, port.number, service=port.service)
            try:
                self._open[key] = self._ports.open_host_port(
                    host_port, (address, port.number), may_be_shared=True
                )
            except OSError as error:
                missing[port] = os.strerror(error.errno or 0).lower()
        return missing
