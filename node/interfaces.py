"""The interfaces ("seams") between a node and the world.

                     +--------------------------------------+
      Clock   <------|                                      |------>  Store      (kvstore/store.py)
      Underlay <-----|                node                  |------>  Control    (other nodes)
      Outside <------|                                      |------>  Telemetry  (whoever watches)
      Plugins <------|                                      |------>  SwarmStores (new swarms)
      Internet <-----|                                      |------>  Content    (images/content.py)
                     +--------------------------------------+

Each has two complete implementations that do not know each other: node/edge/ (sockets, clocks, gRPC) and
shoal/simulator/ (virtual time, a network in memory). Faults are wrappers around these seams (node/chaos/).
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Awaitable, Callable
from dataclasses import dataclass
from enum import StrEnum
from typing import Protocol

from shoal.kvstore.store import Store

from .errors import Unavailable


class Channel(StrEnum):
    """One of the two UDP ports of a node."""

    DATA = "data"
    """VXLAN of overlay networks (RFC 7348, UDP 4789)."""
    CABLE = "cable"
    """Ethernet frames of the LAN between the hosts, in the same format on another port."""


class Timer(Protocol):
    """A scheduled call."""

    def cancel(self) -> None:
        """Cancel the call; harmless if it was made already."""


class Clock(Protocol):
    """Tells the time in seconds. Nothing in a node reads a clock in another way."""

    def now(self) -> float:
        """Monotonic seconds, for durations and deadlines."""

    def wall(self) -> float:
        """Seconds since 1970 UTC, for people."""

    async def sleep(self, seconds: float) -> None:
        """Wait so many seconds."""

    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        """Call ``callback`` when now() reaches ``when``."""


class Underlay(Protocol):
    """Carries datagrams between nodes, like UDP: they may be lost or reordered, and senders may be forged."""

    def send(self, channel: Channel, destination: str, flow_hash: int, datagram: bytes) -> bool:
        """Send a datagram; return False if it was refused at once (no buffer, no route).

        ``destination`` is the peer's underlay address, dotted quad; the port follows from the
        channel. ``flow_hash`` chooses the source port (RFC 7348 section 5).
        """

    def listen(self, receive: Callable[[Channel, str, bytes], None]) -> None:
        """Call ``receive`` for every datagram from now on, with the sender's address but not its port."""


class Control(Protocol):
    """Calls other nodes, and answers their calls."""

    async def probe(self, address: str, *, sender: str, timeout_s: float) -> float:
        """Ask the node at ``address`` (host:port) for an answer; return the round-trip time in seconds.

        Raises Unreachable.
        """

    async def announce(self, address: str, *, sender: str, revision: int, timeout_s: float) -> int:
        """Tell a node the newest revision that this node has committed; return the revision of its view.

        Raises Unreachable.
        """

    def read_log(
        self, address: str, *, sender: str, wanted: bytes, timeout_s: float
    ) -> AsyncGenerator[bytes, None]:
        """Read the log of a task's container on the node at ``address``, piece by piece.

        ``wanted`` and the pieces: see node/services/task_logs.py. ``timeout_s`` is the time until the node
        answers; the log may last longer. Raises Unreachable, also when the node is lost meanwhile.
        """

    def serve(self, answers: ControlHandler) -> None:
        """Answer the calls of other nodes from now on."""


class ControlHandler(Protocol):
    """Answers the calls of other nodes."""

    def probed(self, sender: str) -> None:
        """Another node asks whether this node answers."""

    def announced(self, sender: str, revision: int) -> int:
        """Another node has committed ``revision``; return the revision of the own view."""

    def log_asked(self, sender: str, wanted: bytes) -> AsyncGenerator[bytes, None]:
        """Another node reads the log of a task's container: see Control. Raises Unreachable."""


class Telemetry(Protocol):
    """Receives the events of a node. A call is cheap and never fails."""

    def emit(self, event: str, **fields: object) -> None:
        """Report one event, as ``event key=value``."""


class Closable(Protocol):
    """Something that is open until it is closed."""

    def close(self) -> None:
        """Close it, so that nobody new can connect."""


class Conversation(Protocol):
    """Exchanges bytes with a program inside the simulation: as a stream, or one datagram at a time."""

    async def read(self) -> bytes:
        """Wait for data and return it; empty at the end. Raises OSError."""

    async def write(self, data: bytes) -> None:
        """Send data. Raises OSError."""

    def finish(self) -> None:
        """Close the sending side."""

    def close(self) -> None:
        """Close it."""


class Stream(Conversation, Protocol):
    """A conversation that can be broken off."""

    def abort(self) -> None:
        """Close it, and let the other side know that this is an error."""


