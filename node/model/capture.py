"""Describes captures: which frames a user wants, and the frames that were captured."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec


class CaptureFilter(msgspec.Struct, frozen=True, kw_only=True):
    """Selects the frames to capture. An empty text selects all."""

    container: str = ""
    """Selects what this container sends and receives, anywhere on the node."""
    network: str = ""
    expression: str = ""
    """A tcpdump expression, such as "icmp or port 80"."""
    drops_only: bool = False
    frame_bytes_max: int = 0
    """How many bytes of each frame are kept; 0: all."""


class CaptureInterface(msgspec.Struct, frozen=True, kw_only=True):
    """Names a place in a node where frames can be captured: "web eth0", "host docker0", "tunnel app"."""

    name: str
    description: str


class Outer(msgspec.Struct, frozen=True, kw_only=True):
    """Holds the outer headers of a frame between two nodes."""

    source: str
    destination: str
    vni: int
    udp_port: int = 0
    """The destination port of the datagram; 0: unknown."""


class CapturePoint(msgspec.Struct, frozen=True, kw_only=True):
    """Describes what frames of one kind have in common at one place."""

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


class CapturedFrames(msgspec.Struct, frozen=True, kw_only=True):
    """Holds captured frames in the order in which they moved. It stores columns, because one record for
    each frame would cost more than to forward the frame.
    """

    interfaces: tuple[CaptureInterface, ...] = ()
    """The interfaces that no earlier answer contained."""
    points: tuple[CapturePoint, ...] = ()
    where: list[int] = []
    """For each entry, the index of its point."""
    at: list[float] = []
    """For each entry, the time in seconds of the node's monotonic clock."""
    again: list[bool] = []
    """For each entry, whether it is the frame before at its next point. Later columns have it only once."""
    lengths: list[int] = []
    """Length of each frame in bytes before it was cut; empty if all frames are whole."""
    frames: list[bytes] = []
    """The frames, each cut to ``frame_bytes_max`` of the filter."""
    wall_offset_s: float = 0.0
    """Add this to the monotonic clock to get seconds since 1970 UTC."""
    told_until: float = 0.0
    """Seconds of the node's monotonic clock. All earlier frames have been sent to the reader, or left out."""
    left_out: dict[str, int] = {}
    """For each interface, how many frames were left out since the capture began, because the reader was
    too slow."""

    def rows(self) -> Iterator[tuple[float, CapturePoint, int, bytes]]:
        """Yield each frame at each of its points: time, point, original length in bytes, frame."""
        frames = zip(self.lengths or map(len, self.frames), self.frames, strict=True)
        length, frame = 0, b""
        for at, number, again in zip(self.at, self.where, self.again, strict=True):
            if not again:
                length, frame = next(frames)
            yield at, self.points[number], length, frame
