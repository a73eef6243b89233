"""The rules by which a Linux bridge without STP accepts, learns and keeps frames (net/bridge/br_input.c)."""

from ..model.address import ZERO_MAC
from ..wire import ethernet, vlan
from .drops import DropReason
from .segment import Bridge, Port

_LINK_LOCAL = bytes.fromhex("0180c20000")
_TAG_BYTES_MAX = 2 * vlan.TAG_BYTES


def is_valid_source(mac: bytes) -> bool:
    """Return whether a station can have this address."""
    return not mac[0] & 1 and mac != ZERO_MAC


def stays_on_link(destination: bytes) -> bool:
    """Return whether no bridge forwards to this group, as with LACP and LLDP (IEEE 802.1D-2004, 7.12.6).

    The first of the reserved groups is that of STP. A bridge that takes no part in STP floods its frames, so
    that the other bridges can see a loop.
    """
    return destination[:5] == _LINK_LOCAL and 0x01 <= destination[5] <= 0x0F


def check_length(frame: bytes, port: Port) -> DropReason | None:
    """Return why a port cannot carry a frame of this length, or None. Two VLAN tags do not count."""
    if len(frame) < ethernet.HEADER_BYTES:
        return DropReason.MALFORMED_FRAME
    payload_bytes = len(frame) - ethernet.HEADER_BYTES - min(vlan.count_tag_bytes(frame), _TAG_BYTES_MAX)
    return DropReason.FRAME_TOO_BIG if payload_bytes > port.mtu else None


def learn(bridge: Bridge, port: Port, source: bytes, now: float) -> bool:
    """Learn that a frame from ``source`` has come in at ``port``. Return whether a port's own address moved.

    To Linux, a container's address is one like any other. So it follows a frame that has come round through
    other bridges, until the container sends again. The addresses of the host never move.
    """
    owner = bridge.static.get(source)
    if owner is None and source == port.mac:
        bridge.static[source] = port
        bridge.addresses.learned.pop(source, None)
        return True
    is_moving = owner is not None and source != port.mac and not (owner.is_of_host or port.is_of_host)
    if is_moving:
        del bridge.static[source]
    bridge.addresses.learn_source_mac(source, port, now)
    return is_moving
