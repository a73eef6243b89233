"""Decides which interfaces receive frames on a macvlan parent (Linux: drivers/net/macvlan.c).

             host (parent)   container   container
                   |             |           |
    interface  ----+-------------+-----------+----- the switch outside, and the other hosts

Frames from each of them leave through the interface. Only containers in bridge mode get each other's
frames directly. All others need a switch that sends a frame back to where it came from.
"""

from __future__ import annotations

from enum import StrEnum

from .drops import Drop


class Role(StrEnum):
    """Names the host's own interface, or the mode of a container's."""

    PARENT = "parent"
    BRIDGE = "bridge"
    PRIVATE = "private"
    VEPA = "vepa"
    PASSTHRU = "passthru"


def drop_reason(source: Role, target: Role, *, hairpin: bool, to_all: bool = False) -> Drop | None:
    """Return why a frame does not get from one to another on the same host; None if it does.

    With ``hairpin`` the switch outside sends it back, and the kernel treats it like any other frame. But
    nobody here gets what a private one sends ``to_all``, and a private one gets nothing from its
    siblings (macvlan_handle_frame). tests/e2e/test_kernel_macvlan.py compares this with the kernel.
    """
    if source is target is Role.BRIDGE:
        return None
    with_host = Role.PARENT in (source, target)
    if not with_host and Role.PRIVATE in (source, target):
        return Drop.PORT_ISOLATED
    if source is Role.PRIVATE and to_all:
        return Drop.MACVLAN_PARENT
    if hairpin:
        return None
    return Drop.MACVLAN_PARENT if with_host else Drop.HAIRPIN
