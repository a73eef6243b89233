"""Sets the clock of a container through /dev/clocks, which the guest kernel of `shoal sim` has."""

import fcntl
import functools
import os
import struct

DEVICE = "/dev/clocks"
SET_CLOCK = 0x5303
ONE = 1 << 32
_REQUEST = struct.Struct("<qQQq")


@functools.cache
def kernel_supports_clock_faults() -> bool:
    """Return whether the kernel supports clock faults for real programs, as Shoal's guest kernel does."""
    return os.path.exists(DEVICE)


def set_clock(pid: int, rate: float, ahead_s: float) -> int:
    """Set the speed and offset of a container's clocks, to apply a clock fault. Raises OSError.

    The container is identified by ``pid``. Its clocks run at ``rate`` times the normal speed, and its wall
    clock is set ``ahead_s`` seconds ahead. Returns the number of clock reads and sleeps in the container
    since the previous call. Pass a rate of 0 to get this number without changing the clocks.
    """
    rates = (round(rate * ONE), round(ONE / rate)) if rate else (0, 0)
    with open(DEVICE, "rb", buffering=0) as device:
        request = bytearray(_REQUEST.pack(pid, *rates, round(ahead_s * 1e9)))
        return int(fcntl.ioctl(device, SET_CLOCK, request, True))
