"""Reads the changes of files and folders from the kernel. Source: inotify(7)."""

import ctypes
import os
import struct
from collections.abc import Iterator
from typing import NamedTuple

ACCESS, MODIFY, ATTRIB, CLOSE_WRITE = 0x1, 0x2, 0x4, 0x8
MOVED_FROM, MOVED_TO, CREATE, DELETE = 0x40, 0x80, 0x100, 0x200
OVERFLOW, IGNORED = 0x4000, 0x8000
CHANGES = MODIFY | ATTRIB | CLOSE_WRITE | MOVED_FROM | MOVED_TO | CREATE | DELETE

READ_BYTES = 1 << 20
"""Room for all events of a full queue, unless their names are long."""
_HEAD = struct.Struct("iIII")
_libc = ctypes.CDLL(None, use_errno=True)


class Event(NamedTuple):
    """What has happened to the entry ``name`` of a watched folder, or with "" to the watched file itself."""

    watch: int
    mask: int
    name: str


class Inotify:
    """A queue of events. The constructor and `add` raise OSError, as when the user's limits are reached."""

    def __init__(self) -> None:
        self._queue = _checked(_libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC))

    def fileno(self) -> int:
        """Return the descriptor that is readable while events wait."""
        return self._queue

    def add(self, opened: int, mask: int) -> int:
        """Watch an open file or folder, and return the number that its events have."""
        return _checked(_libc.inotify_add_watch(self._queue, f"/proc/self/fd/{opened}".encode(), mask))

    def remove(self, watch: int) -> None:
        """End a watch, unless it has ended with its file."""
        _libc.inotify_rm_watch(self._queue, watch)

    def read(self) -> Iterator[Event]:
        """Yield the events that wait now."""
        try:
            data = os.read(self._queue, READ_BYTES)
        except BlockingIOError:
            return
        position = 0
        while position < len(data):
            watch, mask, _, length = _HEAD.unpack_from(data, position)
            position += _HEAD.size + length
            yield Event(watch, mask, os.fsdecode(data[position - length : position].rstrip(b"\0")))

    def close(self) -> None:
        """End all watches."""
        os.close(self._queue)


def _checked(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
