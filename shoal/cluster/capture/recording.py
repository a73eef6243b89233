"""Serializes a capture file: interfaces, packets, and statistics at the end.

Each interface is written as soon as a node reports it. Node events, such as faults, are written as packets on
a pseudo-interface, "node-1 events".
"""

import struct
from collections.abc import Iterable
from dataclasses import dataclass

from shoal.cluster.capture import pcapng
from shoal.cluster.capture.packets import Packet

EVENTS = "events"
_DISSECTOR, _END = 12, 0
"""Tags of exported PDUs (Wireshark: epan/exported_pdu.h)."""
_NOTICE = "<133>"
"""A syslog line's priority: local use 0, notice (RFC 5424 section 6.2.1)."""


@dataclass(slots=True)
class _InterfaceCounters:
    number: int
    written: int = 0
    left_out: int = 0


class CaptureFileEncoder:
    """Serializes a capture file incrementally. Every method returns the bytes to append."""

    def __init__(self) -> None:
        self.packets = 0
        self._interfaces: dict[str, _InterfaceCounters] = {}

    @property
    def left_out(self) -> int:
        """The number of packets that the capture missed because they could not be read or written in time."""
        return sum(interface.left_out for interface in self._interfaces.values())

    def encode_header(self, comment: str) -> bytes:
        """Return the file header."""
        return pcapng.section_header_block("shoal capture", comment)

    def declare_interface(self, name: str, description: str, link_type: int = pcapng.ETHERNET) -> bytes:
        """Return the pcapng block that declares an interface; b"" if it was declared before."""
        if name in self._interfaces:
            return b""
        self._interfaces[name] = _InterfaceCounters(len(self._interfaces))
        return pcapng.interface_block(name, description, link_type)

    def write(self, packets: Iterable[Packet]) -> bytes:
        """Encode packets as pcapng blocks in the given order, and return the bytes."""
        return b"".join(map(self._encode_packet, packets))

    def count_missed_packets(self, interface: str, count: int) -> bytes:
        """Add ``count`` to the packets missed on an interface."""
        declared = self.declare_interface(interface, "")
        self._interfaces[interface].left_out += count
        return declared

    def encode_final_statistics(self, at_ns: int) -> bytes:
        """Return the pcapng blocks that end a capture file, with the packet counts of each interface."""
        return b"".join(
            pcapng.statistics_block(
                interface.number, at_ns, interface.written + interface.left_out, interface.left_out
            )
            for interface in self._interfaces.values()
        )

    def _encode_packet(self, packet: Packet) -> bytes:
        link_type = pcapng.UPPER_PDU if packet.interface.endswith(f" {EVENTS}") else pcapng.ETHERNET
        declared = self.declare_interface(packet.interface, "", link_type)
        interface = self._interfaces[packet.interface]
        interface.written += 1
        self.packets += 1
        return declared + pcapng.packet_block(
            interface.number,
            packet.at_ns,
            packet.data,
            packet.length,
            is_outgoing=packet.is_outgoing,
            comments=packet.comments,
        )


def node_event_packet(node: str, at_ns: int, text: str) -> Packet:
    """Return a syslog packet, so that Wireshark shows a node's event as a line of text."""
    name = b"syslog\0\0"
    tags = struct.pack("!HH", _DISSECTOR, len(name)) + name + struct.pack("!HH", _END, 0)
    data = tags + f"{_NOTICE}{node}: {text}".encode()
    return Packet(at_ns, f"{node} {EVENTS}", data, len(data), comments=(text,))
