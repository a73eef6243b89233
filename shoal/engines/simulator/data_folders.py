"""Injects crash points and power failures into the data folders of a simulated container."""

import asyncio
import random
from collections.abc import Mapping
from dataclasses import dataclass, replace

from shoal.engines.simulator.kernel.crash_points import SimulatedCrashPoint
from shoal.engines.simulator.kernel.disk import SimulatedDisk
from shoal.engines.simulator.kernel.durability import UndoneChanges
from shoal.node.disk_faults.crash_points import CrashPointChooser, CrashPointSpec, DiskCallPattern
from shoal.node.disk_faults.ext4 import DiskModel
from shoal.scenario.results.fault_effects import list_paths
from shoal.scenario.schema.crash_point import CrashPoint
from shoal.testbed.interface import PowerFailureDataLoss, Unsupported


@dataclass(frozen=True, slots=True)
class SimulatedDataFolders:
    """The data folders of the container ``name`` (a DataFolderFaultInjector)."""

    name: str
    disk: SimulatedDisk
    rng: random.Random

    async def arm_crash_point(
        self, point: CrashPoint, seed: str, tried: tuple[str, ...] = ()
    ) -> SimulatedCrashPoint:
        """Arrange for the container's Python programs to be stopped at a disk call."""
        watch = self.disk.watch_of(self.name)
        wanted = CrashPointSpec(point.when, point.call, point.file, point.nth, tried if point.sweep else None)
        chooser = CrashPointChooser(wanted, random.Random(seed), len(watch.seen))
        armed = SimulatedCrashPoint(chooser, asyncio.get_running_loop().time() + point.within)
        watch.points.append(armed)
        return armed

    def seen_disk_calls(self) -> dict[DiskCallPattern, int]:
        """Return how often the folders have seen each kind of call."""
        return dict(self.disk.watch_of(self.name).seen)

    def cut_power(self, model: DiskModel) -> PowerFailureDataLoss:
        """Undo unsynced changes by the strict model. Raises Unsupported for another model."""
        if model != "strict":
            raise Unsupported("the simulator has only the strict disk model: use the guest kernel")
        if why_not_tried := self._why_not_tried():
            sentence = (
                f"{self.name} gets no power failures or crash points, because {why_not_tried}: add --guest"
            )
            return PowerFailureDataLoss("", lambda: "it was only killed", why_not_tried=sentence)
        watch = self.disk.watch_of(self.name)
        undone = {
            path: self.disk.volume(volume).simulate_power_failure(self.rng)
            for path, volume in watch.volumes.items()
        }
        loss = data_loss_of(self.name, undone)
        if watch.seen or any(any(self.disk.volume(name).folder.iterdir()) for name in watch.volumes.values()):
            return loss
        if loss.lost_paths():
            return loss
        return replace(loss, idle=f"{self.name} wrote nothing to {' or '.join(undone)}: check its `data`")

    def _why_not_tried(self) -> str:
        """Say why a power failure would lose the wrong data here, or return ""."""
        watch = self.disk.watch_of(self.name)
        if not watch.volumes:
            return "the simulator follows only the disk calls of Python programs"
        for folder, volume in watch.volumes.items():
            for path in self.disk.volume(volume).unsynced_files():
                if not watch.sees_syncs_of(path):
                    return f"a C library writes to {folder}, and the simulator does not see its syncs"
        return ""


def data_loss_of(container: str, undone: Mapping[str, UndoneChanges]) -> PowerFailureDataLoss:
    """Describe what a power failure has undone in a container's data folders, which are given by path."""
    calls = "; ".join(
        f"{list_paths(changes.calls, len(changes.calls))} in {folder}"
        for folder, changes in undone.items()
        if changes.calls
    )
    paths = [f"{folder}/{path}" for folder, changes in undone.items() for path in changes.paths]
    text = f"{container} lost {calls}" if calls else f"{container} lost nothing in {' or '.join(undone)}"
    return PowerFailureDataLoss("", lambda: text, undone_calls=lambda: calls, lost_paths=lambda: paths)
