"""Chooses the VXLAN network identifiers of overlay networks, from 4096 upwards (moby: overlay/ovmanager)."""

from collections.abc import Container
from itertools import chain

from ..errors import InvalidParameter

VNI_FIRST = 4096
"""The lowest VNI that is allocated. The ingress network gets it; a user's first network gets 4097."""
VNI_LAST = 2**24 - 1
VNI_OPTION = "com.docker.network.driver.overlay.vxlanid_list"


def choose(taken: Container[int], last: int) -> int:
    """Return the next free VNI after ``last``, wrapping around. Raises InvalidParameter."""
    start = last + 1 if VNI_FIRST <= last < VNI_LAST else VNI_FIRST
    for vni in chain(range(start, VNI_LAST + 1), range(VNI_FIRST, start)):
        if vni not in taken:
            return vni
    raise InvalidParameter("all VXLAN network identifiers are in use")


def parse_requested_vni(option: str, subnet: str, taken: Container[int]) -> int:
    """Parse the VNI that the user requested for a subnet, and check it is free. Raises InvalidParameter."""
    try:
        vni = int(option)
    except ValueError:
        raise InvalidParameter(f"invalid vxlan id value {option!r} passed") from None
    if not 0 < vni <= VNI_LAST or vni in taken:
        raise InvalidParameter(
            f"could not assign vxlan id {vni} to pool {subnet}: it is in use or out of range"
        )
    return vni
