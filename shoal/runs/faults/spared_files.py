"""Finds the files that a power failure could not reach, and records a gap if a check may have relied on them.

Real programs lose unsynced data only in watched volumes. Their other files survive, whether synced or not.
So does every file that a stub writes. Such a file is taken for data unless it looks like a log or a
configuration. Looks can deceive, so even that one counts if the container may have read it back.
"""

import asyncio
import math
from collections.abc import Collection, Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase

from shoal.docker.deployment.processes import read_processes, read_unwatched_files
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.access import is_path_in_folders
from shoal.node.model.gaps import Gap
from shoal.runs.faults.named_files import NamedFiles
from shoal.runs.faults.record import Fault, FaultHistory
from shoal.scenario.results.fault_effects import list_paths
from shoal.system.advice.suggestions import real_programs_switch
from shoal.testbed.interface import Testbed

SYSTEM_FOLDERS = ("/etc", "/run", "/var/run")
"""Entrypoints change files there once, at the first start."""
LOG_FOLDERS = ("/var/cache", "/var/log")
LEFTOVERS = (
    "/dev/*",
    "*.pid",
    "*.lock",
    "*.pyc",
    "*/.*_history",
    "*/.mongodb/*",
    "*/.npm/*",
    "*/hsperfdata_*/*",
)
"""What runtimes and command-line clients leave behind."""
START_S = 3.0
"""How long after its start a container may still be writing its configuration."""
TICK_S = 0.05
"""The kernel stamps files with a coarse clock, so a write can seem this much older."""
FILES_SHOWN = 3
REMEDY = "name the folder in `data`"
STUB_REMEDY = (
    f"a stub wrote there, so {REMEDY} and play real programs, with {real_programs_switch()} for a scenario, "
    "or shoal.live() for a script"
)


@dataclass(frozen=True, slots=True)
class _Listing:
    """The unwatched files of a container at one moment. Times are seconds since the start of the run."""

    at: float
    started: float
    modified: dict[str, float]
    unread: dict[str, float]
    """When each file was created that nobody has read."""
    open_files: Collection[str]
    is_of_stubs: bool

    def looks_like_data(self, path: str, *, has_watched_data: bool) -> bool:
        """Return whether a file counts even if nobody has read it.

        If a container has data in watched volumes, only those other files do that it keeps writing.
        """
        if is_path_in_folders(path, *SYSTEM_FOLDERS, *LOG_FOLDERS) or "/.cache/" in path:
            return False
        if not has_watched_data:
            return True
        is_kept_up = self.is_written_at_work(path) or 0 <= self.modified[path] < self.started - TICK_S
        return is_kept_up and "/logs/" not in path

    def is_written_at_work(self, path: str) -> bool:
        """Return whether a file is open for writing, or was written after the container had started up."""
        return path in self.open_files or self.modified.get(path, -math.inf) >= max(0, self.started + START_S)


def _may_be_read_back(
    path: str, before: _Listing, after: _Listing, installed_at: float, failed_at: float
) -> bool:
    """Return whether a container may have read what it had written to a file before a power failure.

    Both listings are the same if there is none from before the failure.
    """
    if path not in after.modified:  # it may have been read first
        return before.is_written_at_work(path)
    replaced_from = after.started + START_S if before is after else before.at
    if after.unread.get(path, math.inf) < replaced_from:
        return False
    is_inherited = installed_at - TICK_S <= after.modified[path] < failed_at
    if is_inherited and not is_path_in_folders(path, *SYSTEM_FOLDERS):
        return True
    return before.is_written_at_work(path) or after.is_written_at_work(path)


def _is_leftover(path: str) -> bool:
    return any(fnmatchcase(path, pattern) for pattern in LEFTOVERS)


