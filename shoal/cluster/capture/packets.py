"""Converts the frames that a node has captured into packets for the capture file.

A node reports a dropped frame twice: when it sees the frame, and when it drops it. The two reports become one
packet, with the drop reason as a comment.

The outer headers of tunneled frames are reconstructed: the MAC addresses from the underlay addresses, and the
source port from a hash of the inner flow (RFC 7348). An ESP packet gets an IPv4 header with protocol 50.
"""

import struct
from dataclasses import dataclass, replace
from operator import attrgetter

from shoal.node.datapath.drops import EXPLANATIONS, DropReason
from shoal.node.datapath.vtep import SOURCE_PORT_MIN, SOURCE_PORTS, flow_hash
from shoal.node.model.address import mac_from_ipv4, parse_ipv4
from shoal.node.model.capture import CapturedFrames, CapturePoint, Outer
from shoal.node.model.times import NANOSECONDS
from shoal.node.wire import esp, ethernet, ipv4, udp, vlan, vxlan

ANSWERED = "answered by this host, because it knows the MAC address"
MEANINGS = {drop.value: text for drop, text in EXPLANATIONS.items()}


@dataclass(frozen=True, slots=True)
class Packet:
    """A packet in the capture file. ``data`` may be truncated; ``length`` is the full length in bytes."""

    at_ns: int
    """Unix time in nanoseconds."""
    interface: str
    """The name of the capture interface, such as "node-1 web eth0"."""
    data: bytes
    length: int
    is_outgoing: bool | None = None
    comments: tuple[str, ...] = ()


class FrameToPacketConverter:
    """Converts one node's captured frames into packets, keeping their order."""

    def __init__(self, node: str) -> None:
        self._node = node
        self._wall_offset_ns: int | None = None
        """Wall clock minus monotonic clock. Taken once, so that setting the clock cannot reorder packets."""

    def convert_frames(self, caught: CapturedFrames) -> list[Packet]:
        """Convert a batch of captured frames to packets, merging duplicate reports of the same frame."""
        if self._wall_offset_ns is None:
            self._wall_offset_ns = round(caught.wall_offset_s * NANOSECONDS)
        packets: list[Packet] = []
        seen: dict[tuple[str, bytes], tuple[int, CapturePoint]] = {}
        """The frames with the current timestamp, and their indexes in ``packets``."""
        moment = 0.0
        for at, point, length, frame in caught.iter_frames():
            if at != moment:
                moment = at
                seen.clear()
            before = seen.get((point.interface, frame))
            if before is not None and is_same_frame_reported_again(before[1], point):
                packets[before[0]] = _add_capture_point_comments(packets[before[0]], point)
                continue
            seen[point.interface, frame] = len(packets), point
            packets.append(self._build_packet(at, point, frame, length))
        return packets

    def monotonic_to_unix_ns(self, at: float) -> int:
        """Convert the node's monotonic time to Unix time in nanoseconds.

        ``convert_frames`` must have been called before, because the clock offset comes with the frames.
        """
        assert self._wall_offset_ns is not None
        return round(at * NANOSECONDS) + self._wall_offset_ns

    def _build_packet(self, at: float, point: CapturePoint, frame: bytes, length: int) -> Packet:
        whole = length
        if point.vlan:
            frame, whole = vlan.insert(frame, vlan.tag(point.vlan)), whole + vlan.TAG_BYTES
        if point.outer is not None and point.is_esp:
            headers = _ip_headers(point.outer, esp.PROTOCOL, b"", whole)
            frame, whole = headers + frame, whole + len(headers)
        elif point.outer is not None:
            is_vxlan = point.verdict != DropReason.MALFORMED_VXLAN
            headers = build_tunnel_headers(point.outer, frame, whole, is_vxlan=is_vxlan)
            frame, whole = headers + frame, whole + len(headers)
        interface = f"{self._node} {point.interface}"
        return Packet(
            self.monotonic_to_unix_ns(at),
            interface,
            frame,
            whole,
            point.is_outgoing,
            _capture_point_comments(point),
        )


