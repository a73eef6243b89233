"""Detects unplanned trouble in a run: an overloaded machine, stalled processes, and expired leases."""

import asyncio
from collections import deque
from collections.abc import Callable
from typing import Protocol, runtime_checkable

from shoal.docker import api
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.tasks import TaskScope
from shoal.runs.faults.record import FaultHistory
from shoal.runs.observers.slowdowns import InfrastructureSlowdown, SlowdownLog
from shoal.system.machine import timeouts
from shoal.testbed.interface import Testbed
from shoal.testbed.snapshot import SwarmSnapshot

TICK_S = 0.25
SPARSE_TICK_S = 1.0
"""The interval between pings in the guest kernel, where a busy machine cannot stall a host."""
SPARSE_PAUSE_S = 9.0
"""The further pause there after all hosts have answered."""
STALL_TICKS = 3
"""A host that has not answered for so many ticks stalls. That finds each stall of one second."""
FAULT_S = 3.0
"""A stall of this length is a fault: it is the default lease, and other failure detectors are as fast."""
NODES_PER_TICK = 8
"""With more hosts, the ticks are longer."""
BUSY = 2 * timeouts.LOAD_MAX
"""From this mean number of runnable threads for each core, the machine is busy."""
LOAD_TICKS = 8
BUSY_TEXT = "this machine was busy"
LESS_LOAD = "run it again, with less load on this machine"


@runtime_checkable
class SeesIdleNodes(Protocol):
    """A testbed whose hosts are processes of this machine."""

    def is_node_idle(self, node: str) -> bool:
        """Return whether a host is known to be waiting for work, so that it cannot be stalled."""


class StallDetector:
    """Detects stalled hosts by pinging those that are not idle, and detects high load on the machine.

    It records both in ``slowdowns``. ``lag_s`` is how long a node without faults may lag behind the store.
    """

    def __init__(
        self,
        testbed: Testbed,
        docker: DockerClient,
        faults: FaultHistory,
        slowdowns: SlowdownLog,
        say: Callable[[str], None],
        lag_s: float,
    ) -> None:
        self._testbed, self._docker, self._faults = testbed, docker, faults
        self._slowdowns, self._say, self._lag_s = slowdowns, say, lag_s
        self._away_s = 0.0
        """The time that a script has spent in its own code since the last tick."""
        self.expects_members = False
        """Whether each living host should stay a member of the swarm."""
        tick_s = SPARSE_TICK_S if testbed.avoids_polling else TICK_S
        self._tick_s = tick_s * max(1, len(testbed.node_names()) // NODES_PER_TICK)
        self._is_idle: Callable[[str], bool] = lambda _: False
        if isinstance(testbed, SeesIdleNodes) and not testbed.avoids_polling:
            self._is_idle = testbed.is_node_idle
        self._pings: dict[str, asyncio.Task[bytes | None]] = {}
        self._silent: dict[str, int] = {}
        """For how many ticks each host has not answered. A stall of Shoal itself is only one tick."""
        self._open: dict[str, InfrastructureSlowdown] = {}
        self._members: set[str] = set()
        self._loads: deque[float] = deque([0.0] * LOAD_TICKS, LOAD_TICKS)

    async def run(self, tasks: TaskScope) -> None:
        """Periodically ping the hosts and sample the machine's load to detect stalls, until cancelled."""
        self.expects_members = True
        while True:
            for node in self._docker.living:
                if node not in self._pings and (self._silent.get(node) or not self._is_idle(node)):
                    ping = api.try_send(self._testbed, node, api.system.ping())
                    self._pings[node] = tasks.start(ping, f"ping of {node}")
            due, self._away_s = self._testbed.now() + self._tick_s, 0.0
            await self._testbed.sleep_until(due)
            self._check_for_stalls(self._testbed.now() - due - self._away_s)
            if self._testbed.avoids_polling and not (self._pings or any(self._silent.values())):
                await self._testbed.sleep_until(due + SPARSE_PAUSE_S)

    def record_time_away(self, seconds: float) -> None:
        """Record that a script has spent this time in its own code, so that it is not taken for a stall."""
        self._away_s += seconds

    def check_machine_overload(self) -> None:
        """Record whether the machine is overloaded right now.

        This is called if deployment fails, because the periodic load checks have not started by then.
        """
        self._record_stall_duration(BUSY_TEXT, TICK_S if self._testbed.load() >= BUSY else 0.0)

    def _check_for_stalls(self, late_s: float) -> None:
        self._loads.append(self._testbed.load())
        is_busy = sum(self._loads) >= BUSY * LOAD_TICKS
        self._record_stall_duration(BUSY_TEXT, LOAD_TICKS * self._tick_s if is_busy else 0.0)
        self._record_stall_duration(
            "Shoal itself did not run", late_s if late_s >= STALL_TICKS * TICK_S else 0.0
        )
        for node, ping in list(self._pings.items()):
            has_answered = ping.done() and self._pings.pop(node).result() is not None
            is_excused = (
                has_answered or self._faults.is_node_unavailable(node) or node not in self._docker.living
            )
            self._silent[node] = ticks = 0 if is_excused else self._silent.get(node, 0) + 1
            silent_s = ticks * self._tick_s if ticks >= STALL_TICKS else 0.0
            if trouble := self._record_stall_duration(f"{node} stalled without a fault", silent_s):
                trouble.is_fault |= silent_s >= FAULT_S

    def _record_stall_duration(self, what: str, for_s: float) -> InfrastructureSlowdown | None:
        """Record that a stall has lasted for ``for_s`` so far. A duration of 0 ends the stall."""
        now = self._testbed.now()
        if not for_s:
            self._open.pop(what, None)
            return None
        if what not in self._open:
            if not any(trouble.what == what for trouble in self._slowdowns.periods):
                self._say(what)
            began = now - for_s - self._tick_s
            is_load = what is BUSY_TEXT
            self._open[what] = self._slowdowns.record(
                InfrastructureSlowdown(began, now, what, LESS_LOAD, is_load=is_load, is_stall=not is_load)
            )
        self._open[what].ended = now
        return self._open[what]

    def detect_expired_leases(self, snapshot: SwarmSnapshot) -> None:
        """Record each running host whose etcd lease has expired, although no fault was active recently."""
        if not (snapshot.is_consistent and self.expects_members):
            return
        gone, self._members = self._members - {*snapshot.members}, {*snapshot.members}
        since = snapshot.at - snapshot.lease_s - self._lag_s
        if not gone or snapshot.faults or self._faults.had_fault_since(since):
            return
        lapses = self._slowdowns.lapses
        for node in sorted(gone.intersection(self._docker.living).difference(lapses)):
            what, began = f"{node} lost its lease without a fault", snapshot.at - snapshot.lease_s
            lapses[node] = self._slowdowns.record(
                InfrastructureSlowdown(began, snapshot.at, what, LESS_LOAD, is_fault=True, is_stall=True)
            )
            self._say(what)
