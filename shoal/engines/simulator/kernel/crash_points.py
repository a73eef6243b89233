"""Follows the disk calls of a simulated container in its data folders, and stops it at crash points."""

import asyncio
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field

from shoal.node.disk_faults.crash_points import (
    SITES_MAX,
    Call,
    CrashPointChooser,
    CrashPointSpec,
    DiskCallPattern,
    count_disk_call,
    mask_variable_path_parts,
)

SQLITE_INDEX = "-shm"
"""SQLite opens the index of its write-ahead log by a path that the shim does not see."""


@dataclass(slots=True, eq=False)
class SimulatedCrashPoint:
    """A crash point that can be hit until the event loop's time ``until``."""

    chooser: CrashPointChooser
    until: float
    is_armed: bool = True
    reached: CrashPointSpec | None = None
    is_closed: asyncio.Event = field(default_factory=asyncio.Event)

    def reached_crash_point(self) -> CrashPointSpec | None:
        """Return the disk call at which the program was stopped, if it was."""
        return self.reached

    def disarm(self) -> None:
        """Keep the point from being hit. A program that has reached it stays stopped."""
        self.is_armed = False

    def close(self) -> None:
        """Let the container's programs go on, if they have not been killed."""
        self.is_armed = False
        self.is_closed.set()


class DataFolderWatch:
    """What the Python programs of one container do in its data folders."""

    def __init__(self) -> None:
        self.volumes: dict[str, str] = {}
        """The name of each data folder's volume, by its path. It is empty until a Python program has run."""
        self.seen = Counter[DiskCallPattern]()
        self.points: list[SimulatedCrashPoint] = []
        self._opened: set[str] = set()

    def record_opened_file(self, name: str) -> None:
        """Record that code whose syncs the shim reports has opened a file with this name for writing."""
        if len(self._opened) < SITES_MAX:
            self._opened.add(mask_variable_path_parts(name))

    def sees_syncs_of(self, path: str) -> bool:
        """Return False for a file that only a C library has opened, which syncs it unseen."""
        name = mask_variable_path_parts(path.rpartition("/")[2].removesuffix(SQLITE_INDEX))
        return name in self._opened or len(self._opened) >= SITES_MAX

    async def wait_while_crashed(self) -> None:
        """Block while the container has hit a crash point. Normally, its kill ends the caller."""
        for point in self.points:
            if point.reached is not None:
                await point.is_closed.wait()

    async def before_call(self, call: Call, paths: Sequence[str]) -> bool:
        """Count a call, and block if the crash comes before it. Return whether the crash comes after it.

        ``paths`` are absolute. For a rename, the new path comes last.
        """
        folders = [folder for folder in self.volumes if f"{paths[-1]}/".startswith(f"{folder}/")]
        if not folders:
            return False
        await self.wait_while_crashed()
        folder = max(folders, key=len)
        site = DiskCallPattern(call, folder + mask_variable_path_parts(paths[-1].removeprefix(folder)))
        count_disk_call(self.seen, site)
        self.points = [point for point in self.points if not point.is_closed.is_set()]
        for point in self.points:
            left_s = point.until - asyncio.get_running_loop().time()
            if point.is_armed and left_s >= 0:
                point.reached = point.chooser.crash_point_at(site, list(paths), left_s)
                if point.reached is not None:
                    if point.reached.when == "before":
                        await point.is_closed.wait()
                    return point.reached.when == "after"
        return False
