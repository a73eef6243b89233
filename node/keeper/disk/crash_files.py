"""Stops a program at a crash point, so that the process that runs the test can kill its container there.

The test process arms a crash point by writing a file NAME.armed. When the program reaches the point, the
volume's FUSE server appends the details and renames the file to NAME.hit. The test process then kills the
container and deletes the file. Disarming deletes NAME.armed, so it cannot succeed together with the rename.

While NAME.hit exists, the FUSE servers refuse each change, and stop the calling thread before it sees the
error. They cannot simply leave the call unanswered: the kernel does not kill a thread that waits for a FUSE
server.
"""

import contextlib
import errno
import json
import os
import posixpath
import random
import time
from collections import Counter
from dataclasses import asdict, dataclass
from pathlib import Path

from shoal.system.linux import syscalls

from ...disk_faults.crash_points import (
    Call,
    CrashPointChooser,
    CrashPointSpec,
    DiskCallPattern,
    count_disk_call,
    mask_variable_path_parts,
)
from .fault_files import FAULTS, DiskFaultReader
from .seen_calls import SeenCallCounter

CALL_S = 0.01
"""How long the call at a crash point takes. Other threads go on meanwhile, as they do with a real disk."""
ABANDONED_S = 120.0
"""A crash point stops blocking the disk this long after it has expired, because its client must have died."""
_ARMED, _HIT = ".armed", ".hit"


class CrashPointFile:
    """Arms a crash point on a node, by writing a file below the node's ``directory``. Raises OSError.

    ``folders`` maps the name of each volume to its mount path in the container.
    """

    def __init__(
        self, directory: Path, folders: dict[str, str], wanted: CrashPointSpec, seed: str, within_s: float
    ) -> None:
        hidden = directory / FAULTS / f"{os.getpid()}-{time.time_ns()}.new"
        self._armed, self._hit = hidden.with_suffix(_ARMED), hidden.with_suffix(_HIT)
        hidden.write_text(json.dumps([folders, asdict(wanted), seed, time.monotonic() + within_s]))
        hidden.rename(self._armed)

    def reached_crash_point(self) -> CrashPointSpec | None:
        """Return the crash point at which the program was stopped, or None if it has not reached one."""
        try:
            return CrashPointSpec(**json.loads(self._hit.read_text().splitlines()[1]))
        except FileNotFoundError:
            return None

    def disarm(self) -> None:
        """Disarm the crash point, so that it can no longer trigger.

        If the program has already reached the crash point, it stays stopped there.
        """
        self._armed.unlink(missing_ok=True)

    def close(self) -> None:
        """Remove the crash point. If it has triggered, this also lets programs modify their volumes again."""
        self.disarm()
        self._hit.unlink(missing_ok=True)


@dataclass(frozen=True, slots=True)
class _ArmedCrashPoint:
    """An armed crash point of one volume, which expires when time.monotonic() reaches ``until``."""

    folder: str
    chooser: CrashPointChooser
    until: float


class CrashPointMonitor:
    """Checks the file operations on a volume against the armed crash points, and stops a program at a match.

    In all methods, ``thread`` is the id of the program's thread that makes the operation.
    """

    def __init__(self, faults: DiskFaultReader, seen: SeenCallCounter) -> None:
        self._faults, self._seen = faults, seen
        self._sites = Counter[DiskCallPattern]()
        self._listed: list[str] = []
        self._points: dict[str, _ArmedCrashPoint | None] = {}
        """Each crash point by the stem of its file name; None for a crash point of another volume."""
        self._is_hit = False

    def refuse_changes_after_crash(self, thread: int) -> None:
        """Prevent a container from changing the volume after a crash point has triggered.

        If one has triggered, this suspends the calling ``thread`` and raises OSError.
        """
        listed = self._faults.file_names(is_urgent=self._is_hit)
        if self._is_hit or listed != self._listed:
            self._reload_crash_points(listed)
        if self._is_hit and _is_in_container(thread):
            syscalls.stop_thread(thread)
            raise OSError(errno.EIO, "the program has crashed")

    def stop_at_crash_point(self, thread: int, call: Call, names: list[str | None]) -> None:
        """Stop a program's ``thread`` if its file operation ``call`` matches an armed crash point.

        Raises OSError if the crash is to happen before the operation. ``names`` are the affected paths
        relative to the volume, with None for a removed file. For a rename, the new path comes last.
        """
        if not (paths := [name for name in names if name is not None]):
            return
        pattern = mask_variable_path_parts(paths[-1])
        site = DiskCallPattern(call, pattern)
        if site not in self._sites and not _is_in_container(thread):
            return
        count_disk_call(self._sites, site)
        self._seen.count(site)
        for stem, armed in self._points.items():
            if armed is None or (now := time.monotonic()) > armed.until or not _is_in_container(thread):
                continue
            *absolute, file = (posixpath.normpath(f"{armed.folder}/{path}") for path in (*paths, pattern))
            point = armed.chooser.crash_point_at(DiskCallPattern(call, file), absolute, armed.until - now)
            if point is not None:
                time.sleep(CALL_S)
                self._trigger_crash_point(stem, point, thread)
                return

    def _trigger_crash_point(self, stem: str, point: CrashPointSpec, thread: int) -> None:
        try:
            with open(self._faults.open_fault_file(stem + _ARMED, os.O_WRONLY), "a") as file:
                file.write(f"\n{json.dumps(asdict(point))}")
            directory = self._faults.directory
            os.rename(stem + _ARMED, stem + _HIT, src_dir_fd=directory, dst_dir_fd=directory)
        except FileNotFoundError:  # it was disarmed, or another volume was first
            return
        self._is_hit = True
        syscalls.stop_thread(thread)
        if point.when == "before":
            raise OSError(errno.EIO, "the program has crashed")

    def _reload_crash_points(self, listed: list[str]) -> None:
        points = {}
        for name in listed:
            stem, suffix = posixpath.splitext(name)
            if stem in self._points:
                points[stem] = self._points[stem]
            elif suffix in (_ARMED, _HIT):
                with contextlib.suppress(FileNotFoundError):
                    points[stem] = self._load_crash_point(name)
        self._points, self._listed = points, listed
        hits = (armed for stem, armed in points.items() if armed and stem + _HIT in listed)
        self._is_hit = any(time.monotonic() < armed.until + ABANDONED_S for armed in hits)

    def _load_crash_point(self, name: str) -> _ArmedCrashPoint | None:
        with open(self._faults.open_fault_file(name, os.O_RDONLY)) as file:
            folders, wanted, seed, until = json.loads(file.readline())
        if (folder := folders.get(self._faults.volume)) is None:
            return None
        chooser = CrashPointChooser(
            CrashPointSpec(**wanted), random.Random(f"{seed}/{folder}"), len(self._sites)
        )
        return _ArmedCrashPoint(folder, chooser, until)


def _is_in_container(thread: int) -> bool:
    """Return whether a thread belongs to a container, that is, to another PID namespace than the keeper's.

    This is false for the kernel's writeback, and for the keeper's own children, such as those of `docker cp`.
    """
    try:
        return os.readlink(f"/proc/{thread}/ns/pid") != os.readlink("/proc/self/ns/pid")
    except OSError:
        return False
