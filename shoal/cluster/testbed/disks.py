"""Injects faults into the data folders of a live cluster, and finds out what a power failure did to them.

It reads and writes files in the nodes' directories (node/edge/keeper/disk/), so a node need not answer.
"""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass
from functools import partial
from pathlib import Path, PurePosixPath
from urllib.parse import quote

from shoal import timeouts
from shoal.judge.verdict import Verdict
from shoal.node.edge.keeper.disk import fault_files, status
from shoal.node.model.mount import DATA_LABEL
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.schema.model import DiskStep
from shoal.scenario.validation.data_folders import ADVICE
from shoal.scenario.worlds.testbed import DataLoss, Outcome, Unsupported

ASK_S = 5.0
"""How long a node may take to list its containers. Without an answer, the last list counts."""
OUTSIDE_MAX = 3
"""How many files outside the data folders are named."""
_DELETED = 2


@dataclass(frozen=True, slots=True)
class _Container:
    """A container with data folders."""

    volumes: dict[str, Path]
    """The directory of each watched volume, by its path in the container."""
    outside: list[str]
    """The files that it has written to its own layer."""


class LiveDisks:
    """The data folders of the nodes in ``directories``. ``get`` sends a node a GET request."""

    def __init__(
        self, directories: Mapping[str, Path], get: Callable[[str, str], Awaitable[Outcome]]
    ) -> None:
        self._directories, self._get = directories, get
        self._containers: dict[str, dict[str, _Container]] = {node: {} for node in directories}
        self._faults: dict[fault_files.FaultFile, str] = {}
        """The id of each."""
        self._since_ns = dict.fromkeys(directories, time.time_ns())
        """By node: servers that began after this time must be alive."""
        self._away: set[str] = set()
        self._deaths: dict[str, None] = {}
        self._taken = 0

    # -- faults -----------------------------------------------------------------------------------

    async def disturb(self, node: str, step: DiskStep) -> Callable[[], int]:
        """Start the fault of a step, and return a function that counts its hits. Raises Unsupported."""
        await self._list(node)
        found = self._containers[node]
        if not found or (step.container and step.container not in found):
            raise Unsupported(f"real programs on {step.container or node} notice no `disk` step: {ADVICE}")
        volumes = [one.name for one in found[step.container].volumes.values()] if step.container else []
        now = time.time()
        self._heal([one for one in self._faults if one.fault.until + one.fault.delay_s < now])
        fault = fault_files.DiskFault(volumes, now + step.lasts, float(step.delay), step.error)
        try:
            file = fault_files.FaultFile(self._directories[node], fault)
        except OSError as error:
            raise Unsupported(f"the fault cannot be written for {node}: {error}") from None
        self._faults[file] = step.id
        await asyncio.sleep(fault_files.NOTICE_S)
        return file.hits

    async def heal(self, ids: tuple[str, ...] = ()) -> None:
        """End the faults of this object that have these ids, or all."""
        if faults := [one for one, name in self._faults.items() if not ids or name in ids]:
            self._heal(faults)
            await asyncio.sleep(fault_files.NOTICE_S)

    def _heal(self, faults: list[fault_files.FaultFile]) -> None:
        for fault in faults:
            fault.heal()
            del self._faults[fault]

    # -- nodes that go and come -------------------------------------------------------------------

    async def going(self, node: str) -> None:
        """Look at a node for the last time before it is killed, frozen or restarted."""
        await self._list(node, with_files=True)
        self._check(node)
        self._away.add(node)

    def back(self, node: str, *, since_ns: int = 0) -> None:
        """Record that a node answers again. ``since_ns`` is when its new run began, if it has one."""
        self._away.discard(node)
        self._since_ns[node] = max(self._since_ns[node], since_ns)

    def losses(self, node: str) -> dict[str, DataLoss]:
        """Return what a node that was just killed had not synced, by container."""
        losses = {}
        for name, container in self._containers[node].items():
            found = {path: (volume, status.read(volume)) for path, volume in container.volumes.items()}
            known = {path: (volume, one) for path, (volume, one) in found.items() if one is not None}
            elsewhere = _some(container.outside, len(container.outside), OUTSIDE_MAX)
            idle = ""
            if not any(one.writes for _, one in known.values()):
                idle = f"{name} wrote nothing to {' or '.join(container.volumes)}"
                idle += f", but to {elsewhere}: {ADVICE}" if elsewhere else ": cut the power later"
            losses[name] = DataLoss(idle, partial(_describe, name, known, elsewhere, {}))
        return losses

    def take_deaths(self) -> Verdict:
        """Return the servers that have died since the last call, as reasons for no verdict."""
        for node in self._directories:
            self._check(node)
        new, self._taken = tuple(self._deaths)[self._taken :], len(self._deaths)
        return Verdict(undecided=new)

    def _check(self, node: str) -> None:
        directory = self._directories[node]
        for volume in self._watched(node) if node not in self._away else ():
            found = status.read(volume)
            if found is None or found.started_ns < self._since_ns[node]:
                continue
            if not (found.is_served and status.is_locked(directory / status.RELAY_LOCK)):
                what = f"a process that serves the data folders of {node} has died"
                self._deaths[f"{what}: see {directory / 'keeper.log'}"] = None

    def _watched(self, node: str) -> list[Path]:
        if not (self._directories[node] / status.RELAY_LOCK).exists():
            return []
        return [disk.parent for disk in self._directories[node].glob(f"volumes/*/{status.DISK}")]

    async def _list(self, node: str, *, with_files: bool = False) -> None:
        """Ask a node for its containers with data folders, unless it is away or has none."""
        if node in self._away or not (watched := {volume.name: volume for volume in self._watched(node)}):
            return
        containers = {}
        query = quote(json.dumps({"label": [DATA_LABEL]}))
        if (answer := await self._ask(node, f"/containers/json?all=1&filters={query}")) is None:
            return
        for one in json.loads(answer):
            mounts = {mount["Destination"]: mount.get("Name") for mount in one["Mounts"]}
            volumes = {path: watched[name] for path, name in mounts.items() if name in watched}
            changes = await self._ask(node, f"/containers/{one['Id']}/changes") if with_files else None
            paths = {each["Path"] for each in json.loads(changes or "[]") or () if each["Kind"] != _DELETED}
            folders = {str(parent) for path in paths for parent in PurePosixPath(path).parents}
            if volumes:
                outside = sorted(paths - folders - mounts.keys())
                containers[one["Names"][0].lstrip("/")] = _Container(volumes, outside)
        self._containers[node] = containers

    async def _ask(self, node: str, path: str) -> str | None:
        try:
            async with timeouts.timeout(ASK_S):
                outcome = await self._get(node, path)
        except TimeoutError:
            return None
        return outcome.text if outcome.code == 200 else None


