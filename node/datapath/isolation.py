"""Decides which ports of one segment may exchange frames."""

from ..wire import arp, discovery, ethernet
from . import openings
from .drops import DropReason
from .macvlan import MacvlanPortRole, drop_reason
from .segment import Port, Segment

_FILTER_BY_ADDRESS = MacvlanPortRole.BRIDGE, MacvlanPortRole.PRIVATE, MacvlanPortRole.VEPA


def ports_to_flood(segment: Segment, port: Port, frame: bytes) -> list[Port]:
    """Return the bridge ports that get a copy when a frame sent from ``port`` is flooded.

    Gratuitous ARPs and their IPv6 equivalents skip the ports that are isolated from the sender. Otherwise
    these routine frames would show up in the drop counters. A macvlan device gets no unicast for others.
    """
    outs = [out for out in segment.bridge.ports_receiving_broadcasts() if out is not port]
    if not frame[0] & 1:
        return [out for out in outs if out.macvlan not in _FILTER_BY_ADDRESS]
    is_announcement = frame[12:14] == ethernet.ARP and arp.is_gratuitous_arp(frame[ethernet.HEADER_BYTES :])
    if is_announcement or discovery.is_unsolicited_discovery_frame(frame):
        return [out for out in outs if reason_to_block(segment, port, out, frame) is None]
    return outs


def reason_to_block(segment: Segment, port: Port, out: Port, frame: bytes) -> DropReason | None:
    """Return why a frame may not go from one port to another of the same segment; None if it may."""
    if port.isolated and out.isolated and not openings.legacy_link_allows_frame(port, out, frame):
        return DropReason.PORT_ISOLATED
    if port.ipvlan is not None and out.ipvlan is not None:
        return port.ipvlan.drop_reason(port, out)
    if port.macvlan is None or out.macvlan is None:
        return None
    return drop_reason(port.macvlan, out.macvlan, hairpin=segment.hairpin, to_all=bool(frame[0] & 1))
