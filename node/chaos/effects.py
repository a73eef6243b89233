"""Describes what the faults have decided for one packet, call or operation."""

import msgspec

from ..wire import ethernet, vlan
from .kinds import Mode

_ARP_FORMAT_BYTES = 6
"""The types and lengths of the addresses. A receiver drops an ARP packet in which they are wrong."""


class CombinedFaultEffect(msgspec.Struct, frozen=True, gc=False):
    """The combined effect of all faults on one packet, call or operation."""

    mode: Mode | None = None
    """Whether it is dropped or rejected; None if it is delivered."""
    delay_s: float = 0.0
    copies: int = 1
    flipped_bit: int | None = None
    """The number of the bit to flip in the carried frame, modulo the number of bits that may be flipped."""
    due: float = 0.0
    """When the delay ends. Packets are ordered by this, because now + delay_s has rounding errors."""
    resets_receiver: bool = False
    """Whether a rejection at a container's port also resets the receiver's end of the connection."""

    def with_delivery_time(self, due: float, now: float) -> CombinedFaultEffect:
        """Return a copy of these fault effects in which the packet is delayed until the time ``due``."""
        return CombinedFaultEffect(self.mode, due - now, self.copies, self.flipped_bit, due)

    def apply_corruption(self, data: bytes, header_bytes: int = 0) -> bytes:
        """Return ``data`` with one bit flipped if a corruption fault has hit it; otherwise unchanged.

        The first ``header_bytes`` bytes, which precede the Ethernet frame, are never changed.
        """
        if self.flipped_bit is None or len(data) <= header_bytes:
            return data
        places = _corruptible_offsets(data[header_bytes:])
        bit = self.flipped_bit % (8 * len(places))
        corrupted = bytearray(data)
        corrupted[header_bytes + places[bit // 8]] ^= 1 << bit % 8
        return bytes(corrupted)


def _corruptible_offsets(frame: bytes) -> range:
    """Return the byte offsets in a frame that a corruption fault may damage. MAC addresses are spared.

    A real network card drops a damaged frame by its checksum, but Shoal's frames have none. So a bridge would
    learn a damaged source address, and cut off the container that really has that address. The addresses in
    ARP packets are spared too, because ARP has no checksum.
    """
    payload_at = ethernet.HEADER_BYTES + vlan.count_tag_bytes(frame)
    if len(frame) <= payload_at:
        return range(len(frame))
    if frame[payload_at - 2 : payload_at] == ethernet.ARP:
        return range(payload_at, len(frame))[:_ARP_FORMAT_BYTES]
    return range(payload_at, len(frame))


DELIVER = CombinedFaultEffect()
