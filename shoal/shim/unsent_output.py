"""Keeps a copy of the output that waits for the next message, in memory that the simulation can read.

A program that crashes in C, or never waits again, sends no next message. Its last lines must not be lost.
The copy is the calls as JSON, each followed by a line break, and then a zero byte.
"""

from __future__ import annotations

import ctypes
import os
import posix

READ_AND_WRITE, SHARED, FAILED = 3, 1, ctypes.c_void_p(-1).value

_mmap = ctypes.CDLL(None, use_errno=True).mmap  # the module mmap would keep a descriptor
_mmap.restype = ctypes.c_void_p
_mmap.argtypes = (ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int, ctypes.c_int, ctypes.c_int, ctypes.c_long)
_Memory = ctypes.c_char * (1 << 18)
"""See UNSENT_BYTES_MAX in shoal/sim/kernel/fork_server.py. A message is sent long before it is full."""
_memory = memoryview(bytearray(1))
_size = 0


def begin(file: int) -> None:
    """Map the file that the simulation has sent, and close it. Raises OSError."""
    global _memory
    address = _mmap(None, ctypes.sizeof(_Memory), READ_AND_WRITE, SHARED, file, 0)
    if address == FAILED:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    posix.close(file)
    _memory = memoryview(_Memory.from_address(address)).cast("B")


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
