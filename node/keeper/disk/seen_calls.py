"""Counts the disk calls that a volume has seen, by kind and file pattern, over all its mounts.

One file has a counter for each possible pattern, which the FUSE server maps into memory. The patterns follow
as lines of JSON, in the order of their first use. So a known call costs no system call.
"""

import json
import mmap
import os
from pathlib import Path

from ...disk_faults.crash_points import SITES_MAX, DiskCallPattern
from .status import DISK

PATTERN_LENGTH_MAX = 1000
_FILE, _COUNTER_BYTES = "calls", 8 * SITES_MAX


class SeenCallCounter:
    """Lets a FUSE server count calls, in a file in ``directory``. Raises OSError."""

    def __init__(self, directory: int) -> None:
        flags = os.O_RDWR | os.O_CREAT | os.O_APPEND | os.O_NOFOLLOW
        self._file = os.open(_FILE, flags, 0o600, dir_fd=directory)
        content = _read_whole_lines(self._file)
        os.ftruncate(self._file, len(content))
        os.posix_fallocate(self._file, 0, _COUNTER_BYTES)  # on a full disk, a hole would raise SIGBUS
        self._counts = memoryview(mmap.mmap(self._file, _COUNTER_BYTES)).cast("Q")
        self._indexes = {site: index for index, site in enumerate(_parse(content))}

    def close(self) -> None:
        """Close the file."""
        self._counts.release()
        os.close(self._file)

    def count(self, site: DiskCallPattern) -> None:
        """Count a call, unless its pattern is beyond SITES_MAX or PATTERN_LENGTH_MAX."""
        if site not in self._indexes:
            if len(self._indexes) >= SITES_MAX or len(site.file) > PATTERN_LENGTH_MAX:
                return
            os.write(self._file, f"{json.dumps(site)}\n".encode())
            self._indexes[site] = len(self._indexes)
        self._counts[self._indexes[site]] += 1


def read(volume: Path) -> dict[DiskCallPattern, int]:
    """Return how often a volume has seen each call. Its paths are relative to the volume. Raises OSError."""
    try:
        file = os.open(volume / DISK / _FILE, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK)
    except FileNotFoundError:
        return {}
    try:
        return _parse(_read_whole_lines(file))
    finally:
        os.close(file)


def _read_whole_lines(file: int) -> bytes:
    content = os.pread(file, os.fstat(file).st_size, 0).ljust(_COUNTER_BYTES, b"\0")
    return content[: max(_COUNTER_BYTES, content.rfind(b"\n") + 1)]


def _parse(content: bytes) -> dict[DiskCallPattern, int]:
    try:
        sites = [DiskCallPattern(*json.loads(line)) for line in content[_COUNTER_BYTES:].splitlines()]
    except TypeError, ValueError:
        raise OSError("its list of disk calls is damaged: remove the volume") from None
    return dict(zip(sites, memoryview(content[:_COUNTER_BYTES]).cast("Q"), strict=False))
