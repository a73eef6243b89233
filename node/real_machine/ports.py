"""The ports of a host that are open on the real machine, and the port on the LAN that each leads to."""

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from ..drivers.firewall import PROTOCOLS, Firewall
from ..interfaces import HostPort, ProgramConnection
from ..model.address import parse_ip
from ..stack.translation.flow import End

SPARE_NUMBERS = range(65_535, 0, -1)
"""For a port whose own number is taken. Few servers use the highest numbers, so later ports keep theirs."""

Connect = Callable[[], Awaitable[ProgramConnection]]


@dataclass(eq=False, slots=True)
class MachinePort:
    """A port that is open on the real machine."""

    port: HostPort
    protocol: int
    number: int
    """The port of the host's LAN address to which the real machine's stack connects."""
    connect: Connect
    """Connects to the server from the host itself."""
    is_used: bool = False
    """Whether the real machine has connected to it."""
    is_open: bool = True

    @property
    def hides_resets(self) -> bool:
        """Whether a server's reset reaches the client as a normal close, as it does through docker-proxy."""
        return self.port.is_published and not self.port.service


class MachinePortTable:
    """Holds the open ports by protocol and by their number on the LAN."""

    def __init__(self, firewall: Firewall) -> None:
        self._firewall = firewall
        self.by_number: dict[tuple[int, int], MachinePort] = {}

    def add(self, port: HostPort, connect: Connect) -> MachinePort:
        """Add a port. It keeps its number, unless that leads to another server at another address."""
        protocol = PROTOCOLS[port.protocol]
        number = port.number
        if (protocol, number) in self.by_number:
            number = next(spare for spare in SPARE_NUMBERS if (protocol, spare) not in self.by_number)
        added = self.by_number[protocol, number] = MachinePort(port, protocol, number, connect)
        return added

    def remove(self, opened: MachinePort) -> None:
        """Remove a port, if it is still open."""
        if opened.is_open:
            opened.is_open = False
            del self.by_number[opened.protocol, opened.number]

    def nat_target(self, opened: MachinePort) -> End | None:
        """Return the container or balancer behind a port; None if it is a program of the host, or IPv6."""
        if not opened.port.is_published:
            return None
        published_at = parse_ip(opened.port.address), opened.port.number
        serving = self._firewall.find_server(opened.protocol, published_at)
        return serving if serving is not None and len(serving[0]) == 4 else None
