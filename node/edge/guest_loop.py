"""An event loop for Shoal's own processes in the guest kernel, where system calls are expensive."""

import asyncio
import ctypes
import mmap
import selectors
import time
from collections.abc import Coroutine
from typing import Any

from ..keeper.clocks import kernel_supports_clock_faults

INTERVAL_S = 0.0005
SKIPS_MAX = 8
"""Computing takes no time in the guest, so INTERVAL_S alone would let a busy task starve the sockets."""
MARK_ADDRESS, MARK_BYTES = 0x2A_5EA1_0000, 4096
"""A page that only Shoal's event loops use. The real machine tells their CPU time from a program's by it."""


class _SparingSelector(selectors.EpollSelector):
    """Skips a poll if the loop has other work, and has only just polled.

    asyncio polls before each round of callbacks, and one message causes several rounds.
    """

    _fresh_until, _skips_left = 0.0, 0

    def __init__(self) -> None:
        super().__init__()
        self._mark = _map_mark()

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        if timeout == 0 and self._skips_left and time.monotonic() < self._fresh_until:
            self._skips_left -= 1
            return []
        ready = super().select(timeout)
        self._mark.value = 1  # after a snapshot, the real machine maps only the pages that are used
        self._fresh_until, self._skips_left = time.monotonic() + INTERVAL_S, SKIPS_MAX
        return ready


def _map_mark() -> ctypes.c_byte:
    """Map the page at MARK_ADDRESS, or elsewhere if that address is taken, and return its first byte."""
    map_pages = ctypes.CDLL(None).mmap
    map_pages.restype = ctypes.POINTER(ctypes.c_byte)
    access, flags = mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS
    arguments = map(ctypes.c_long, (MARK_ADDRESS, MARK_BYTES, access, flags, -1, 0))
    first: ctypes.c_byte = map_pages(*arguments).contents
    return first


def run[ResultT](main: Coroutine[Any, Any, ResultT]) -> ResultT:
    """Do what asyncio.run does, with fewer system calls if this is the guest kernel."""
    is_guest = kernel_supports_clock_faults()
    with asyncio.Runner(loop_factory=_new_loop if is_guest else None) as runner:
        return runner.run(main)


def _new_loop() -> asyncio.AbstractEventLoop:
    loop = asyncio.SelectorEventLoop(_SparingSelector())
    asyncio.set_event_loop(loop)
    return loop
