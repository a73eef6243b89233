"""Reads how a live cluster, and all other work, use this machine's processors."""

import os
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from shoal.cluster.record import Cluster, ClusterError, require_running_cluster
from shoal.system.machine import processes


class MachineTimes(NamedTuple):
    """The seconds that the processors of this process have spent since the boot, summed over them."""

    idle_s: float
    working_s: float
    """For any process, or for another virtual machine. Interrupts, which have no owner, are left out."""
    all_s: float


def read_machine_times() -> MachineTimes:
    """Return the times of the processors on which this process may run (proc_stat(5))."""
    names = {f"cpu{number}" for number in os.sched_getaffinity(0)}
    idle = working = total = 0
    with suppress(OSError), open("/proc/stat") as file:
        for name, *fields in map(str.split, file):
            if not name.startswith("cpu"):
                break
            if name in names:
                user, nice, system, unused, for_disk, _, _, stolen = ticks = [*map(int, fields[:8])]
                idle += unused + for_disk
                working += user + nice + system + stolen
                total += sum(ticks)
    return MachineTimes(idle * processes.TICK_S, working * processes.TICK_S, total * processes.TICK_S)


class ClusterCpuReader:
    """Reads the CPU time of a run: of this process, of what it starts from now on, and of a cluster."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._strangers = set(processes.children(os.getpid()))
        self._own = {cluster.supervisor.pid} if cluster.supervisor else set()
        """The processes that were seen to be the run's. A host's containers can outlive their ancestors."""
        self._strangers -= self._own

    def own_seconds(self) -> float:
        """Return the CPU time of the run's living processes, and of the children that they have reaped."""
        unread = self._own | set(processes.children(os.getpid())) - self._strangers
        self._own, total_s = set(), processes.cpu_seconds(os.getpid())
        total_s += processes.usage_of_reaped_children(os.getpid()).cpu_s
        while unread:
            pid = unread.pop()
            with suppress(OSError):  # it has ended
                total_s += processes.cpu_seconds(pid) + processes.usage_of_reaped_children(pid).cpu_s
                self._own.add(pid)
                unread.update(set(processes.children(pid)) - self._own)
        return total_s

    def runnable_seconds_of_nodes(self) -> dict[str, float]:
        """Return for how long each node's event loop has run, or has waited for a processor."""
        times_s = {}
        for entry in self._cluster.nodes:
            if entry.process is not None and not entry.is_remote:
                with suppress(OSError):
                    ran_ns, waited_ns, _ = Path(f"/proc/{entry.process.pid}/schedstat").read_bytes().split()
                    times_s[entry.config.name] = (int(ran_ns) + int(waited_ns)) / 1e9
        if len(times_s) < len(self._cluster.nodes) and not self._cluster.is_remote:
            with suppress(ClusterError):  # a node that has restarted has another process
                self._cluster = require_running_cluster(self._cluster.name)
        return times_s
