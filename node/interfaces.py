"""The interfaces through which a node does all its I/O.

They cover the clock, datagrams and RPCs between nodes, ports on the real machine, the internet, Docker
plugins, telemetry, and the stores of new swarms. Two more are defined elsewhere: the key-value store
(kvstore/store.py) and image content (images/content.py).

Each has two complete, independent implementations: node/edge/ (sockets, clocks, gRPC) and
shoal/engines/simulator/ (virtual time, an in-memory network). Faults are wrappers around these interfaces
(node/chaos/).
"""

from collections.abc import AsyncGenerator, Awaitable, Callable, Sequence
from dataclasses import dataclass
from enum import StrEnum
from typing import Protocol, runtime_checkable

from shoal.kvstore.store import Store
from shoal.system.machine.installation import manual_page

from .errors import Unavailable


class Channel(StrEnum):
    """The kind of traffic between nodes: overlay VXLAN or LAN frames. Each kind has its own UDP port."""

    DATA = "data"
    """VXLAN of overlay networks (RFC 7348, UDP 4789 unless the swarm chooses another port)."""
    CABLE = "cable"
    """Ethernet frames of the LAN between the hosts, in the same format on another port."""


class Timer(Protocol):
    """A scheduled call."""

    def cancel(self) -> None:
        """Cancel the call; does nothing if it has already run."""


class Clock(Protocol):
    """The node's source of time, in seconds. No code in a node reads the time in any other way."""

    def now(self) -> float:
        """Return monotonic seconds, for durations and deadlines."""

    def wall(self) -> float:
        """Return the wall-clock time in seconds since the epoch, for timestamps."""

    async def sleep(self, seconds: float) -> None:
        """Sleep for ``seconds``."""

    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        """Call ``callback`` when now() reaches ``when``."""


class Underlay(Protocol):
    """Carries datagrams between nodes, like UDP: they may be lost or reordered, and senders may be forged."""

    def send(self, channel: Channel, destination: str, flow_hash: int, datagram: bytes) -> bool:
        """Send a datagram; return False if it was refused at once (no buffer, no route).

        ``destination`` is the peer's underlay address, dotted quad; the port follows from the
        channel. ``flow_hash`` chooses the source port (RFC 7348 section 5).
        """

    def register_receiver(self, receive: Callable[[Channel, str, bytes], None]) -> None:
        """Call ``receive`` for every datagram from now on, with the sender's address but not its port."""

    def change_udp_port(self, channel: Channel, udp_port: int) -> None:
        """Change the UDP port on which a channel sends and receives. On OSError, nothing has changed."""


@runtime_checkable
class ScheduledDeliveryUnderlay(Protocol):
    """A transport between nodes that must know when a datagram's delay has ended.

    A link between sites begins its own delay at that time, and a socket measures the lateness from it.
    """

    def send_at(
        self, channel: Channel, destination: str, flow_hash: int, datagram: bytes, due: float
    ) -> bool:
        """Send a datagram to another node, whose delay has ended at the time ``due``.

        Return False if the datagram was refused at once.
        """


class LinkQueueTimes(Protocol):
    """Holds, for each link between sites, the time at which its queue is empty. All nodes share it.

    The index is the link's place in ``Topology.links``, and a link that has never been used has 0.
    """

    def __getitem__(self, link: int, /) -> float:
        """Return the time in seconds of Clock.now()."""

    def __setitem__(self, link: int, empty_at: float, /) -> None:
        """Set the time."""


