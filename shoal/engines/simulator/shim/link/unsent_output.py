"""Mirrors a program's not yet sent stdout and stderr in memory that the simulator can read.

So the last lines are not lost if the program crashes in C code or hangs. The memory holds one JSON-encoded
"output" call on each line, and ends with a zero byte.
"""

from __future__ import annotations

import os
import posix
from typing import Any

BYTES_MAX = 1 << 18
"""Must equal UNSENT_BYTES_MAX in simulator/kernel/fork_server.py. The queue is flushed long before."""
READ_AND_WRITE, SHARED = 3, 1

_map: Any = None
_memory = memoryview(bytearray(1))
_size = 0


def install() -> None:
    """Prepare to map the shared output buffer, by loading libc's mmap through ctypes.

    Python's mmap module is avoided because it would keep a file descriptor open.
    """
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


def map_shared_buffer(file: int) -> None:
    """Map the descriptor ``file`` as the buffer for unsent output, then close it. Raises OSError."""
    global _memory
    _memory = _map(file)
    posix.close(file)


def add(call: str) -> None:
    """Copy a JSON-encoded write to stdout or stderr into shared memory, where it survives a crash."""
    global _size
    line = f"{call}\n\0".encode()
    _memory[_size : _size + len(line)] = line
    _size += len(line) - 1


def clear() -> None:
    """Empty the shared-memory copy of the program's output, once the simulator has been sent that output."""
    global _size
    _memory[0] = _size = 0
