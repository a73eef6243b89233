"""Injects faults into the data folders of a live cluster, and finds out what a power failure did to them."""

import asyncio
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace

from shoal.cluster.hosts.client import HostUnreachable
from shoal.cluster.hosts.disks import HostDisks
from shoal.cluster.hosts.host import Host
from shoal.cluster.record import ClusterError
from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.engines.live.data_folders import LiveDataFolderFaultInjector
from shoal.judge.verdict import Verdict
from shoal.node.disk_faults.ext4 import DiskModel
from shoal.node.errors import Conflict, Unavailable
from shoal.node.keeper.disk import fault_files
from shoal.node.model.access import is_path_in_folders
from shoal.node.model.mount import DATA_LABEL, VOLUMES_LABEL
from shoal.scenario.schema.model import DiskStep
from shoal.scenario.validation.data_folders import ADVICE
from shoal.system.machine import timeouts
from shoal.testbed.interface import PowerFailureDataLoss, Unsupported

ASK_S = 5.0
"""How long a node may take to list its containers. Without an answer, the last list counts."""


@dataclass(eq=False, slots=True)
class _InjectedFault:
    """A disk fault on a host. If the host is lost, the run is undecided (crash_logs.py)."""

    disks: HostDisks
    number: int
    over_at: float
    """The monotonic time after which it holds no call any more."""
    hits: int = 0
    has_ended: bool = False

    def affected_call_count(self) -> int:
        if not self.has_ended:
            with suppress(HostUnreachable):
                self.hits = self.disks.affected_call_count(self.number)
        return self.hits

    def end_fault(self) -> None:
        self.has_ended = True
        with suppress(HostUnreachable):
            self.hits = self.disks.end_fault(self.number)


