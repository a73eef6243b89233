"""Finds the network segment to which an arriving VXLAN datagram belongs.

The key is the receiving socket (overlay or LAN) and the VNI. On the LAN, the VLAN tag counts too: a frame
with tag 10 belongs to the segment "lan.10", if the host has that VLAN. All other frames belong to "lan",
whose macvlan containers get them with their tags.
"""

from collections.abc import Callable

from ..interfaces import Channel
from ..wire import vlan
from ..wire.malformed import MalformedPacket
from ..wire.super_frame import SuperFrame
from .drops import DropReason
from .macvlan import MacvlanPortRole
from .segment import Segment
from .vtep import Vtep

Send = Callable[[Channel, str, int, bytes], bool]
"""Sends (channel, destination, flow hash, datagram); returns whether it was accepted (Underlay.send)."""
Outer = tuple[str, int, Channel, int]
"""Peer, VNI, channel and VLAN of a hop."""


class TunnelSegmentIndex:
    """An index for finding the network segment to which an incoming VXLAN datagram belongs.

    Segments are keyed by kind of traffic (overlay or LAN) and by VNI. A VLAN has no tunnel of its own, so its
    segment is kept in the ``vlans`` attribute of the untagged segment instead.
    """

    def __init__(self) -> None:
        self.by_vni: dict[Channel, dict[int, Segment]] = {channel: {} for channel in Channel}

    def add(self, segment: Segment) -> None:
        """Index a network segment by its tunnel's VNI or VLAN. A segment without a tunnel is ignored."""
        if segment.vtep is not None:
            table, key = self._index_and_key_for_segment(segment, segment.vtep)
            assert key not in table, f"segment {segment.name}: {key} is in use on this node"
            table[key] = segment

    def remove(self, segment: Segment) -> None:
        """Remove a segment. Does nothing if it has no tunnel."""
        if segment.vtep is not None:
            table, key = self._index_and_key_for_segment(segment, segment.vtep)
            del table[key]

    def _index_and_key_for_segment(self, segment: Segment, vtep: Vtep) -> tuple[dict[int, Segment], int]:
        by_vni = self.by_vni[segment.channel]
        if not vtep.vlan:
            return by_vni, vtep.vni
        vlans = by_vni[vtep.vni].vlans
        assert vlans is not None, f"the tunnel of segment {segment.name} carries no VLANs"
        return vlans, vtep.vlan


def with_vlan_tag(frame: bytes, tag: bytes) -> bytes:
    """Return the frame with a VLAN tag inserted. A super-frame remains a super-frame."""
    data = vlan.insert(frame, tag)
    return frame.with_data(data, frame.layout.trailer) if type(frame) is SuperFrame else data


def strip_vlan_tag_and_find_segment(trunk: Segment, frame: bytes) -> tuple[Segment, bytes] | DropReason:
    """Return the segment of a tagged frame and the frame as it is there, or a reason to drop it."""
    assert trunk.vlans is not None, "tags mean something only where VLANs share the tunnel"
    try:
        number, untagged = vlan.remove(frame)
    except MalformedPacket:
        return DropReason.MALFORMED_FRAME
    if number not in trunk.vlans and _has_macvlan_containers(trunk):
        return trunk, frame
    if type(frame) is SuperFrame:
        untagged = frame.with_data(untagged, frame.layout.trailer)
    segment = trunk.vlans.get(number) if number else trunk
    return (segment, untagged) if segment is not None else DropReason.UNKNOWN_VLAN


def _has_macvlan_containers(segment: Segment) -> bool:
    return any(port.macvlan not in (None, MacvlanPortRole.PARENT) for port in segment.bridge.ports.values())
