"""Counts the packets, calls or containers that each fault of a run affects.

The counters live in the memory of the nodes. So they are read before a node is killed, restarted or frozen,
and at the end of the run. checks/idle_faults.py uses the counts to find faults without any effect.
"""

import asyncio

from msgspec.structs import replace

from shoal.docker.compose.replicas import unaffected_replica_notes
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.chaos.faults import Scope
from shoal.node.chaos.table import ENDED_MAX, FaultCount
from shoal.runs.faults.effects import SystemUnderTest, effect_of_fault
from shoal.runs.faults.lateness import LatenessObserver
from shoal.runs.faults.record import Fault, FaultHistory, FaultOnNode
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import CallFaultStep
from shoal.scenario.schema.step import FaultStep
from shoal.testbed.interface import Testbed

UNREAD_MAX = ENDED_MAX // 4
"""A node's counters are read once it has this many faults whose final counts are unknown."""


class FaultEffectCounter:
    """Collects from the nodes how many packets or calls each fault of a run has affected."""

    def __init__(
        self, testbed: Testbed, docker: DockerClient, record: FaultHistory, lateness: LatenessObserver
    ) -> None:
        self._testbed, self._docker, self._record, self._lateness = testbed, docker, record, lateness
        self._unread: dict[str, list[FaultOnNode]] = {}
        """For each node, the faults whose final counts are unknown, oldest first."""

    async def record_injection(self, fault: Fault, node: str, scope: Scope) -> None:
        """Record that a fault was sent to a node."""
        if node not in self._docker.living:
            if not scope.is_witness and self._is_fault_applied_by_node(fault.step, node):
                fault.notes.append(f"{node} was down when it began")
            return
        share = FaultOnNode(node, fault, is_witness=scope.is_witness)
        fault.shares.append(share)
        self._unread.setdefault(node, []).append(share)
        if len(self._unread[node]) >= UNREAD_MAX:
            await self.read_counters(node)

    def record_node_down(self, node: str, *, is_kill: bool) -> None:
        """Record that a node is going down, and loses its counters."""
        self._lateness.forget(node)
        for share in self._unread.pop(node, ()):
            if not share.is_witness and self._is_fault_applied_by_node(share.fault.step, node):
                # Only a simulated kill leaves no time between the last reading and the end of the node.
                if not (is_kill and self._testbed.world == "simulated"):
                    share.is_exact = False
                share.fault.notes.append(f"{node} went down during it, at {self._testbed.now():.1f} s")

    def _is_fault_applied_by_node(self, step: model.AnyStep, node: str) -> bool:
        """Return whether ``node`` takes part in applying the fault of a step.

        A fault between specific containers is applied only by the nodes that run those containers. For any
        other fault, the result is True.
        """
        if not isinstance(step, FaultStep) or not step.containers:
            return True
        if not step.to and not isinstance(step, CallFaultStep):
            return True
        placed = (self._docker.containers.get(name) for name in (*step.containers, *step.to))
        return any(container is None or container.node == node for container in placed)

    async def read_before_stop(self, node: str) -> None:
        """Fetch all counters of a node that is about to go down or freeze."""
        await self.read_counters(node)
        await self._lateness.read(node)

    async def read_counters(self, node: str) -> None:
        """Fetch the hit counters of a node's faults, and store them in the fault record."""
        shares = list(self._unread.get(node, ()))
        if not shares:
            return
        counts: dict[str, list[FaultCount]] = {}
        for count in await self._testbed.fault_counts(node):
            counts.setdefault(count.id, []).append(count)
        for share in reversed(shares):  # an id can be used again, and earlier runs can have used it
            same_id = counts.get(share.fault.step.id)
            share.is_exact = bool(same_id)
            if same_id:
                share.count = same_id.pop()
        self._unread[node] = [
            share for share in self._unread.get(node, ()) if not (share.count and share.count.is_over)
        ]

    async def effects_so_far(self, subject: SystemUnderTest) -> tuple[FaultEffect, ...]:
        """Return how many packets, calls or containers each fault has affected so far."""
        await asyncio.gather(*(self.read_counters(node) for node in list(self._unread)))
        self._record.active_faults()  # which records the end of those that have expired
        faults = list(self._record.faults.values())
        notes = unaffected_replica_notes([fault.step for fault in faults], self._docker.containers)
        effects = [effect_of_fault(fault, subject) for fault in faults]
        for place, note in enumerate(notes):
            if note:
                effects[place] = replace(effects[place], notes=(*effects[place].notes, note))
        if effects:
            effects[0] = replace(effects[0], dropped_before=self._record.dropped)
        return tuple(effects)
