"""Keeps the private copies of recent runs beside the clusters, and deletes those of older runs."""

import fcntl
import os
import secrets
import shutil
import time
from contextlib import suppress
from pathlib import Path

RUNS_MAX, BYTES_MAX = 20, 5 << 30
"""The limits of that folder. The newest run stays in any case."""
MARK = ".run"
"""Marks the folder of a run, which locks it. The folders of earlier releases are never deleted."""


def new_stamp() -> str:
    """Return a name for the copies of a run. Later names sort after it."""
    return f"{time.strftime('%Y%m%d-%H%M%S')}-{secrets.token_hex(2)}"


class KeptRun:
    """A new folder in ``kept`` for the copies of one run. The methods raise OSError."""

    def __init__(self, kept: Path) -> None:
        self.folder = kept / new_stamp()
        self.folder.mkdir(0o755)
        self._lock = os.open(self.folder, os.O_RDONLY)
        fcntl.flock(self._lock, fcntl.LOCK_EX)
        (self.folder / MARK).touch()

    def close(self, *, is_needed: bool) -> None:
        """End the run. If its folder stays, the oldest ones make room for it."""
        if is_needed:
            self._delete_oldest()
        else:
            shutil.rmtree(self.folder, ignore_errors=True)
        os.close(self._lock)

    def _delete_oldest(self) -> None:
        ages = {}
        for mark in self.folder.parent.glob(f"*/{MARK}"):
            with suppress(OSError):  # another run has deleted it
                ages[mark.parent] = mark.stat().st_mtime_ns
        ages.pop(self.folder, None)
        count, size = 1, _size_of(self.folder)
        for folder in sorted(ages, key=ages.__getitem__, reverse=True):
            with suppress(OSError):  # its run goes on
                opened = os.open(folder, os.O_RDONLY)
                try:
                    fcntl.flock(opened, fcntl.LOCK_EX | fcntl.LOCK_NB)
                    count, size = count + 1, size + _size_of(folder)
                    if count > RUNS_MAX or size > BYTES_MAX:
                        shutil.rmtree(folder)
                finally:
                    os.close(opened)


def _size_of(top: Path) -> int:
    size = 0
    for folder, _, files in os.walk(top):
        for name in files:
            with suppress(OSError):
                size += Path(folder, name).lstat().st_blocks * 512
    return size
