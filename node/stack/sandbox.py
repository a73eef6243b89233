"""The sandbox of a container: a network namespace, files such as /etc/hosts, and open sockets.

Several sandboxes can share one namespace, as with `--network container:NAME` or `--network host`. Each still
has its own sockets, and may have its own files.

The terms are those of Docker's Container Network Model (moby: libnetwork/docs/design.md).
"""

import copy
import random
from collections.abc import Callable, Mapping

from .. import errors
from ..datapath.counters import Counters
from ..interfaces import AbortableConnection, Clock
from ..model.address import format_ip, parse_ip, parse_mac
from ..wire.ipv4 import Packet
from . import streams
from .client_sockets import ClientSockets, EmulatedClientSockets
from .inspect import NetworkNamespaceSnapshot, inspect
from .interface import Interface, Transmit
from .kernel_peer import RealNamespaceLink
from .name_sockets import DnsServerSockets, SimulatedDnsServerSockets
from .namespace import EmulatedNetworkNamespace
from .neighbors import ONCE, GratuitousArpSchedule
from .sockets import (
    UNBOUND,
    Expose,
    PingSocket,
    Socket,
    TextAddress,
    UdpSocket,
    to_real_bind_address,
)
from .stack import IpStack
from .streams import TcpListener, TcpStream

BACKLOG = 128
"""The default listen backlog, as in Python and many programs."""


