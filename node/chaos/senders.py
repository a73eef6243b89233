"""Keeps track of which container sent a frame, while the frame travels between ports and nodes.

After NAT by a balancer or a published port, a packet's addresses no longer identify its containers. So while
a fault between containers is active, nodes append a trailer that names the sender to each VXLAN datagram.
Header bytes that RFC 7348 reserves announce the trailer: the last byte is MARK, and bytes 2 and 3 hold the
trailer's length.

The trailer is added after the sender's underlay faults, and removed before the receiver's. So those faults,
the switchboard and captures never see it.
"""

import msgspec

from shoal.system.decoding import prepared

from ..wire.super_frame import SuperFrame
from .faults import Direction, IpProtocol, TrafficAttributes
from .kinds import Plane

MARK = b"\x53"
DATAGRAM_BYTES_MAX = 65_507
"""The largest payload of UDP over IPv4. A datagram that would exceed it gets no trailer."""
_HEADER_BYTES = 8

REFUSAL = TrafficAttributes(Plane.CONTAINERS, Direction.OUTGOING)
"""The sender of the errors with which a partition rejects packets. It has no names."""

_Names = tuple[str, ...]
_Trailer = tuple[str, _Names, str, _Names, str, int, IpProtocol | None, tuple[int, ...]]
_decode = msgspec.msgpack.Decoder(prepared(_Trailer)).decode


class FrameSenderTracker:
    """Remembers which container sent the frame being forwarded, so that faults can match on the sender."""

    def __init__(self) -> None:
        self.are_followed = False
        """Whether a fault between containers is in force, or calls are followed."""
        self.current: TrafficAttributes | None = None
        """The attributes that faults matched on at the sending port; None if no container sent it."""

    def encode_sender_trailer(self) -> bytes:
        """Encode which container sent the current frame, as bytes to append to its VXLAN datagram.

        The result is empty if no container sent the frame, or if no fault needs to know the sender.
        """
        sent = self.current
        if sent is None or not self.are_followed:
            return b""
        return msgspec.msgpack.encode(
            (sent.node, sent.names, sent.peer, sent.to, sent.network, sent.vni, sent.protocol, sent.ports)
        )

    def set_sender_from_trailer(self, trailer: bytes) -> None:
        """Set the current sending container from the bytes that a peer appended to a VXLAN datagram.

        The sender becomes None if ``trailer`` is empty or invalid.
        """
        self.current = None
        if not trailer or not self.are_followed:
            return
        try:
            node, names, peer, to, network, vni, protocol, ports = _decode(trailer)
        except msgspec.DecodeError, UnicodeDecodeError:
            return
        way = Plane.CONTAINERS, Direction.OUTGOING
        self.current = TrafficAttributes(*way, peer, 0, network, vni, None, node, names, to, protocol, ports)


def append_sender_trailer(datagram: bytes, trailer: bytes) -> bytes:
    """Append ``trailer``, which names the sending container, to a VXLAN datagram; flag it in the header."""
    longest = datagram.longest_segment_length if type(datagram) is SuperFrame else len(datagram)
    if not trailer or longest + len(trailer) > DATAGRAM_BYTES_MAX:
        return datagram
    length = len(trailer).to_bytes(2, "big")
    marked = b"".join((datagram[:2], length, datagram[4:7], MARK, datagram[_HEADER_BYTES:], trailer))
    if type(datagram) is SuperFrame:
        return datagram.with_data(marked, datagram.layout.trailer + len(trailer))
    return marked


def split_sender_trailer(datagram: bytes) -> tuple[bytes, bytes]:
    """Split a datagram into the original VXLAN datagram and the trailer that names its sending container.

    The caller must have checked that the VXLAN header announces a trailer.
    """
    end = len(datagram) - int.from_bytes(datagram[2:4], "big")
    if end < _HEADER_BYTES:
        return datagram, b""
    plain, trailer = (
        datagram[:2] + b"\0\0" + datagram[4:7] + b"\0" + datagram[_HEADER_BYTES:end],
        datagram[end:],
    )
    if type(datagram) is SuperFrame and len(trailer) <= datagram.layout.trailer:
        return datagram.with_data(plain, datagram.layout.trailer - len(trailer)), trailer
    return plain, trailer
