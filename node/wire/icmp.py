"""Parses and serializes ICMP (RFC 792) and ICMPv6 (RFC 4443) echo messages and errors.

A message has a type, a code, a checksum, four bytes for identifier and sequence number or for an MTU, and
then the echo payload or the start of the offending packet.

Both versions parse into the same classes, which use IPv4's types and codes. The functions take the addresses
of the enclosing IP packet, because ICMPv6's checksum covers them. Without addresses, IPv4 is assumed.
"""

from dataclasses import dataclass

from . import ipv6
from .checksum import checksum
from .malformed import MalformedPacket

HEADER_BYTES = 8

ECHO_REPLY = 0
UNREACHABLE = 3
ECHO_REQUEST = 8
TIME_EXCEEDED = 11

NET_UNREACHABLE = 0
HOST_UNREACHABLE = 1
PROTOCOL_UNREACHABLE = 2
PORT_UNREACHABLE = 3
FRAGMENTATION_NEEDED = 4
ADMINISTRATIVELY_PROHIBITED = 13

TTL_EXPIRED = 0
REASSEMBLY_EXPIRED = 1

QUOTED_BYTES_MAX = 548
"""An error fits into the 576 bytes that every host must accept (RFC 1812 section 4.3.2.3)."""
QUOTED_BYTES_MAX_6 = ipv6.MTU_MIN_BYTES - ipv6.HEADER_BYTES - HEADER_BYTES

ECHO_REQUEST_6, ECHO_REPLY_6 = 128, 129
_UNREACHABLE_6, _TOO_BIG_6, _TIME_EXCEEDED_6, _PARAMETER_PROBLEM_6 = 1, 2, 3, 4
_TO_IPV6 = {
    (UNREACHABLE, NET_UNREACHABLE): (_UNREACHABLE_6, 0),
    (UNREACHABLE, ADMINISTRATIVELY_PROHIBITED): (_UNREACHABLE_6, 1),
    (UNREACHABLE, HOST_UNREACHABLE): (_UNREACHABLE_6, 3),
    (UNREACHABLE, PORT_UNREACHABLE): (_UNREACHABLE_6, 4),
    (UNREACHABLE, FRAGMENTATION_NEEDED): (_TOO_BIG_6, 0),
    (UNREACHABLE, PROTOCOL_UNREACHABLE): (_PARAMETER_PROBLEM_6, 1),
    (TIME_EXCEEDED, TTL_EXPIRED): (_TIME_EXCEEDED_6, 0),
    (TIME_EXCEEDED, REASSEMBLY_EXPIRED): (_TIME_EXCEEDED_6, 1),
}
"""The type and code of each error in ICMPv6 (RFC 7915 section 4.2)."""
_FROM_IPV6 = {six: four for four, six in _TO_IPV6.items()} | {
    (_UNREACHABLE_6, 2): (UNREACHABLE, HOST_UNREACHABLE),  # beyond the scope of the source
    (_UNREACHABLE_6, 5): (UNREACHABLE, ADMINISTRATIVELY_PROHIBITED),  # the source failed a policy
    (_UNREACHABLE_6, 6): (UNREACHABLE, ADMINISTRATIVELY_PROHIBITED),  # a reject route
}
_NEXT_HEADER_AT = 6
_QUERIES = frozenset((0, 8, 13, 14, 15, 16, 17, 18))


@dataclass(frozen=True, slots=True)
class Echo:
    """An echo request or reply. A reply repeats its request's identifier, sequence number and payload."""

    request: bool
    identifier: int
    sequence: int
    payload: bytes

    def emit(self, source: bytes = b"", destination: bytes = b"") -> bytes:
        """Serialize the message, with its checksum."""
        if len(source) == ipv6.ADDRESS_BYTES:
            kind = ECHO_REQUEST_6 if self.request else ECHO_REPLY_6
        else:
            kind = ECHO_REQUEST if self.request else ECHO_REPLY
        rest = self.identifier.to_bytes(2, "big") + self.sequence.to_bytes(2, "big")
        return emit(kind, 0, rest + self.payload, source, destination)


@dataclass(frozen=True, slots=True)
class Error:
    """An ICMP "unreachable" or "time exceeded" error. ``quoted`` is the start of the offending packet."""

    kind: int
    code: int
    quoted: bytes
    mtu: int = 0
    """The next hop's MTU for "fragmentation needed" (RFC 1191 section 4); else 0."""

    def emit(self, source: bytes = b"", destination: bytes = b"") -> bytes:
        """Serialize the ICMP error with its checksum, truncating the offending packet to the size limit."""
        if len(source) != ipv6.ADDRESS_BYTES:
            return emit(self.kind, self.code, self.mtu.to_bytes(4, "big") + self.quoted[:QUOTED_BYTES_MAX])
        kind, code = _TO_IPV6[self.kind, self.code]
        word = _NEXT_HEADER_AT if kind == _PARAMETER_PROBLEM_6 else self.mtu
        body = word.to_bytes(4, "big") + self.quoted[:QUOTED_BYTES_MAX_6]
        return emit(kind, code, body, source, destination)


