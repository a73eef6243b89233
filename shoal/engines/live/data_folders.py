"""Injects crash points and power failures into a container's data folders, and reports the lost writes."""

import asyncio
import posixpath
from contextlib import suppress
from dataclasses import dataclass

from shoal.cluster.hosts.client import HostUnreachable
from shoal.cluster.hosts.disks import HostDisks
from shoal.node.disk_faults.crash_points import CrashPointSpec, DiskCallPattern
from shoal.node.disk_faults.ext4 import DiskModel
from shoal.node.keeper.disk import fault_files, status
from shoal.scenario.results.fault_effects import counted, list_paths
from shoal.scenario.schema.crash_point import CrashPoint
from shoal.scenario.validation.data_folders import ADVICE
from shoal.testbed.interface import PowerFailureDataLoss, Unsupported


@dataclass(frozen=True, slots=True)
class LiveDataFolderFaultInjector:
    """Injects crash points and power failures into the data folders of one container on a live cluster."""

    name: str
    disks: HostDisks
    volumes: dict[str, str]
    """The name of each watched volume, by its path in the container."""
    data_folders: tuple[str, ...]
    """The paths that the user has named as data. The other volumes are watched unasked."""
    is_running: bool

    async def arm_crash_point(
        self, point: CrashPoint, seed: str, tried: tuple[str, ...] = ()
    ) -> _ArmedCrashPoint:
        """Arrange for the container's program to be stopped at the file operation that ``point`` describes.

        Raises Unsupported.
        """
        folders = {volume: path for path, volume in self.volumes.items()}
        wanted = CrashPointSpec(point.when, point.call, point.file, point.nth, tried if point.sweep else None)
        try:
            armed = _ArmedCrashPoint(
                self.disks, self.disks.arm_crash_point(folders, wanted, seed, float(point.within))
            )
        except OSError as error:
            raise Unsupported(f"the crash point cannot be written for {self.name}: {error}") from None
        try:
            await asyncio.sleep(fault_files.NOTICE_S)
        except asyncio.CancelledError:
            armed.close()
            raise
        return armed

    def seen_disk_calls(self) -> dict[DiskCallPattern, int]:
        """Return how often the folders have seen each kind of call. Raises Unsupported."""
        try:
            return {
                DiskCallPattern(site.call, posixpath.normpath(f"{path}/{site.file}")): count
                for path, volume in self.volumes.items()
                for site, count in self.disks.seen_disk_calls(volume)
            }
        except OSError as error:
            raise Unsupported(f"the disk calls of {self.name} cannot be read: {error}") from None

    def cut_power(self, model: DiskModel) -> PowerFailureDataLoss:
        """Inject a power failure: at its next start, the container loses its unsynced writes."""
        losses = []
        for path, volume in self.volumes.items():
            if (counters := self.disks.cut_power(volume, model)) is not None:
                losses.append(_VolumeDataLoss(path, self.disks, volume, counters))
        has_writes, idle = any(loss.counters.writes for loss in losses), ""
        if self.data_folders and not has_writes:
            folders = " or ".join(self.volumes)
            idle = f"{self.name} wrote nothing to {folders}: cut the power later, or {ADVICE}"
        return PowerFailureDataLoss(
            idle,
            lambda: "; ".join(f"{self.name} {loss.describe()}" for loss in losses),
            lambda: any(
                lost and lost.needs_strict_model for lost in map(_VolumeDataLoss.lost_changes, losses)
            ),
            lambda: "; ".join(f"{calls} in {loss.path}" for loss in losses if (calls := loss.undone_calls())),
            lambda: [path for loss in losses for path in loss.lost_paths()],
            has_writes=has_writes,
        )


@dataclass(frozen=True, slots=True)
class _ArmedCrashPoint:
    """A crash point that is armed on a host."""

    disks: HostDisks
    number: int

    def reached_crash_point(self) -> CrashPointSpec | None:
        return self.disks.reached_crash_point(self.number)

    def disarm(self) -> None:
        self.disks.disarm_crash_point(self.number)

    def close(self) -> None:
        with suppress(HostUnreachable):  # the host removes it when the connection ends
            self.disks.remove_crash_point(self.number)


@dataclass(slots=True)
class _VolumeDataLoss:
    """The data that a volume loses in a power failure, with its write counters at that moment."""

    path: str
    disks: HostDisks
    volume: str
    counters: status.FuseVolumeStatus
    _lost: status.LostChanges | None = None

    def lost_changes(self) -> status.LostChanges | None:
        """Return the changes that the volume lost in the power failure.

        They are known only once the container has restarted. Until then, return None.
        """
        with suppress(HostUnreachable):  # that makes the run undecided (crash_logs.py)
            self._lost = self._lost or self.disks.lost_changes(self.volume, self.counters.mounts)
        return self._lost

    def lost_paths(self) -> list[str]:
        """Return the first paths in the container that have lost a change, once they are known."""
        lost = self.lost_changes()
        return [f"{self.path}/{path}" for path in lost.paths] if lost else []

    def undone_calls(self) -> str:
        """Name the calls that the power failure undid; "" if there are none, or they are not known yet."""
        lost = self.lost_changes()
        return list_paths(lost.undone, lost.undone_total) if lost else ""

    def describe(self) -> str:
        """Describe how much of the volume was unsynced at the power failure, and which files lost data."""
        counters, writes = self.counters, counted(self.counters.writes, "write")
        text = f"had nothing to lose in {self.path}, after {writes}"
        if counters.files or counters.names:
            unsynced = f"{counted(counters.files, 'file')} and {counted(counters.names, 'name')}"
            text = f"had not synced {unsynced} in {self.path}, after {writes}"
            if lost := self.lost_changes():
                paths = list_paths(lost.paths, lost.total)
                text += f", and lost changes of {paths}" if paths else ", but lost nothing"
                if lost.needs_strict_model:
                    text += " (only in the strict disk model)"
                if lost.undone:
                    text += f": the power failure undid {self.undone_calls()}"
        if counters.written_back:
            text += (
                f" (its undo log was full {counted(counters.written_back, 'time')}, and then kept changes)"
            )
        return text