class Internet(Protocol):
    """Connects to the real world. ``protocol`` is "tcp", "udp", or "icmp" for pings. All raise OSError."""

    async def connect(self, protocol: str, address: str, port: int) -> Stream:
        """Connect to another machine. The error for an address of this one is EACCES."""

    async def connect_to_machine(self, protocol: str, port: int) -> Stream:
        """Connect to a port at localhost."""

    async def connect_to_name_server(self, protocol: str) -> Stream:
        """Connect to the name server that this machine uses."""


@dataclass(frozen=True, slots=True)
class HostPort:
    """A port of a host on which a program or a proxy listens."""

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
    """The name of the service that all hosts publish here; then there is no container."""


class RealPort(Closable, Protocol):
    """A port of a host that real programs can reach."""

    @property
    def is_shared(self) -> bool:
        """Whether it waits for an address of the real machine where another program has the port."""


class Outside(Protocol):
    """Opens ports of simulated hosts to programs of the real machine."""

    def open(self, port: HostPort, connect: Callable[[], Awaitable[Conversation]]) -> RealPort:
        """Open a port wherever it is free on the real machine; ``connect`` is called for each client."""

    def unavailable_reason(self, port: HostPort) -> str:
        """What would not work if the port were opened now, as a sentence; "" if everything would."""

    def listing(self) -> tuple[HostPort, ...]:
        """All open ports with their real addresses, the best address of each port first."""


class NoOutside:
    """Opens nothing: ports exist only inside the simulation."""

    is_shared = False

    def open(self, port: HostPort, connect: Callable[[], Awaitable[Conversation]]) -> RealPort:
        """See Outside."""
        return self

    def close(self) -> None:
        """See Closable."""

    def unavailable_reason(self, port: HostPort) -> str:
        """See Outside."""
        return ""

    def listing(self) -> tuple[HostPort, ...]:
        """See Outside."""
        return ()


ANSWER_BYTES_MAX = 1 << 20
"""The longest answer of a plugin."""


@dataclass(frozen=True, slots=True)
class PluginResponse:
    """A plugin's answer: the HTTP status and the body."""

    status: int
    body: bytes


class PluginUnavailable(Exception):
    """The plugin did not answer; the text says why."""


class Plugins(Protocol):
    """Finds and calls plugins for networks and IPAM (moby: pkg/plugins)."""

    def find(self, name: str) -> str:
        """The address of a plugin, "unix:///..." or "tcp://..."; "" if there is none of that name."""

    async def post(self, address: str, method: str, body: bytes, timeout_s: float) -> PluginResponse:
        """Make one call, once; of the answer at most ANSWER_BYTES_MAX + 1 bytes. Raises PluginUnavailable."""


class NoPlugins:
    """Finds no plugins."""

    def find(self, name: str) -> str:
        """See Plugins."""
        return ""

    async def post(self, address: str, method: str, body: bytes, timeout_s: float) -> PluginResponse:
        """See Plugins."""
        raise PluginUnavailable("there are no plugins here")


class SwarmStores(Protocol):
    """Starts the store of a new swarm, and opens that of any swarm. Addresses are opaque."""

    async def start(self) -> tuple[str, ...]:
        """Start an empty store that outlives this node; return its addresses. Raises Unavailable."""

    def open(self, addresses: tuple[str, ...]) -> Store:
        """Connect to a store. If it is away, its operations say so."""

    async def remove(self, addresses: tuple[str, ...]) -> None:
        """End a store that nobody needs any more, with all its data."""

    def authority(self, name: str) -> str:
        """Make an authority for a swarm; return its certificate (PEM)."""

    def given_authority(self) -> str:
        """Return the certificate of the authority that the node's settings name; "" if they name none."""


class NoSwarmStores:
    """Starts no stores."""

    async def start(self) -> tuple[str, ...]:
        """See SwarmStores."""
        raise Unavailable(
            "nothing here can start a store for a new swarm: use hosts of `shoal up --no-swarm`, "
            "or start this node with --store (docs/machines.md)"
        )

    def open(self, addresses: tuple[str, ...]) -> Store:
        """See SwarmStores."""
        raise Unavailable(f"no store can be opened here, so not {', '.join(addresses)} either")

    async def remove(self, addresses: tuple[str, ...]) -> None:
        """See SwarmStores."""

    def authority(self, name: str) -> str:
        """See SwarmStores."""
        return ""

    def given_authority(self) -> str:
        """See SwarmStores."""
        return ""


class Unreachable(Exception):
    """The other node did not answer in time."""