def is_same_frame_reported_again(before: CapturePoint, point: CapturePoint) -> bool:
    """Return whether two byte-identical captured frames are really one frame that was reported twice.

    For example, a node reports a frame when it arrives, and again when it is dropped. ``before`` and
    ``point`` say where in the node the first and the second report were made.
    """
    is_dropped_or_delivered = bool(point.verdict) or before.stage == "answer"
    is_copied_by_the_switch = point.stage == "encapsulate" and point.outer is None
    return is_dropped_or_delivered or is_copied_by_the_switch


def _add_capture_point_comments(packet: Packet, point: CapturePoint) -> Packet:
    """Return a copy of the packet, annotated with what happened to it at ``point``, such as a drop."""
    return replace(packet, comments=tuple(dict.fromkeys((*packet.comments, *_capture_point_comments(point)))))


def _capture_point_comments(point: CapturePoint) -> tuple[str, ...]:
    if point.verdict:
        return (f"dropped: {point.verdict}: {MEANINGS.get(point.verdict, 'unknown reason')}",)
    return (ANSWERED,) if point.stage == "answer" else ()


def build_tunnel_headers(outer: Outer, frame: bytes, length: int, *, is_vxlan: bool = True) -> bytes:
    """Build the Ethernet, IPv4, UDP and VXLAN headers for a frame; ``length`` is its full length in bytes.

    If the datagram was not VXLAN, there is no VXLAN header.
    """
    tunnel = vxlan.header(outer.vni) if is_vxlan else b""
    udp_bytes = udp.HEADER_BYTES + len(tunnel) + length
    source_port = SOURCE_PORT_MIN + flow_hash(frame) % SOURCE_PORTS
    # RFC 7348 section 5: over IPv4, the UDP checksum should be zero.
    datagram = struct.pack("!HHHH", source_port, outer.udp_port, udp_bytes, 0) + tunnel
    return _ip_headers(outer, ipv4.PROTOCOL_UDP, datagram, length)


def _ip_headers(outer: Outer, protocol: int, upper: bytes, length: int) -> bytes:
    """Build the outer Ethernet and IPv4 headers of a tunneled packet, followed by the bytes ``upper``.

    ``upper`` holds the higher-layer headers, and ``length`` is the size of the payload that follows them.
    """
    source, destination = parse_ipv4(outer.source), parse_ipv4(outer.destination)
    packet = ipv4.Packet(source, destination, protocol, upper + bytes(length))
    headers = packet.emit()[: ipv4.HEADER_BYTES + len(upper)]
    return ethernet.emit(mac_from_ipv4(destination), mac_from_ipv4(source), ethernet.TYPE_IPV4, headers)


class PacketSorter:
    """Merges the packets of several nodes with a stable sort by timestamp.

    Packets are held back for two calls of ``pop_ready``, which gives every node time to deliver packets with
    earlier timestamps.
    """

    def __init__(self) -> None:
        self._held: list[Packet] = []
        self._newest = (0, 0)
        """Times of the newest packets of the last two rounds."""

    def __len__(self) -> int:
        return len(self._held)

    def buffer_packets(self, packets: list[Packet]) -> None:
        """Buffer packets, in any order."""
        self._held += packets

    def pop_ready(self) -> list[Packet]:
        """Remove and return the packets that are ready to be written, sorted by timestamp.

        The newest packets are held back for two calls, in case another node has yet to deliver older packets.
        For this to work, the interval between calls must be longer than the interval at which nodes deliver
        packets.
        """
        last, before = self._newest
        self._held.sort(key=attrgetter("at_ns"))
        self._newest = (self._held[-1].at_ns if self._held else last), last
        ready = [packet for packet in self._held if packet.at_ns <= before]
        del self._held[: len(ready)]
        return ready

    def pop_remaining(self) -> list[Packet]:
        """Pop all remaining packets, sorted, at the end of the capture."""
        rest, self._held = sorted(self._held, key=attrgetter("at_ns")), []
        return rest