def _describe(
    name: str,
    known: Mapping[str, tuple[Path, status.Status]],
    elsewhere: str,
    lost: dict[str, tuple[int, list[str]]],
) -> str:
    """Say what a container had not synced, and once it has started again, what it lost. ``lost`` caches."""
    parts = []
    for path, (volume, one) in known.items():
        text = f"{name} had synced all of its {counted(one.writes, 'write')} to {path}"
        if one.files or one.names:
            unsynced = f"{counted(one.files, 'file')} and {counted(one.names, 'name')}"
            text = f"{name} had not synced {unsynced} in {path}, after {counted(one.writes, 'write')}"
            if path not in lost and (found := status.lost_after(volume, one.mounts)) is not None:
                lost[path] = found
            if path in lost:
                count, paths = lost[path]
                text += f", and lost changes of {_some(paths, count, len(paths)) or 'none'}"
                if count and one.names > 1:
                    text += " (names are lost in any order, as POSIX allows; ext4 and XFS keep their order)"
        if one.written_back:
            text += f" (its undo log was full {counted(one.written_back, 'time')}, and then kept changes)"
        parts.append(text)
    return "; ".join(parts + ([f"it keeps what it wrote elsewhere: {elsewhere}"] if elsewhere else []))


def _some(paths: list[str], count: int, most: int) -> str:
    shown = ", ".join(path if path.isprintable() else ascii(path) for path in paths[:most])
    return shown + (f" and {count - most:,} more" if count > most else "")
