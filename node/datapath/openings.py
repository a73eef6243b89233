"""Decides which IP packets may pass between isolated ports: those of legacy links, and their replies.

The engine gives iptables the same rules for each exposed port (moby: libnetwork/drivers/bridge,
link.go): packets to the linked container's port pass, and packets from that port back. ARP always
passes. So a program that sends to an isolated neighbour gets no answer, and no "host unreachable".
"""

from __future__ import annotations

from ..wire import ethernet, ipv4
from .segment import Port

_PORTS_BYTES = 4
_OFFSET_MASK = 0x1FFF


def let_through(source: Port, out: Port, frame: bytes) -> bool:
    """Return whether a frame from one isolated port may go to another."""
    if frame[12:14] != ethernet.IPV4:
        return True
    there = source.openings.get(out.mac)
    back = out.openings.get(source.mac)
    if there is None and back is None:
        return False
    ports = _ports(frame)
    if ports is None:
        return False
    protocol, sending, receiving = ports
    return (there is not None and (protocol, receiving) in there) or (
        back is not None and (protocol, sending) in back
    )


def _ports(frame: bytes) -> tuple[int, int, int] | None:
    """Return protocol, source port and destination port; None without ports, as in a later fragment."""
    packet = frame[ethernet.HEADER_BYTES :]
    if len(packet) < ipv4.HEADER_BYTES:
        return None
    size = (packet[0] & 0x0F) * 4
    if int.from_bytes(packet[6:8], "big") & _OFFSET_MASK or len(packet) < size + _PORTS_BYTES:
        return None
    if packet[9] not in (ipv4.PROTOCOL_TCP, ipv4.PROTOCOL_UDP):
        return None
    return (
        packet[9],
        int.from_bytes(packet[size : size + 2], "big"),
        int.from_bytes(packet[size + 2 : size + 4], "big"),
    )
