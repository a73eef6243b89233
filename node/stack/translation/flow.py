"""Identifies the flow that a packet belongs to (Linux: a conntrack tuple).

A TCP or UDP flow consists of source and destination address and port. For a ping, the ICMP echo identifier
takes the place of both ports. An ICMP error belongs to the flow of the packet that it quotes.
"""

from typing import NamedTuple

from ...wire import icmp, ip, ipv4
from ...wire.ipv4 import Packet

End = tuple[bytes, int]
"""IP address, and port or identifier."""


class Flow(NamedTuple):
    """One direction of a connection: protocol, source and destination."""

    protocol: int
    source: End
    destination: End

    @property
    def reversed(self) -> Flow:
        """The flow in the opposite direction: source and destination are swapped."""
        return Flow(self.protocol, self.destination, self.source)

    @property
    def packed(self) -> bytes:
        """The protocol's number, both addresses and both ports, as on the wire."""
        ports = self.source[1].to_bytes(2, "big") + self.destination[1].to_bytes(2, "big")
        return bytes((self.protocol,)) + self.source[0] + self.destination[0] + ports

    @classmethod
    def unpack(cls, packed: bytes) -> Flow:
        """Return the flow whose ``packed`` form is given."""
        middle = 1 + (len(packed) - 5) // 2
        source = packed[1:middle], int.from_bytes(packed[-4:-2], "big")
        return cls(packed[0], source, (packed[middle:-4], int.from_bytes(packed[-2:], "big")))

    def reply_flow_after_snat(self, source: End) -> Flow:
        """Return the flow that replies will have, once NAT has changed this flow's source to ``source``.

        For a ping, the new ICMP identifier serves as both ports.
        """
        port = source[1] if self.protocol == ipv4.PROTOCOL_ICMP else self.destination[1]
        return Flow(self.protocol, (self.destination[0], port), source)


def flow_of(packet: Packet) -> Flow | None:
    """Return an unfragmented packet's protocol, addresses and ports; None unless TCP, UDP or a ping."""
    return _parse_flow(packet.protocol, packet.source, packet.destination, packet.payload)


def flow_in_icmp_error(packet: Packet) -> Flow | None:
    """Return the flow of the packet that an ICMP error is about; None if this is no ICMP error."""
    data = packet.payload
    if packet.protocol != ipv4.PROTOCOL_ICMP or not icmp.is_error(data, packet.source):
        return None
    inner = data[icmp.HEADER_BYTES :]
    head = ip.peek_ip_header(inner)
    if head is None or len(head.source) != len(packet.source) or len(inner) < head.payload_at + 8:
        return None
    return _parse_flow(head.protocol, head.source, head.destination, inner[head.payload_at :])


def owning_flow(packet: Packet) -> Flow | None:
    """Return a packet's flow. An ICMP error counts as a reply to the packet that it quotes."""
    quoted = flow_in_icmp_error(packet)
    return quoted.reversed if quoted else flow_of(packet)


def peek_flow(data: bytes) -> Flow | None:
    """Return the ``owning_flow`` of an unparsed IP packet, which may be truncated."""
    head = ip.peek_ip_header(data)
    if head is None or not head.is_first:
        return None
    return owning_flow(Packet(head.source, head.destination, head.protocol, data[head.payload_at :]))


def _parse_flow(protocol: int, source: bytes, destination: bytes, payload: bytes) -> Flow | None:
    if protocol in (ipv4.PROTOCOL_TCP, ipv4.PROTOCOL_UDP):
        if len(payload) < 4:
            return None
        ports = int.from_bytes(payload[0:2], "big"), int.from_bytes(payload[2:4], "big")
        return Flow(protocol, (source, ports[0]), (destination, ports[1]))
    if protocol == ipv4.PROTOCOL_ICMP and len(payload) >= 8 and icmp.is_echo(payload, source):
        identifier = int.from_bytes(payload[4:6], "big")
        return Flow(protocol, (source, identifier), (destination, identifier))
    return None
