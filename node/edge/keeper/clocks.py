"""Sets the clock of a container through /dev/clocks, which the guest kernel of `shoal sim` has."""

from __future__ import annotations

import fcntl
import functools
import os
import struct

DEVICE = "/dev/clocks"
SET_CLOCK = 0x5303
ONE = 1 << 32
_REQUEST = struct.Struct("<qQQq")


@functools.cache
def can_skew() -> bool:
    """Return whether this kernel can give real programs a wrong clock."""
    return os.path.exists(DEVICE)


def set_clock(pid: int, rate: float, ahead_s: float) -> int:
    """Set the speed of a container's clocks, and how far its time of day is ahead. Raises OSError.

    A ``rate`` of 0 changes nothing. Return how often the clock was read or waited for since the last call.
    """
    rates = (round(rate * ONE), round(ONE / rate)) if rate else (0, 0)
    with open(DEVICE, "rb", buffering=0) as device:
        request = bytearray(_REQUEST.pack(pid, *rates, round(ahead_s * 1e9)))
        return int(fcntl.ioctl(device, SET_CLOCK, request, True))