class Sandbox:
    """The emulated network namespace, sockets and /etc files of one container, or of the host.

    A new sandbox has only the loopback interface.
    """

    def __init__(self, name: str, clock: Clock, rng: random.Random, counters: Counters) -> None:
        self.name = name
        self.hostname = name
        self.files: dict[str, str] = {}
        """Text by path, such as /etc/hosts. A sandbox that shares a network can get its own dict."""
        self.expose: Expose | None = None
        """Hook that makes bound ports reachable from the real machine. share_namespace() copies it."""
        self.bridges: dict[str, dict[str, str]] = {}
        """A host's bridges by name, each with the MAC addresses of its veths by name. Only for display."""
        self.has_carrier_at_veth: Callable[[str], bool] = lambda name: True
        """Whether one of the veths in ``bridges`` has a carrier."""
        self.tunnel_port = 0
        """The UDP port that a host holds for VXLAN; 0 outside a swarm."""
        self.link_listeners: list[Callable[[], None]] = []
        """Called after a host's interfaces or ``bridges`` have changed."""
        self.sysctls: dict[str, str] | None = None
        """Values by path that the next ``apply_pending_changes`` writes.

        None if the network is not the kernel's.
        """
        self._namespace = EmulatedNetworkNamespace(clock, rng, counters)
        self._sockets: dict[Socket, None] = {}
        self._is_closed = False

    @property
    def stack(self) -> IpStack:
        """The sandbox's IP stack.

        Prefer the sandbox's own methods: a direct call to the stack does not reschedule the timer for its
        timeouts.
        """
        return self._namespace.stack

    @property
    def is_held(self) -> bool:
        """Whether this sandbox's network namespace is still in use, by this sandbox or by another."""
        return self._namespace.is_held

    @property
    def is_shared(self) -> bool:
        """Whether another sandbox shares this sandbox's network namespace."""
        return self._namespace.is_shared

    @property
    def clock(self) -> Clock:
        """The clock that drives the timers of the sandbox's IP stack."""
        return self._namespace.clock

    def share_namespace(self, name: str) -> Sandbox:
        """Create a sandbox for another container or process that shares this network namespace.

        The new sandbox has its own sockets, and starts with the same hostname and /etc files. The namespace
        lives until all its sandboxes are closed.
        """
        other = copy.copy(self)
        other.name = name
        other._sockets = {}
        other._is_closed = False
        self._namespace.add_reference()
        return other

    def add_interface(self, name: str, mac: str, mtu: int, transmit: Transmit, address: str) -> Interface:
        """Add an interface; ``address`` is in CIDR notation, or empty for none.

        Raises ValueError, OSError EEXIST.
        """
        interface = self.stack.add_interface(name, parse_mac(mac), mtu, transmit)
        if address:
            interface.add_address(address)
        return interface

    def remove_interface(self, name: str) -> None:
        """Remove an interface with its addresses, routes and neighbours. Raises OSError ENODEV."""
        self.stack.remove_interface(name)

    def set_carrier(self, name: str, *, has_carrier: bool) -> None:
        """Give an interface its carrier, or take it away. Its addresses and routes stay."""
        self.stack.interfaces[name].has_carrier = has_carrier
        if not has_carrier:
            self.stack.forget_neighbors(name)  # Linux: arp_evict_nocarrier

    def announce_addresses(self, name: str, how: GratuitousArpSchedule = ONCE) -> None:
        """Send gratuitous ARPs (RFC 5227) and neighbour advertisements for the addresses of an interface.

        Docker 28 does so when a container joins a network, because neighbours may still have cached the MAC
        address of an IP address's previous owner. The interface must already be connected to its network.
        """
        interface, now = self.stack.interfaces[name], self._namespace.clock.now()
        for own in interface.addresses:
            self.stack.resolution.neighbors.schedule_gratuitous_arps(name, own.address, how, now)
        self.stack.run_due_timers(now)
        self._namespace.arm_timer()

    def frame_receiver_for(self, name: str) -> Callable[[bytes, float], None]:
        """Return the callback ``(frame, now)`` that feeds incoming frames to an interface."""
        namespace = self._namespace
        receive, arm_timer = namespace.stack.receive_frame, namespace.arm_timer

        def receive_frame(frame: bytes, now: float) -> None:
            receive(name, frame, now)
            arm_timer()

        return receive_frame

    def set_default_route(self, gateway: str, interface: str, version: int = 4) -> None:
        """Replace the IPv4 or IPv6 default route with a route via ``gateway``. Raises OSError ENETUNREACH.

        If ``gateway`` is empty, only remove the default route for the IP version ``version``.
        """
        size = len(parse_ip(gateway)) if gateway else {4: 4, 6: 16}[version]
        for route in self.stack.routes.list_routes():
            if route.prefix == 0 and len(route.destination) == size:
                self.stack.routes.delete(route)
        if gateway:
            self.stack.routes.add("default", gateway, interface)

    def next_hop_address(self, destination: bytes) -> tuple[Interface, bytes] | None:
        """Return the interface and the neighbour to which packets for an address go; None without a route."""
        route = self.stack.routes.find_route(destination)
        return (
            None if route is None else (self.stack.interfaces[route.interface], route.gateway or destination)
        )

    def find_next_hop(self, destination: bytes) -> tuple[Interface, bytes] | None:
        """Return the interface and the MAC address to which packets for an address go; None if unresolved.

        The lookup counts as a use of the ARP entry, so a stale entry is verified again.
        """
        if (next_hop := self.next_hop_address(destination)) is None:
            return None
        interface, neighbor = next_hop
        mac = self.stack.resolution.neighbors.find_mac_address(interface.name, neighbor, self.clock.now())
        self._namespace.arm_timer()
        return None if mac is None else (interface, mac)

    def udp_socket(self) -> UdpSocket:
        """Open a UDP socket. Raises OSError EMFILE."""
        return UdpSocket(self._namespace, self._sockets, self.expose)

    def open_ping_socket(self) -> PingSocket:
        """Open a socket for pings. Raises OSError EMFILE, ENFILE."""
        return PingSocket(self._namespace, self._sockets)

    def name_sockets(self) -> DnsServerSockets:
        """The sockets of the container's name server."""
        return SimulatedDnsServerSockets(self._namespace, self._sockets)

    def client_sockets(self, read_file: Callable[[str], str]) -> ClientSockets:
        """The sockets of a client in the container. ``read_file`` reads a stub's files in /etc."""
        return EmulatedClientSockets(self._namespace, self._sockets, read_file)

    async def connect_tcp(
        self, address: str, tcp_port: int, source: str = "", source_port: int = 0
    ) -> TcpStream:
        """Open a TCP connection. Raises OSError ECONNREFUSED, ENETUNREACH, ... if it is not established."""
        return await streams.connect(self._namespace, self._sockets, (address, tcp_port), source, source_port)

    async def open_tunnel(self, host: str, port: int) -> AbortableConnection:
        """Connect to a name or an address as a real program would; to this sandbox if ``host`` is empty.

        Raises OSError, or NotImplemented in the sandbox of a stub program.
        """
        raise errors.NotImplemented(
            "a ready client needs a container with real programs, and this has a stub"
        )

    def start_tcp_connect(self, remote: TextAddress, source: TextAddress = UNBOUND) -> TcpStream:
        """Start a non-blocking TCP connect. Raises OSError ENETUNREACH, EADDRNOTAVAIL."""
        return streams.start_connect(self._namespace, self._sockets, remote, source)

    def bind_tcp(self, address: str, tcp_port: int) -> TextAddress:
        """Reserve a TCP port (0 picks a free one) until ``unbind_tcp``. Raises OSError EADDRINUSE."""
        host, number = self.stack.tcp.reserve_port((parse_ip(address), tcp_port))
        return format_ip(host), number

    def unbind_tcp(self, local: TextAddress) -> None:
        """Release a port that ``bind_tcp`` reserved."""
        self.stack.tcp.table.release_bound_port((parse_ip(local[0]), local[1]))

    def listen_tcp(self, address: str, tcp_port: int, backlog: int = BACKLOG) -> TcpListener:
        """Listen for TCP connections. Raises OSError EADDRINUSE, EADDRNOTAVAIL, EMFILE."""
        listener = TcpListener(self._namespace, self._sockets, (address, tcp_port), backlog)
        if self.expose is not None:
            listener.exposed = self.expose("tcp", to_real_bind_address(listener.local), None)
        return listener

    async def apply_pending_changes(self, etc_files: Mapping[str, str]) -> None:
        """Wait until pending network changes and ``etc_files`` are visible inside the container.

        This does nothing for an emulated container, which sees changes at once. The sandbox of a real
        container must configure the kernel, and can raise Failed.
        """

    def describe_network_namespace(self) -> NetworkNamespaceSnapshot:
        """Describe the interfaces, routes and neighbours."""
        return inspect(self.stack, self._namespace.clock.now())

    def close(self) -> None:
        """Close the sandbox and its sockets. Other sandboxes in the same network namespace are unaffected."""
        for socket in list(self._sockets):
            socket.close()
        if not self._is_closed:
            self._is_closed = True
            self._namespace.drop_reference()


def attach_real_namespace(sandbox: Sandbox, deliver: Callable[[Packet, float], None]) -> RealNamespaceLink:
    """Let a real network namespace share an emulated sandbox's IP addresses.

    Incoming packets that match no emulated socket are passed to ``deliver``, until the returned link is
    closed.
    """
    return RealNamespaceLink(sandbox._namespace, deliver)


def accept_syn_without_listener(sandbox: Sandbox, request: Packet) -> TcpStream:
    """Accept the TCP SYN ``request`` without a listening socket, as a transparent proxy does.

    The returned stream has not completed its handshake yet. Raises OSError.
    """
    connection = sandbox.stack.tcp.accept_without_listener(request, sandbox.clock.now())
    sandbox._namespace.arm_timer()
    return TcpStream(sandbox._namespace, sandbox._sockets, connection)