class ControlRpcTransport(Protocol):
    """The RPC transport between nodes: calls other nodes, and serves their calls."""

    async def measure_round_trip(self, address: str, *, sender: str, timeout_s: float) -> float:
        """Health-check the node at ``address`` (host:port); return the round-trip time in seconds.

        Raises NodeUnreachable.
        """

    async def announce_revision(self, address: str, *, sender: str, revision: int, timeout_s: float) -> int:
        """Tell the node at ``address`` the store revision of this node's latest write.

        Return the latest revision that the other node has seen. Raises NodeUnreachable if it does not answer.
        """

    async def check_suspects(self, address: str, *, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        """Ask the node at ``address`` to call the named nodes; return those that it does not reach.

        The caller must limit the wait. Raises NodeUnreachable, and at once NodeCutOff.
        """

    def read_log(
        self, address: str, *, sender: str, wanted: bytes, timeout_s: float
    ) -> AsyncGenerator[bytes]:
        """Stream the log of a task's container from the node at ``address``, in chunks.

        ``wanted`` is the encoded log request; node/services/task_logs.py defines its format and that of the
        chunks. ``timeout_s`` limits only the wait for the first response. Raises NodeUnreachable, also if the
        node is lost mid-stream.
        """

    def serve_control_calls(self, answers: ControlRpcHandler) -> None:
        """Start serving the calls of other nodes with this handler."""


class ControlRpcHandler(Protocol):
    """The interface that handles RPCs from other nodes: probes, revision announcements and log requests."""

    def on_probe(self, sender: str) -> None:
        """Handle a health probe from the node ``sender``."""

    def on_revision_announced(self, sender: str, revision: int) -> int:
        """Handle another node's announcement that it has committed a store revision.

        Return the latest store revision that this node has seen.
        """

    async def on_suspects(self, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        """Call the named nodes on behalf of ``sender``, and return those that do not answer."""

    def on_log_request(self, sender: str, wanted: bytes) -> AsyncGenerator[bytes]:
        """Stream the log of a swarm task's container to another node that has requested it.

        ``wanted`` is the encoded request. Raises NodeUnreachable.
        """


class Telemetry(Protocol):
    """Receives the events of a node. A call is cheap and never fails."""

    def emit(self, event: str, **fields: object) -> None:
        """Report a named telemetry event, with the keyword arguments as its fields."""


class Closable(Protocol):
    """A resource with a close() method, such as a listening port."""

    def close(self) -> None:
        """Close the resource, so that it accepts no new connections."""


class ProgramConnection(Protocol):
    """A connection to a program on an emulated host.

    For TCP it is a byte stream. For UDP, each read or write transfers one datagram.
    """

    async def read(self) -> bytes:
        """Wait for data and return it; empty at EOF. Raises OSError."""

    async def write(self, data: bytes) -> None:
        """Send data. Raises OSError."""

    def finish(self) -> None:
        """Close the sending side."""

    def close(self) -> None:
        """Close the connection."""


class AbortableConnection(ProgramConnection, Protocol):
    """A network connection that can be read, written and closed, and also aborted with an error."""

    def abort(self) -> None:
        """Close the connection with an error that the peer sees, such as a TCP reset."""


class InternetConnector(Protocol):
    """The interface through which a node connects to the real internet and the real machine.

    Each method takes a ``protocol`` ("tcp", "udp", or "icmp" for pings), and may raise OSError.
    """

    async def connect(self, protocol: str, address: str, port: int) -> AbortableConnection:
        """Connect to a remote address. An address of the real machine itself raises EACCES."""

    async def connect_to_localhost(self, protocol: str, port: int) -> AbortableConnection:
        """Connect to a port on the real machine's loopback address."""

    async def connect_to_name_server(self, protocol: str) -> AbortableConnection:
        """Connect to the DNS server that the real machine uses."""


@dataclass(frozen=True, slots=True)
class HostPort:
    """A listening port on an emulated host: either a published port, or a port that a program has bound."""

    container: str
    """The id of the container that the port leads to."""
    protocol: str
    """ "tcp" or "udp"."""
    address: str
    """The host's own address, or 0.0.0.0 for all of them."""
    number: int
    is_published: bool = True
    """Whether `-p` has published a container's port here."""
    service: str = ""
    """For a port of the routing mesh: the name of its service; ``container`` is then empty."""
    with_ipv6: bool = True
    """Whether a port of 0.0.0.0 is open at ::1 of the real machine, too."""


class RealMachinePortHandle(Closable, Protocol):
    """A handle for an emulated host's port that is open to the programs of the real machine."""

    @property
    def is_shared(self) -> bool:
        """Whether another listener already uses this port on one of the real machine's addresses.

        The port cannot be opened on that address until the other listener releases it.
        """


class RealMachinePortPublisher(Protocol):
    """Opens ports of emulated hosts to programs of the real machine."""

    def open_real_port(
        self, port: HostPort, connect: Callable[[], Awaitable[ProgramConnection]]
    ) -> RealMachinePortHandle:
        """Forward a port of the real machine to a port of an emulated host.

        Real addresses on which the port is already in use are skipped. For each real client, ``connect`` is
        called to open a connection to the emulated port.
        """

    def unavailable_error(self, port: HostPort) -> Unavailable | None:
        """Return an error that says why this port cannot be opened on the real machine right now.

        Return None if it can be opened on every address that it needs.
        """

    def list_open_ports(self) -> tuple[HostPort, ...]:
        """List the ports that are open on the real machine, with one entry per listening address.

        Among the entries for one port, the preferred address (localhost) comes first.
        """


class NullPortPublisher:
    """A null implementation of port forwarding: no port of an emulated host is opened on the real machine."""

    is_shared = False

    def open_real_port(
        self, port: HostPort, connect: Callable[[], Awaitable[ProgramConnection]]
    ) -> RealMachinePortHandle:
        return self

    def close(self) -> None:
        """Do nothing: no port was opened."""

    def unavailable_error(self, port: HostPort) -> Unavailable | None:
        return None

    def list_open_ports(self) -> tuple[HostPort, ...]:
        return ()


ANSWER_BYTES_MAX = 1 << 20
"""The size limit of a plugin's response."""


@dataclass(frozen=True, slots=True)
class PluginResponse:
    """A plugin's response: the HTTP status and the body."""

    status: int
    body: bytes


class PluginUnavailable(Exception):
    """The plugin did not respond; the message gives the reason."""


class Plugins(Protocol):
    """Finds and calls plugins for networks and IPAM (moby: pkg/plugins)."""

    def find_plugin_address(self, name: str) -> str:
        """The address of a plugin, "unix:///..." or "tcp://..."; "" if there is none of that name."""

    async def post(self, address: str, method: str, body: bytes, timeout_s: float) -> PluginResponse:
        """Send one HTTP POST to a Docker plugin, without retries. Raises PluginUnavailable.

        A response body that is too large is truncated to the maximum allowed size plus one byte, so that the
        caller can still tell that it was too large.
        """


class NullPluginTransport:
    """A null implementation of Docker plugin discovery, which never finds a plugin."""

    def find_plugin_address(self, name: str) -> str:
        return ""

    async def post(self, address: str, method: str, body: bytes, timeout_s: float) -> PluginResponse:
        raise PluginUnavailable("there are no plugins here")


class SwarmStoreProvider(Protocol):
    """Starts, opens and removes the key-value stores of swarms. Store addresses are opaque strings."""

    async def start(self) -> tuple[str, ...]:
        """Start an empty store that outlives this node; return its addresses. Raises Unavailable."""

    def create_store_client(self, addresses: tuple[str, ...]) -> Store:
        """Return a client for a store. If the store is unreachable, its operations raise, not this call."""

    async def remove_stores(self, addresses: tuple[str, ...]) -> None:
        """Stop a store that is no longer needed, and delete its data."""

    def create_certificate_authority(self, name: str) -> str:
        """Create a certificate authority for a swarm; return its certificate (PEM)."""

    def configured_ca_certificate(self) -> str:
        """Return the CA certificate that this node is configured with, or "" if there is none."""


class NullSwarmStoreProvider:
    """A null implementation for nodes that cannot start or open a swarm's store: both raise Unavailable."""

    async def start(self) -> tuple[str, ...]:
        raise Unavailable(
            "nothing here can start a store for a new swarm: use hosts of `shoal up --no-swarm`, "
            f"or start this host with --store ({manual_page('reference/cluster/machines.md')})"
        )

    def create_store_client(self, addresses: tuple[str, ...]) -> Store:
        raise Unavailable(f"no store can be opened here, so not {', '.join(addresses)} either")

    async def remove_stores(self, addresses: tuple[str, ...]) -> None:
        """Do nothing: there are no stores."""

    def create_certificate_authority(self, name: str) -> str:
        return ""

    def configured_ca_certificate(self) -> str:
        return ""


class NodeUnreachable(Exception):
    """The other node did not answer in time."""


class NodeCutOff(NodeUnreachable):
    """A fault stops all traffic with the other node, so that node is not merely slow."""


class ConnectionRefused(NodeUnreachable):
    """Nothing listens at the other node's address, so the node does not run."""
