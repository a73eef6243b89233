"""Shares the status of a volume's FUSE server, such as its write counters, through files.

Other processes can read the status even while the host is frozen or dead. The server maps the counter file
into memory, and holds a lock on it to show that it is alive.
"""

import contextlib
import fcntl
import json
import mmap
import os
import struct
import time
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import NamedTuple

from ...disk_faults.ext4 import DiskModel

DISK = "disk"
"""The directory beside a volume's files that has its status, its undo log and its trash."""
STOPPED = "stopped"
"""A marker file in DISK, which says that the host has shut down cleanly, so nothing must be undone."""
POWER_CUT = "power-cut"
"""A marker in DISK that exists from a power failure until the next server has replayed the undo log."""
RELAY_LOCK = "sync-relay"
"""The file in a node's directory that its sync relay locks."""
PROCESS_NAME = "shoal-disk"
"""What /proc/PID/comm has for the servers and the relay."""
PATHS_MAX, PATH_LENGTH_MAX, LOSSES_MAX = 30, 200, 100
CALLS_MAX = 5

_STATUS, _LOSSES = "status", "losses.json"
_COUNTERS = struct.Struct("=6Q")
_STARTED, _MOUNTS, WRITES, FILES, NAMES, WRITTEN_BACK = range(6)


@dataclass(frozen=True, slots=True)
class FuseVolumeStatus:
    """The status of a volume's FUSE server: whether it runs, and counts of writes and unsynced changes."""

    started_ns: int
    """When the last FUSE server started, in time.time_ns(); 0 if that server has exited cleanly."""
    mounts: int
    writes: int
    """The calls that changed content or names, since the volume is watched."""
    files: int
    names: int
    """The files and the directory entries that have unsynced changes."""
    written_back: int
    """How often a limit of the undo log was reached since the last mount."""
    is_served: bool


class PowerCut(NamedTuple):
    """A power failure: its time in time.monotonic_ns(), and the model that decides which data is lost."""

    model: DiskModel
    at_ns: int


class LostChanges(NamedTuple):
    """The number of paths that lost changes in a power failure, and the first few of these paths."""

    total: int
    paths: list[str]
    needs_strict_model: bool = False
    undone: Sequence[str] = ()
    """The first few calls that it undid, such as "the rename of a to b"."""
    undone_total: int = 0


class FuseVolumeStatusWriter:
    """Lets a volume's FUSE server publish its counters and lost changes, as files in ``directory``.

    The constructor blocks until the volume's previous FUSE server has exited.
    """

    def __init__(self, directory: int) -> None:
        self.directory = directory
        self._file = file = os.open(_STATUS, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600, dir_fd=directory)
        fcntl.flock(file, fcntl.LOCK_EX)
        os.pwrite(file, os.pread(file, _COUNTERS.size, 0).ljust(_COUNTERS.size, b"\0"), 0)
        self.counters = memoryview(mmap.mmap(file, _COUNTERS.size)).cast("Q")

    def close(self) -> None:
        """Close and unlock the file of the counters."""
        self.counters.release()
        fcntl.flock(self._file, fcntl.LOCK_UN)
        os.close(self._file)

    def record_mount(self, lost: LostChanges) -> None:
        """Update a volume's status files when the volume is mounted.

        ``lost`` describes the changes that were discarded if a power failure ended the previous mount.
        """
        losses = dict(list(_read_lost_changes(self.directory).items())[1 - LOSSES_MAX :])
        first_paths = [path[:PATH_LENGTH_MAX] for path in lost.paths[:PATHS_MAX]]
        undone = [call[: 2 * PATH_LENGTH_MAX] for call in lost.undone[:CALLS_MAX]]
        losses[str(self.counters[_MOUNTS])] = lost._replace(paths=first_paths, undone=undone)
        for name in (POWER_CUT, _LOSSES):
            with contextlib.suppress(FileNotFoundError):
                os.unlink(name, dir_fd=self.directory)
        opened = os.open(_LOSSES, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600, dir_fd=self.directory)
        with open(opened, "w") as file:
            json.dump(losses, file)
        self.counters[FILES] = self.counters[NAMES] = self.counters[WRITTEN_BACK] = 0
        self.counters[_MOUNTS] += 1
        self.counters[_STARTED] = time.time_ns()

    def record_unmount(self) -> None:
        """Record in the status file that the FUSE server has stopped because its volume was unmounted."""
        self.counters[_STARTED] = 0


def read(volume: Path) -> FuseVolumeStatus | None:
    """Read the status of a volume's FUSE server; None if the volume has never had such a server."""
    path = volume / DISK / _STATUS
    try:
        is_served = is_file_locked(path)  # first: a server that ends in order says so before it unlocks
        with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
            started_ns, mounts, writes, files, names, written_back = _COUNTERS.unpack(
                file.read(_COUNTERS.size)
            )
    except FileNotFoundError, struct.error:
        return None
    return FuseVolumeStatus(started_ns, mounts, writes, files, names, written_back, is_served)


def changes_lost_in_power_failure(volume: Path, mount: int) -> LostChanges | None:
    """Return the file changes that a volume lost in a particular power failure.

    A volume's mounts are numbered, and ``mount`` is the number of the mount that the failure interrupted. The
    data loss is decided when the volume is next mounted; until then, this returns None.
    """
    try:
        directory = os.open(volume / DISK, os.O_RDONLY | os.O_DIRECTORY)
    except FileNotFoundError:
        return None
    try:
        return _read_lost_changes(directory).get(str(mount))
    finally:
        os.close(directory)


def mark_power_cut(volume: Path, model: DiskModel) -> None:
    """Record that a volume has lost power now, unless an earlier power cut is pending. Raises OSError."""
    with contextlib.suppress(FileExistsError):  # a symlink appears together with its text
        os.symlink(f"{model} {time.monotonic_ns()}", volume / DISK / POWER_CUT)


def pending_power_cut(volume: Path) -> PowerCut | None:
    """Return a volume's recorded power failure if its data loss has not been applied yet, else None."""
    try:
        model, _, at_ns = os.readlink(volume / DISK / POWER_CUT).partition(" ")
    except FileNotFoundError:
        return None
    return PowerCut("ext4" if model == "ext4" else "strict", int(at_ns))


def mark_clean_shutdown(volume: Path) -> None:
    """Mark a volume as cleanly shut down, so that all its unsynced changes are kept. Raises OSError."""
    directory = os.open(volume / DISK, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW)
    try:
        os.close(os.open(STOPPED, os.O_RDONLY | os.O_CREAT | os.O_NOFOLLOW, 0o600, dir_fd=directory))
    finally:
        os.close(directory)


def is_file_locked(path: Path) -> bool:
    """Return whether a process holds the lock of a file. Raises FileNotFoundError."""
    with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return True
    return False


def _read_lost_changes(directory: int) -> dict[str, LostChanges]:
    try:
        with open(os.open(_LOSSES, os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=directory)) as file:
            return {mount: LostChanges(*fields) for mount, fields in json.loads(file.read(4 << 20)).items()}
    except FileNotFoundError, ValueError:  # a power failure can cut it
        return {}
