"""Keeps a copy of the output that waits for the next message, in memory that the simulation can read.

A program that crashes in C, or never waits again, sends no next message. Its last lines must not be lost.
The copy is the calls as JSON, each followed by a line break, and then a zero byte.
"""

from __future__ import annotations

import os
import posix
from typing import Any

BYTES_MAX = 1 << 18
"""As UNSENT_BYTES_MAX in shoal/simulator/kernel/fork_server.py. A message is sent long before it is full."""
READ_AND_WRITE, SHARED = 3, 1

_map: Any = None
_memory = memoryview(bytearray(1))
_size = 0


def install() -> None:
    """Find mmap of the C library. The module mmap would keep a descriptor."""
    global _map
    import ctypes  # not before threads are replaced: it imports threading in newer Pythons

    memory, mmap = ctypes.c_char * BYTES_MAX, ctypes.CDLL(None, use_errno=True).mmap
    mmap.restype = ctypes.c_void_p
    mmap.argtypes = (ctypes.c_void_p, ctypes.c_size_t, *[ctypes.c_int] * 3, ctypes.c_long)

    def map_file(file: int) -> memoryview:
        address = mmap(None, BYTES_MAX, READ_AND_WRITE, SHARED, file, 0)
        if address == ctypes.c_void_p(-1).value:
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        return memoryview(memory.from_address(address)).cast("B")

    _map = map_file


def begin(file: int) -> None:
    """Map the file that the simulation has sent, and close it. Raises OSError."""
    global _memory
    _memory = _map(file)
    posix.close(file)


def add(call: str) -> None:
    """Copy a call with output."""
    global _size
    line = f"{call}\n\0".encode()
    _memory[_size : _size + len(line)] = line
    _size += len(line) - 1


def clear() -> None:
    """All is sent."""
    global _size
    _memory[0] = _size = 0
