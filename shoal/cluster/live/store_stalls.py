"""Notices that an etcd has stalled, on behalf of the resting nodes, which check it only rarely.

A running etcd uses CPU time for each tick of Raft, several times a second. So the supervisor only reads that
time, and needs no connection. The verdict is left to the nodes, each of which then calls its store.
"""

import time

from shoal.cluster.processes import send_signal
from shoal.cluster.record import Cluster
from shoal.node.keeper.clocks import kernel_supports_clock_faults as is_guest_kernel
lazy from shoal.node.edge.held_leases import STORE_IS_STALLED

LOOK_S = 0.5
"""A stall shows within two looks, which is the interval at which a node that does not rest checks etcd."""


class StoreStallWatcher:
    """Signals a cluster's nodes when a store with a single member has stopped running."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        # In the guest kernel, timers are costly and etcd ticks rarely.
        self._is_needed = any(node.config.idle_pause_s for node in cluster.nodes) and not is_guest_kernel()
        self._cpu_ns: dict[int, int | None] = {}
        self._stalled: set[int] = set()
        self._next_look_at = 0.0

    def look(self) -> float | None:
        """Look at the stores if that is due. Return the seconds until the next look; None if none follows."""
        if not self._is_needed or not (pids := self._single_members()):
            return None
        if (wait_s := self._next_look_at - time.monotonic()) > 0:
            return wait_s
        before, self._cpu_ns = self._cpu_ns, {pid: _read_cpu_ns(pid) for pid in pids}
        self._next_look_at = time.monotonic() + LOOK_S
        stalled = {pid for pid, used in self._cpu_ns.items() if used is not None and used == before.get(pid)}
        if stalled - self._stalled:
            for node in self._cluster.nodes:
                send_signal(node.process, STORE_IS_STALLED)
        self._stalled = stalled
        return LOOK_S

    def _single_members(self) -> list[int]:
        members = list(self._cluster.formed_etcd.values())
        if self._cluster.etcd_members == 1:
            members += self._cluster.etcd
        return [member.pid for member in members if member is not None]


def _read_cpu_ns(pid: int) -> int | None:
    """Return the CPU time of all threads of a process; None if it has ended."""
    try:
        return time.clock_gettime_ns(~pid << 3 | 2)  # the clock that clock_getcpuclockid(3) returns
    except OSError:
        return None
