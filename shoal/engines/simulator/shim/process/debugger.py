"""Opens a debugger at `breakpoint()`, on the terminal of the person who plays the simulation.

If the simulation has passed on its terminal as this process's real stdin, the debugger uses it, and virtual
time stands still meanwhile. Otherwise it uses the terminal of `docker run -it`, and time keeps running.
"""

from __future__ import annotations

import io
import os
import sys
from typing import Any

_isatty, _read, _write = os.isatty, os.read, os.write
TERMINAL = 0


class _Terminal(io.RawIOBase):
    """A raw stream on the user's real terminal, which lets pdb bypass the container's stdin and stdout."""

    def readable(self) -> bool:
        return True

    def writable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        data = _read(TERMINAL, len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def write(self, data: Any) -> int:
        return _write(TERMINAL, data)


def breakpoint_hook(*_arguments: object, **_options: object) -> None:
    """Replace sys.breakpointhook: start pdb on a terminal, or print a hint if there is none."""
    import pdb

    frame = sys._getframe(1)
    if not _isatty(TERMINAL) and os.isatty(0):  # the container's own terminal
        pdb.Pdb().set_trace(frame)
        return
    if not _isatty(TERMINAL):
        location = f"{frame.f_code.co_filename} line {frame.f_lineno}"
        print(
            f"shoal: {location} has a breakpoint: only a scenario with --debug stops there", file=sys.stderr
        )
        return
    debugger = pdb.Pdb(
        stdin=io.TextIOWrapper(io.BufferedReader(_Terminal())),
        stdout=io.TextIOWrapper(io.BufferedWriter(_Terminal()), write_through=True),
        nosigint=True,
    )
    debugger.set_trace(frame)


def install() -> None:
    """Install the hook for `breakpoint()`."""
    sys.breakpointhook = breakpoint_hook
