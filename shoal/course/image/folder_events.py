"""Runs in the guest: records which files of a folder any process opens or creates (inotify(7))."""

import ctypes
import os
import struct
from collections import Counter
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

IN_CLOSE_NOWRITE, IN_OPEN, IN_MOVED_TO, IN_CREATE, IN_Q_OVERFLOW = 0x10, 0x20, 0x80, 0x100, 0x4000
COUNTLESS = 1 << 30
_EVENT = struct.Struct("iIII")
_libc = ctypes.CDLL(None, use_errno=True)


class FolderEvents:
    """Watches the files ``names`` for opens, and the folders that exist now for new files. Raises OSError."""

    def __init__(self, folder: Path, names: Collection[str]) -> None:
        self._descriptor = _libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
        self._folder, self._names = folder, names
        self._watched: dict[int, str] = {}
        self.opens = Counter[str]()
        """How often each file was opened. If events were lost, all counts are too high."""
        self.created: set[str] = set()
        for above, _, _ in os.walk(folder):
            self._watch(os.path.relpath(above, folder), IN_CREATE | IN_MOVED_TO)
        for name in names:  # the kernel merges equal events in a row, so each close must come between them
            self._watch(name, IN_OPEN | IN_CLOSE_NOWRITE)

    def _watch(self, name: str, events: int) -> None:
        if (watch := _libc.inotify_add_watch(self._descriptor, bytes(self._folder / name), events)) < 0:
            raise OSError(number := ctypes.get_errno(), os.strerror(number), name)
        self._watched[watch] = name

    def update(self) -> None:
        """Bring ``opens`` and ``created`` up to date."""
        with suppress(BlockingIOError):
            while True:
                self._record(os.read(self._descriptor, 1 << 16))

    def _record(self, events: bytes) -> None:
        offset = 0
        while offset < len(events):
            watch, mask, _, length = _EVENT.unpack_from(events, offset)
            offset += _EVENT.size + length
            if mask & IN_Q_OVERFLOW:
                self.opens.update(dict.fromkeys(self._names, COUNTLESS))
            elif mask & IN_OPEN:
                self.opens[self._watched[watch]] += 1
            elif mask & (IN_CREATE | IN_MOVED_TO):
                name = events[offset - length : offset].rstrip(b"\0").decode(errors="replace")
                self.created.add(os.path.normpath(f"{self._watched[watch]}/{name}"))
