"""Takes the datagrams of overlays through the host's firewall, as VXLAN or ESP between LAN addresses."""

import struct
from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from ..datapath.drops import DropReason
from ..datapath.switchboard import Switchboard
from ..datapath.vtep import flow_hash
from ..drivers.machine import LAN_MTU
from ..wire import esp, ipv4, udp, vxlan
from ..wire.super_frame import SuperFrame, segment_count
from .gate import FirewallGate

SOURCE_PORTS = range(49_153, 60_000)
"""tcpdump would take port 49152 for another protocol."""
_PAYLOAD_BYTES_MAX = LAN_MTU - ipv4.HEADER_BYTES


@dataclass(eq=False, repr=False)
class TunnelFilter:
    """Holds each datagram of an overlay until the kernel has passed its stand-in.

    ``_lan_address_of`` takes the underlay address of a peer.
    """

    _gate: FirewallGate
    _board: Switchboard
    _lan_address_of: Callable[[str], bytes]
    splits: bool = False
    """Whether each segment of a super-frame gets a stand-in, for a queueing discipline or a capture."""

    def pass_datagram(
        self, peer: str, datagram: bytes, is_outgoing: bool, go_on: Callable[[bytes], None]
    ) -> None:
        """Call ``go_on`` with a datagram to or from ``peer`` if the firewall passes it, or count a drop."""
        parts = datagram.split_into_frames() if self.splits and type(datagram) is SuperFrame else [datagram]
        for part in parts:
            protocol, payload = self._stand_in(part)
            decided = partial(self._on_decided, part, go_on)
            self._gate.submit(self._lan_address_of(peer), protocol, payload, decided, is_outgoing=is_outgoing)

    def _stand_in(self, datagram: bytes) -> tuple[int, bytes]:
        if datagram.startswith(esp.LABEL):
            return esp.PROTOCOL, datagram[esp.LABEL_BYTES : esp.LABEL_BYTES + _PAYLOAD_BYTES_MAX]
        data = datagram[: _PAYLOAD_BYTES_MAX - udp.HEADER_BYTES]
        source_port = SOURCE_PORTS[flow_hash(data[vxlan.HEADER_BYTES :]) % len(SOURCE_PORTS)]
        header = struct.pack("!4H", source_port, self._board.data_port, udp.HEADER_BYTES + len(data), 0)
        return ipv4.PROTOCOL_UDP, header + data

    def _on_decided(self, datagram: bytes, go_on: Callable[[bytes], None], has_passed: bool) -> None:
        if has_passed:
            go_on(datagram)
        else:
            self._board.counters.count_segment_drops(DropReason.HOST_FIREWALL, "", segment_count(datagram))