class SparedFiles:
    """Knows which files the containers of a run have written beyond the reach of its power failures."""

    def __init__(self, testbed: Testbed, docker: DockerClient, faults: FaultHistory) -> None:
        self._testbed, self._docker, self._faults = testbed, docker, faults
        self.is_wanted = False
        """Whether the run is known to check data, so that it pays to look before each kill of a host."""
        self.named = NamedFiles()
        """The files that the checks of the run name."""
        self.installed_at = 0.0
        """Files from before this time count as synced. `setup` comes later, because it may write data."""
        self._listings: dict[str, _Listing] = {}
        """For each container, its files before the latest kill of its host."""

    async def look_before_kill(self, node: str) -> None:
        """List the files of a host's containers, which may be gone or changed when the run ends."""
        if not self.is_wanted:
            return
        names = [name for name, placed in self._docker.containers.items() if placed.node == node]
        for name, listing in zip(names, await asyncio.gather(*map(self._list_files, names)), strict=True):
            if listing is not None:
                self._listings[name] = listing

    async def find_gaps(self, known: Collection[str]) -> list[Gap]:
        """Return a gap for each container that has come back from a power failure with unreached files.

        The containers ``known`` are left out, because it is known where they keep their data.
        """
        gaps = []
        for name, faults in self._power_failures_by_container().items():
            if name not in known:
                gaps += await self._find_gaps_of(name, faults)
        return gaps

    async def _find_gaps_of(self, name: str, faults: list[Fault]) -> list[Gap]:
        losses = [fault.losses[name] for fault in faults if name in fault.losses]
        if reasons := [loss.why_not_tried for loss in losses if loss.why_not_tried]:
            return [Gap("dropped", reasons[0])]
        latest = await self._list_files(name)
        if latest is not None and latest.started < faults[0].began:
            return []  # it has stayed down, so nobody has read its files
        listing = self._listings.get(name, latest)
        # A simulated host always tells, unless the container is gone.
        if listing is None and self._can_ask(name) and self._testbed.world != "simulated":
            what = f"the host of {name} has not told which files its power failure could reach"
            return [Gap("dropped", what, "start the cluster again, and repeat the run")]
        if listing is None:
            return []
        files = sorted(self._files_with_data(listing, latest or listing, name, faults))
        if not files:
            return []
        return [
            Gap(
                "dropped",
                f"a power failure could lose nothing of {list_paths(files, len(files), FILES_SHOWN)} "
                f"in {name}, whether synced or not",
                STUB_REMEDY if listing.is_of_stubs else REMEDY,
            )
        ]

    def _files_with_data(
        self, before: _Listing, after: _Listing, name: str, faults: list[Fault]
    ) -> Iterator[str]:
        has_watched_data = any(fault.losses[name].has_writes for fault in faults if name in fault.losses)
        failed_at = max((fault.began for fault in faults if fault.began <= after.started), default=-math.inf)
        for path in before.modified:
            # A client that gets the folder of a socket does not read the lock beside it.
            if _is_leftover(path) and not self.named.has_file(path):
                continue
            if (
                self.named.has_file(path)
                or self.named.has_folder_of(path)
                or before.looks_like_data(path, has_watched_data=has_watched_data)
                or _may_be_read_back(path, before, after, self.installed_at, failed_at)
            ):
                yield path

    def _power_failures_by_container(self) -> dict[str, list[Fault]]:
        failures: dict[str, list[Fault]] = {}
        for fault in self._faults.faults.values():
            if fault.ended is not None:
                for name in fault.powerless:
                    failures.setdefault(name, []).append(fault)
        return failures

    def _can_ask(self, name: str) -> bool:
        """Return whether a host can list a container's files."""
        placed = self._docker.containers.get(name)
        if placed is None:
            return False
        return not self._faults.is_node_unavailable(placed.node)

    async def _list_files(self, name: str) -> _Listing | None:
        if not self._can_ask(name):
            return None
        files = await read_unwatched_files(self._docker, name)
        if files is None:
            return None
        now = self._testbed.now()
        modified = {path: now - age_s for path, age_s in files.ages_s.items()}
        unread = {path: now - age_s for path, age_s in files.unread_ages_s.items()}
        open_files = set()
        if modified and not files.is_of_stubs:
            processes = (await read_processes(self._docker, name)).processes
            open_files = {path for process in processes for path in process.written_files}
        return _Listing(now, now - files.started_ago_s, modified, unread, open_files, files.is_of_stubs)