@dataclass(frozen=True, slots=True)
class UnsupportedIcmpMessage:
    """An ICMP message of a type that the stack does not handle."""

    kind: int
    code: int


Message = Echo | Error | UnsupportedIcmpMessage


def emit(kind: int, code: int, body: bytes, source: bytes = b"", destination: bytes = b"") -> bytes:
    """Serialize an ICMP message of type ``kind``, with its checksum. ``body`` follows the checksum field."""
    head = bytes((kind, code))
    total = checksum(b"".join((_pseudo_header(source, destination, 4 + len(body)), head, body)))
    return b"".join((head, total.to_bytes(2, "big"), body))


def _pseudo_header(source: bytes, destination: bytes, length: int) -> bytes:
    if len(source) != ipv6.ADDRESS_BYTES:
        return b""
    return source + destination + length.to_bytes(4, "big") + bytes((0, ipv6.ICMP))


def verify(data: bytes, source: bytes, destination: bytes) -> None:
    """Raise MalformedPacket if an ICMP message is too short, or its checksum is wrong."""
    if len(data) < HEADER_BYTES:
        raise MalformedPacket(f"an ICMP message of {len(data)} bytes is too short for its header")
    if checksum(_pseudo_header(source, destination, len(data)) + data) != 0:
        raise MalformedPacket("an ICMP message's checksum is wrong")


def parse(data: bytes, source: bytes = b"", destination: bytes = b"") -> Message:
    """Parse an ICMP message. Raises MalformedPacket if it is too short or its checksum is wrong."""
    verify(data, source, destination)
    if is_echo(data, source) and data[1] == 0:
        identifier, sequence = int.from_bytes(data[4:6], "big"), int.from_bytes(data[6:8], "big")
        return Echo(is_echo_request(data, source), identifier, sequence, data[HEADER_BYTES:])
    if not is_error(data, source):
        return UnsupportedIcmpMessage(data[0], data[1])
    is_ipv6 = len(source) == ipv6.ADDRESS_BYTES
    kind, code = _FROM_IPV6[data[0], data[1]] if is_ipv6 else data[:2]
    needed = kind == UNREACHABLE and code == FRAGMENTATION_NEEDED
    mtu = int.from_bytes(data[4 if is_ipv6 else 6 : 8], "big") if needed else 0
    return Error(kind, code, data[HEADER_BYTES:], mtu)


# The rest looks at the type only. ``address`` is any address of the packet, and gives the family.


def is_echo(data: bytes, address: bytes) -> bool:
    """Whether ``data`` is an echo request or reply. The length of ``address`` selects ICMP or ICMPv6."""
    is_ipv6 = len(address) == ipv6.ADDRESS_BYTES
    return bool(data) and data[0] in (
        (ECHO_REQUEST_6, ECHO_REPLY_6) if is_ipv6 else (ECHO_REQUEST, ECHO_REPLY)
    )


def is_echo_request(data: bytes, address: bytes) -> bool:
    """Whether ``data`` is an echo request. The length of ``address`` selects ICMP or ICMPv6."""
    return bool(data) and data[0] == (ECHO_REQUEST_6 if len(address) == ipv6.ADDRESS_BYTES else ECHO_REQUEST)


def is_error(data: bytes, address: bytes) -> bool:
    """Whether ``data`` is an ICMP error that the emulated IP stack handles, such as "time exceeded".

    The length of ``address`` selects ICMP or ICMPv6.
    """
    if len(address) == ipv6.ADDRESS_BYTES:
        return tuple(data[:2]) in _FROM_IPV6
    return bool(data) and data[0] in (UNREACHABLE, TIME_EXCEEDED)


def is_query(data: bytes, address: bytes) -> bool:
    """Whether an ICMP message is informational, like a ping, rather than an error report.

    Only such messages may be answered with an ICMP error (RFC 1122 section 3.2.2, RFC 4443 section 2.4). The
    length of ``address`` selects ICMP or ICMPv6.
    """
    if len(address) == ipv6.ADDRESS_BYTES:
        return is_echo(data, address)
    return bool(data) and data[0] in _QUERIES
