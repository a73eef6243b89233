"""Marks the SYN of a connection that counts as one from outside, although a container's process opened it."""

from ...wire import ethernet, ipv4
from ...wire.checksum import checksum

CODEPOINT = 0b110111
"""A DSCP from the pool for local use (RFC 2474, section 6). It travels to the callee's node in the packet."""
_AT = ethernet.HEADER_BYTES
_IPV4_CHECKSUM = slice(_AT + 10, _AT + 12)


def has_outside_mark(frame: bytes) -> bool:
    """Return whether the IP packet in a frame has the mark."""
    return int.from_bytes(frame[_AT : _AT + 2], "big") >> _shift_of_dscp(frame) & 0x3F == CODEPOINT


def with_outside_mark(frame: bytes) -> bytes:
    """Return a frame whose IP packet has the mark."""
    marked, shift = bytearray(frame), _shift_of_dscp(frame)
    first_word = int.from_bytes(frame[_AT : _AT + 2], "big") & ~(0x3F << shift) | CODEPOINT << shift
    marked[_AT : _AT + 2] = first_word.to_bytes(2, "big")
    if frame[12:14] == ethernet.IPV4:
        marked[_IPV4_CHECKSUM] = bytes(2)
        header_bytes = max(ipv4.HEADER_BYTES, 4 * (frame[_AT] & 0x0F))
        marked[_IPV4_CHECKSUM] = checksum(bytes(marked[_AT : _AT + header_bytes])).to_bytes(2, "big")
    return bytes(marked)


def _shift_of_dscp(frame: bytes) -> int:
    return 2 if frame[12:14] == ethernet.IPV4 else 6
