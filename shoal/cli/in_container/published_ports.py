"""Opens the ports that the hosts publish at the console's localhost.

A port is open only while a host publishes it, so clusters inside the console can have all others. As in a
cluster of `shoal up`, the host that has published it first gets the connections.
"""

import errno
import sys
from collections.abc import Set
from functools import partial

from shoal.node.edge.sockets.host_ports import ANY, LOCALHOST, ForwardedMachinePort, MachinePortPublisher
from shoal.node.edge.sockets.internet import open_connection
from shoal.node.edge.sockets.stream import SocketStream
from shoal.node.interfaces import HostPort

Port = tuple[str, int]
"""A protocol and a number."""


class LocalhostPorts:
    """Forwards ports of localhost to the same ports of hosts."""

    def __init__(self) -> None:
        self._publisher = MachinePortPublisher(
            LOCALHOST, "", lambda _, reason: print(reason, file=sys.stderr)
        )
        self._open: dict[Port, ForwardedMachinePort] = {}
        self._hosts: dict[Port, list[str]] = {}

    def update(self, address: str, ports: Set[Port]) -> None:
        """Take note that the host at this address publishes exactly these ports."""
        for port in ports:
            if port not in self._open:
                # The host ends the connections when it should. One late status must not.
                wanted = HostPort("", port[0], ANY, port[1], is_published=False)
                self._open[port] = self._publisher.open_real_port(wanted, partial(self._connect, port))
            if address not in self._hosts.setdefault(port, []):
                self._hosts[port].append(address)
        for port in self._hosts.keys() - ports:
            self._hosts[port] = [other for other in self._hosts[port] if other != address]
            if not self._hosts[port]:
                del self._hosts[port]
                self._open.pop(port).close()

    async def _connect(self, port: Port) -> SocketStream:
        protocol, number = port
        if port not in self._hosts:
            raise OSError(errno.ECONNREFUSED, f"no host publishes port {number} any more")
        return await open_connection(protocol, self._hosts[port][0], number)
