"""Injects faults into the data folders of one node of this machine (see node/keeper/disk/)."""

import itertools
import shutil
import time
from pathlib import Path

from shoal.node.disk_faults.crash_points import CrashPointSpec, DiskCallPattern
from shoal.node.disk_faults.ext4 import DiskModel
from shoal.node.keeper.disk import copies, seen_calls, status, sync_relay
from shoal.node.keeper.disk.crash_files import CrashPointFile
from shoal.node.keeper.disk.fault_files import DiskFault, DiskFaultInjectionFile
from shoal.system.machine import timeouts

WRITE_BACK_S = 10.0


class HostDisks:
    """The data folders of a host, by the names of their volumes. Every method can raise OSError.

    It works while the node is dead or frozen. Times are durations, because the caller may have another clock.
    """

    def __init__(self, directory: Path) -> None:
        self._directory, self._volumes = directory, directory / "volumes"
        self._is_copying = False
        self._numbers = itertools.count()
        self._faults: dict[int, DiskFaultInjectionFile] = {}
        self._crash_points: dict[int, CrashPointFile] = {}

    def watched_volumes(self) -> list[str]:
        """Return the names of the volumes that are data folders."""
        if not (self._directory / status.RELAY_LOCK).exists():
            return []
        return [disk.parent.name for disk in self._directory.glob(f"volumes/*/{status.DISK}")]

    def log_of_dead_server(self, started_within_ns: int) -> str:
        """Return the path of the keeper's log if a FUSE server that is not older has died; otherwise ""."""
        since_ns = time.time_ns() - started_within_ns
        for volume in self.watched_volumes():
            server = status.read(self._volumes / volume)
            if server is None or server.started_ns < since_ns:
                continue
            if not (server.is_served and status.is_file_locked(self._directory / status.RELAY_LOCK)):
                return str(self._directory / "keeper.log")
        return ""

    def inject_fault(self, volumes: list[str], lasts_s: float, delay_s: float, errno: int) -> int:
        """Make ``volumes``, or all volumes, slow, full or failing. Return the fault's number."""
        number, fault = next(self._numbers), DiskFault(volumes, time.time() + lasts_s, delay_s, errno)
        self._faults[number] = DiskFaultInjectionFile(self._directory, fault)
        return number

    def affected_call_count(self, fault: int) -> int:
        """Return how many writes and syncs a fault has delayed or refused."""
        return self._faults[fault].affected_call_count()

    def end_fault(self, fault: int) -> int:
        """End and forget a fault. Return how many calls it has affected."""
        file = self._faults.pop(fault)
        file.end_fault()
        return file.affected_call_count()

    def arm_crash_point(
        self, folders: dict[str, str], wanted: CrashPointSpec, seed: str, within_s: float
    ) -> int:
        """Arm a crash point, and return its number. ``folders`` has each volume's path in the container."""
        number = next(self._numbers)
        self._crash_points[number] = CrashPointFile(self._directory, folders, wanted, seed, within_s)
        return number

    def reached_crash_point(self, point: int) -> CrashPointSpec | None:
        """Return the call at which a crash point has stopped the program, if it has."""
        file = self._crash_points.get(point)
        return None if file is None else file.reached_crash_point()

    def disarm_crash_point(self, point: int) -> None:
        """Keep a crash point from triggering. A program that has reached it stays stopped."""
        self._crash_points[point].disarm()

    def remove_crash_point(self, point: int) -> None:
        """Remove a crash point, so that its volumes accept writes again."""
        if (file := self._crash_points.pop(point, None)) is not None:
            file.close()

    def seen_disk_calls(self, volume: str) -> list[tuple[DiskCallPattern, int]]:
        """Return each kind of call that a volume has seen, with its count. Paths are relative."""
        return list(seen_calls.read(self._volumes / volume).items())

    def write_back(self) -> None:
        """Make the changes in all mounted volumes durable. The host must not be frozen."""
        if status.is_file_locked(self._directory / status.RELAY_LOCK):
            sync_relay.request_sync(self._directory, WRITE_BACK_S * timeouts.timeout_scale_factor())

    def cut_power(self, volume: str, model: DiskModel) -> status.FuseVolumeStatus | None:
        """Make a volume lose unsynced changes at its next mount. Return its counters; None if it has none."""
        if (counters := status.read(self._volumes / volume)) is not None:
            status.mark_power_cut(self._volumes / volume, model)
        return counters

    def lost_changes(self, volume: str, mount: int) -> status.LostChanges | None:
        """Return what a volume lost when a power failure ended a mount; None until its next mount."""
        return status.changes_lost_in_power_failure(self._volumes / volume, mount)

    def copy_during(self, period: tuple[float, float] | None) -> None:
        """Copy the data folders of the containers that start in a period, in seconds from now, or never.

        This removes the earlier copies that nobody has taken.
        """
        self._is_copying = period is not None
        (self._directory / copies.WANTED).unlink(missing_ok=True)
        if (self._directory / copies.COPIES).exists():
            shutil.rmtree(self._directory / copies.COPIES)
        if period is not None:
            now_ns, (from_s, until_s) = time.monotonic_ns(), period
            copies.request_copies(self._directory, now_ns + int(from_s * 1e9), now_ns + int(until_s * 1e9))

    def take_copy(self) -> tuple[float, bytes] | None:
        """Remove one copy of a data folder, and return its age in seconds and its ZIP file."""
        for file in (self._directory / copies.COPIES).glob("*.zip"):
            archive = file.read_bytes()
            file.unlink()
            return (time.monotonic_ns() - int(file.stem)) / 1e9, archive
        return None

    def close(self) -> None:
        """Remove the crash points, which would block their volumes. Faults end by themselves."""
        for point in list(self._crash_points):
            self.remove_crash_point(point)
        if self._is_copying:
            self.copy_during(None)
