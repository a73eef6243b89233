"""Records for packet capture: the user's filter, and the captured frames."""

from collections.abc import Iterator
from enum import StrEnum

import msgspec


class CaptureFilter(msgspec.Struct, frozen=True, kw_only=True):
    """Selects the frames to capture. An empty string matches everything."""

    container: str = ""
    """Selects what this container sends and receives, anywhere on the node."""
    network: str = ""
    expression: str = ""
    """A tcpdump expression, such as "icmp or port 80"."""
    drops_only: bool = False
    frame_bytes_max: int = 0
    """The snapshot length: how many bytes of each frame are kept; 0 keeps all."""
    passive: bool = False
    """Whether the capture leaves forwarding unchanged.

    A passive capture misses the fast path, and skips frames under load.
    """
    sealed: bool = False
    """In the tunnel of an encrypted network, return the ESP packets. The filter sees the clear frames."""
    with_keys: bool = False
    """With ``sealed``: also return the keys of those packets."""
    with_decisions: bool = False
    """Also return the node's decisions about all flows, from which a packet's path is built."""
    batch_s: float = 0.0
    """With ``passive``: collect frames for up to this time, unless the buffer fills."""


class DecisionKind(StrEnum):
    """Says what has decided about a flow."""

    DNAT = "dnat"
    MASQUERADE = "masquerade"
    BALANCER = "balancer"
    PROXY = "proxy"
    NEXT_HOP = "next_hop"
    """Nothing was rewritten: a packet waits for the MAC address of its next hop."""


class FlowDecision(msgspec.Struct, frozen=True, kw_only=True):
    """Records that a node sends the packets of one flow on as another. Flows are as ``Flow.packed``."""

    kind: str
    """A DecisionKind. A later release may have more."""
    before: bytes
    """Empty if the data comes from a program on the real machine."""
    after: bytes
    is_reply: bool = False
    is_local: bool = False
    """The host itself has sent the packet, so no interface has seen it unchanged."""
    service: str = ""
    tasks: int = 0
    """The number of the service's tasks among which a balancer chose."""
    next_hop: bytes = b""
    is_new: bool = False
    """A rule or a balancer's choice has made the connection's row for this packet. Else that row decided."""


class CaptureInterface(msgspec.Struct, frozen=True, kw_only=True):
    """Names a place in a node where frames can be captured: "web eth0", "host docker0", "tunnel app"."""

    name: str
    description: str


class Outer(msgspec.Struct, frozen=True, kw_only=True):
    """The outer headers of an encapsulated frame between two nodes."""

    source: str
    destination: str
    vni: int
    udp_port: int = 0
    """The destination port of the datagram; 0: unknown."""
    is_sealed: bool = False
    """The datagram travels in ESP."""


class EspKey(msgspec.Struct, frozen=True, kw_only=True):
    """The SPI and key that decrypt the ESP packets from one underlay address to another."""

    source: str
    destination: str
    spi: bytes
    key: bytes

    def __repr__(self) -> str:
        return f"EspKey({self.source} > {self.destination}, SPI {self.spi.hex()})"


class CapturePoint(msgspec.Struct, frozen=True, kw_only=True):
    """The metadata that captured frames share: interface, stage, direction, outer headers, drop reason."""

    interface: str
    stage: str
    """What happens to the frame here (node/datapath/hop.py)."""
    is_outgoing: bool = False
    """At a port: the frame comes from the sandbox. In a tunnel: it goes to the other node."""
    outer: Outer | None = None
    vlan: int = 0
    """The VLAN tag of the frame on the hosts' LAN. The frame itself is shown without the tag."""
    verdict: str = ""
    """The reason for the drop; "" if the frame was not dropped."""
    is_esp: bool = False
    """The captured bytes are the ESP packet, not the frame in it."""
    segment: str = ""
    """The layer-2 network."""
    port_mac: str = ""
    """At a delivery: the MAC address for which the bridge has a fixed row to this port."""
    is_ipvlan: bool = False
    """At a delivery: the destination's IP address selects this port."""


class CapturedFrames(msgspec.Struct, frozen=True, kw_only=True):
    """A batch of frames from a packet capture, in chronological order.

    Times, capture points and contents are kept in separate lists, because creating an object for each frame
    would take longer than forwarding the frame.
    """

    interfaces: tuple[CaptureInterface, ...] = ()
    """The interfaces that no earlier batch has listed."""
    points: tuple[CapturePoint, ...] = ()
    where: list[int] = []
    """For each entry, the index of its point."""
    at: list[float] = []
    """For each entry, the time in seconds of the node's monotonic clock."""
    again: list[bool] = []
    """For each entry, whether it is the previous frame at another point; then the columns below omit it."""
    lengths: list[int] = []
    """The length of each frame in bytes before truncation; empty if no frame was truncated."""
    frames: list[bytes] = []
    """The frames, each truncated to the filter's ``frame_bytes_max``."""
    wall_offset_s: float = 0.0
    """Add this to the monotonic clock to get seconds since 1970 UTC."""
    told_until: float = 0.0
    """A watermark, in seconds of the node's monotonic clock: all earlier frames were sent or skipped."""
    left_out: dict[str, int] = {}
    """For each interface, how many frames a slow reader has missed since the capture began."""
    keys: tuple[EspKey, ...] = ()
    """The keys of this batch's ESP packets, if the filter asks for them."""
    decisions: tuple[FlowDecision, ...] = ()
    """The decisions since the last batch, if the filter asks for them. None comes later than its frames."""
    overflowed: tuple[str, ...] = ()
    """The segments for which ``left_out`` has grown since the last batch. "" stands for any segment."""

    def iter_frames(self) -> Iterator[tuple[float, CapturePoint, int, bytes]]:
        """Yield (time, capture point, original length in bytes, frame) for each entry of this batch.

        A frame that was captured at several points is yielded once for each point.
        """
        frames = zip(self.lengths or map(len, self.frames), self.frames, strict=True)
        length, frame = 0, b""
        for at, number, again in zip(self.at, self.where, self.again, strict=True):
            if not again:
                length, frame = next(frames)
            yield at, self.points[number], length, frame
