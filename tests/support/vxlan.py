"""Builds and parses whole VXLAN datagrams. The switchboard does both inline, for speed."""

from shoal.node.wire.malformed import MalformedPacket
from shoal.node.wire.vxlan import HEADER_BYTES, header

FLAG_VNI = 0x08
"""The I flag: the identifier is valid."""


def emit(vni: int, frame: bytes) -> bytes:
    """Encapsulate a frame: return the payload of the UDP datagram."""
    return header(vni) + frame


def parse(datagram: bytes) -> tuple[int, bytes]:
    """Return the VNI and the inner frame. Raises MalformedPacket if the header or its I flag is missing."""
    if len(datagram) < HEADER_BYTES:
        raise MalformedPacket(f"a VXLAN datagram of {len(datagram)} bytes is too short for its header")
    if not datagram[0] & FLAG_VNI:
        raise MalformedPacket("a VXLAN datagram without a valid network identifier")
    return int.from_bytes(datagram[4:7], "big"), datagram[HEADER_BYTES:]
