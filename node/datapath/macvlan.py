"""Decides which interfaces receive frames on a macvlan parent (Linux: drivers/net/macvlan.c).

             host (parent)   container   container
                   |             |           |
    interface  ----+-------------+-----------+----- the switch outside, and the other hosts

Frames from each of them leave through the interface. Only containers in bridge mode get each other's
frames directly. All others need a switch that sends a frame back to where it came from.
"""

from enum import StrEnum

from .drops import DropReason


class MacvlanPortRole(StrEnum):
    """The role of a port on a macvlan parent: the host's own interface, or a container's macvlan mode."""

    PARENT = "parent"
    BRIDGE = "bridge"
    PRIVATE = "private"
    VEPA = "vepa"
    PASSTHRU = "passthru"


def drop_reason(
    source: MacvlanPortRole, target: MacvlanPortRole, *, hairpin: bool, to_all: bool = False
) -> DropReason | None:
    """Return why a frame cannot pass between two macvlan ports on one host interface; None if it can.

    ``hairpin`` means that the external switch sends frames back to the host that they came from. ``to_all``
    marks a broadcast. Even with hairpin, a container in private mode receives nothing from the other
    containers, and its broadcasts reach no local port (Linux: macvlan_handle_frame).
    tests/e2e/test_kernel_macvlan.py checks these rules against the kernel.
    """
    if source is target is MacvlanPortRole.BRIDGE:
        return None
    with_host = MacvlanPortRole.PARENT in (source, target)
    if not with_host and MacvlanPortRole.PRIVATE in (source, target):
        return DropReason.PORT_ISOLATED
    if source is MacvlanPortRole.PRIVATE and to_all:
        return DropReason.MACVLAN_PARENT
    if hairpin:
        return None
    return DropReason.MACVLAN_PARENT if with_host else DropReason.HAIRPIN