class LiveDiskFaultInjector:
    """Injects faults into the data folders of ``hosts``."""

    def __init__(self, hosts: Mapping[str, Host], transport: api.Transport) -> None:
        self._hosts, self._transport = hosts, transport
        self._containers: dict[str, dict[str, LiveDataFolderFaultInjector]] = {node: {} for node in hosts}
        self._faults: dict[_InjectedFault, str] = {}
        """Maps each injected fault to the id of its step."""
        self._since_ns = dict.fromkeys(hosts, time.time_ns())
        """For each node, a Unix time: the FUSE servers that started after it are expected to be alive."""
        self._away: set[str] = set()
        self._deaths: dict[str, None] = {}
        self._taken = 0

    # -- faults -----------------------------------------------------------------------------------

    async def inject_fault(self, node: str, step: DiskStep) -> Callable[[], int]:
        """Inject the disk fault of a scenario step on a node. Raises Unsupported.

        Return a function that tells how many file operations the fault has affected.
        """
        await self._refresh_containers(node)
        containers = self._containers[node]
        if not containers or (step.container and step.container not in containers):
            raise Unsupported(f"real programs on {step.container or node} notice no `disk` step: {ADVICE}")
        volumes = list(containers[step.container].volumes.values()) if step.container else []
        disks, now = self._hosts[node].disks, time.monotonic()
        self._remove_faults([injected for injected in self._faults if injected.over_at < now])
        try:
            number = disks.inject_fault(volumes, float(step.lasts), step.delay_s, step.injected_errno)
        except OSError as error:
            raise Unsupported(f"the fault cannot be written for {node}: {error}") from None
        fault = _InjectedFault(disks, number, time.monotonic() + step.lasts + step.delay_s)
        self._faults[fault] = step.id
        await asyncio.sleep(fault_files.NOTICE_S)
        return fault.affected_call_count

    async def folders_of_container(self, node: str, name: str) -> LiveDataFolderFaultInjector:
        """Return the data folders of a container that is about to crash. Raises Unsupported and NodeError."""
        if node in self._away:
            raise Unavailable(f"{node} is down or frozen: choose a time at which the host runs")
        await self._refresh_containers(node)
        if (folders := self._containers[node].get(name)) is None:
            raise Unsupported(f"`point` and `power` do nothing to {name}: {ADVICE}")
        for other in self._containers[node].values():
            if other.name == name or not other.is_running:
                continue
            own = {
                path: volume
                for path, volume in folders.volumes.items()
                if volume not in other.volumes.values()
            }
            if any(is_path_in_folders(path, *folders.data_folders) for path in folders.volumes.keys() - own):
                raise Conflict(f"{name} shares a data folder with {other.name}: kill {node} instead")
            folders = replace(folders, volumes=own)  # a volume cannot lose power under a running container
        return folders

    def write_back(self) -> None:
        """Make the changes in the data folders of all running hosts durable. Raises Unsupported."""
        for node, host in self._hosts.items():
            try:
                if node not in self._away and host.disks.watched_volumes():
                    host.disks.write_back()
            except (OSError, ClusterError) as error:
                raise Unsupported(f"the data folders of {node} cannot be synced: {error}") from None

    async def end_faults(self, ids: tuple[str, ...] = ()) -> None:
        """Heal the injected disk faults with these ids, or all of them if no id is given."""
        if faults := [fault for fault, name in self._faults.items() if not ids or name in ids]:
            self._remove_faults(faults)
            await asyncio.sleep(fault_files.NOTICE_S)

    def _remove_faults(self, faults: list[_InjectedFault]) -> None:
        for fault in faults:
            fault.end_fault()
            del self._faults[fault]

    # -- nodes that go and come -------------------------------------------------------------------

    async def prepare_for_node_stop(self, node: str) -> None:
        """Prepare for a node being killed, frozen or restarted, while it can still be queried.

        Remember its containers with data folders, and check that the FUSE servers of those folders are alive.
        """
        await self._refresh_containers(node)
        self._check_fuse_servers(node)
        self._away.add(node)

    def mark_node_up(self, node: str, *, since_ns: int = 0) -> None:
        """Record that a node has been resumed or restarted.

        For a restart, ``since_ns`` is the time of the restart, in nanoseconds since the Unix epoch.
        """
        self._away.discard(node)
        self._since_ns[node] = max(self._since_ns[node], since_ns)

    def cut_power(self, node: str, model: DiskModel = "strict") -> dict[str, PowerFailureDataLoss]:
        """Simulate a power failure on a killed node's volumes, and return the data loss by container name."""
        disks = self._hosts[node].disks
        for volume in disks.watched_volumes():
            disks.cut_power(volume, model)
        return {name: folders.cut_power(model) for name, folders in self._containers[node].items()}

    def collect_fuse_server_crashes(self) -> Verdict:
        """Check whether any FUSE server behind a data folder has crashed since the previous call.

        Return an undecided verdict if so, and otherwise a passing verdict.
        """
        for node in self._hosts:
            self._check_fuse_servers(node)
        new, self._taken = tuple(self._deaths)[self._taken :], len(self._deaths)
        return Verdict(undecided=new)

    def _check_fuse_servers(self, node: str) -> None:
        if node in self._away:
            return
        with suppress(HostUnreachable):
            if log := self._hosts[node].disks.log_of_dead_server(time.time_ns() - self._since_ns[node]):
                self._deaths[f"a process that serves the data folders of {node} has died: see {log}"] = None

    async def _refresh_containers(self, node: str) -> None:
        """Ask a node which of its containers have data folders, and cache the answer.

        Do nothing if the node is down or has no data folders.
        """
        if node in self._away or not (watched := self._hosts[node].disks.watched_volumes()):
            return
        containers = {}
        try:
            async with timeouts.timeout(ASK_S):
                listed = await api.send(self._transport, node, api.containers.ps(ended=True))
        except TimeoutError, EngineApiError:
            return
        for container in listed:
            name, labels = container.name, container.labels
            mounts = {mount.destination: mount.name for mount in container.mounts}
            volumes = {path: volume for path, volume in mounts.items() if volume in watched}
            if volumes and (DATA_LABEL in labels or VOLUMES_LABEL in labels):
                containers[name] = LiveDataFolderFaultInjector(
                    name,
                    self._hosts[node].disks,
                    volumes,
                    data_folders=tuple(filter(None, labels.get(DATA_LABEL, "").split(":"))),
                    is_running=container.state not in ("created", "exited"),
                )
        self._containers[node] = containers
