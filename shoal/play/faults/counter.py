"""Counts the packets, calls or containers that each fault of a run affects.

The counters live in the memory of the nodes. So they are read before a node is killed, restarted or frozen,
and at the end of the run. checks/idle_faults.py uses the counts to find faults without any effect.
"""

import asyncio
from collections.abc import Collection
from dataclasses import dataclass

from msgspec.structs import replace

from shoal.docker.compose.replicas import unaffected_replica_notes
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.chaos.kinds import OWN_PLANES, Plane
from shoal.node.chaos.table import ENDED_MAX, FaultCount
from shoal.node.disk_faults.crash_points import CrashPointSpec
from shoal.play.faults.lateness import LatenessObserver
from shoal.play.faults.record import Fault, FaultHistory, FaultOnNode
from shoal.scenario.results.fault_effects import FaultEffect, Unit
from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import CallFaultStep
from shoal.scenario.schema.descriptions import describe_absence
from shoal.scenario.schema.fault_steps import ClockSkewStep
from shoal.scenario.schema.injections import CLOCK_ADVICE, node_groups_of, skews_only_host_clocks
from shoal.scenario.schema.model import fault_duration_of
from shoal.scenario.schema.site_members import OUTSIDERS
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.step_keys import crash_point_of
from shoal.testbed.interface import Testbed

UNREAD_MAX = ENDED_MAX // 4
"""A node's counters are read once it has this many faults whose final counts are unknown."""

_UNITS: dict[Plane, Unit] = {
    Plane.NAMES: "DNS message",
    Plane.CLOCK: "clock reading",
    Plane.TRACKING: "call",
    Plane.BALANCERS: "call",
}
_ADVICE = {
    Plane.NAMES: "no container asked for a name during the fault: add traffic with kind: resolve",
    Plane.CLOCK: "no program read this clock during the fault: make it longer",
    Plane.PORTS: "nobody asked for a published port during the fault: add traffic to one",
    Plane.TRACKING: "no container with connections ended during the fault: remove one while it lasts",
    Plane.BALANCERS: "no task stopped during the fault: scale or update a service while it lasts",
}
_NO_PACKET = "no packet of a container met it: add traffic, make it longer, or check its hosts and names"
_NO_CALL = "no call or change of the store met it: make it longer, or change something during the fault"
_NO_MATCHING_CALL = "no call of this kind met it: add traffic, make it longer, or check its request and names"
_NO_DISK_CALL = "no program met it: a slow disk delays fsync, a full or failing one refuses writes and fsync"


@dataclass(frozen=True, slots=True)
class SystemUnderTest:
    """What a run tests: the user's containers, or Shoal's swarm itself."""

    containers: bool
    """Whether it tests the user's containers. If not, a fault's hits on Shoal's own calls count."""
    services: bool
    """Whether it has services. They depend on every node of the swarm, even one without a task."""


class FaultEffectCounter:
    """Collects from the nodes how many packets or calls each fault of a run has affected."""

    def __init__(
        self, testbed: Testbed, docker: DockerClient, record: FaultHistory, lateness: LatenessObserver
    ) -> None:
        self._testbed, self._docker, self._record, self._lateness = testbed, docker, record, lateness
        self._unread: dict[str, list[FaultOnNode]] = {}
        """For each node, the faults whose final counts are unknown, oldest first."""

    async def record_injection(self, fault: Fault, node: str) -> None:
        """Record that a fault was sent to a node."""
        if node not in self._docker.living:
            if self._is_fault_applied_by_node(fault.step, node):
                fault.notes.append(f"{node} was down when it began")
            return
        fault.shares.append(FaultOnNode(node, fault))
        self._unread.setdefault(node, []).append(fault.shares[-1])
        if len(self._unread[node]) >= UNREAD_MAX:
            await self.read_counters(node)

    def record_node_down(self, node: str, *, is_kill: bool) -> None:
        """Record that a node is going down, and loses its counters."""
        self._lateness.forget(node)
        for share in self._unread.pop(node, ()):
            if self._is_fault_applied_by_node(share.fault.step, node):
                share.is_exact &= self._testbed.world == "simulated" and is_kill
                share.fault.notes.append(f"{node} went down during it, at {self._testbed.now():.1f} s")

    def _is_fault_applied_by_node(self, step: model.AnyStep, node: str) -> bool:
        """Return whether ``node`` takes part in applying the fault of a step.

        A fault between specific containers is applied only by the nodes that run those containers. For any
        other fault, the result is True.
        """
        if not (
            isinstance(step, FaultStep) and step.containers and (step.to or isinstance(step, CallFaultStep))
        ):
            return True
        placed = (self._docker.containers.get(name) for name in (*step.containers, *step.to))
        return any(container is None or container.node == node for container in placed)

    async def read_before_stop(self, node: str) -> None:
        """Fetch all counters of a node that is about to go down or freeze."""
        await self.read_counters(node)
        await self._lateness.read(node)

    async def read_counters(self, node: str) -> None:
        """Fetch the hit counters of a node's faults, and store them in the fault record."""
        if not (shares := list(self._unread.get(node, ()))):
            return
        counts: dict[str, list[FaultCount]] = {}
        for count in await self._testbed.fault_counts(node):
            counts.setdefault(count.id, []).append(count)
        for share in reversed(shares):  # an id can be used again, and earlier runs can have used it
            same_id = counts.get(share.fault.step.id)
            share.is_exact = bool(same_id)
            share.count = same_id.pop() if same_id else share.count
        self._unread[node] = [
            share for share in self._unread.get(node, ()) if not (share.count and share.count.is_over)
        ]

    async def effects_so_far(self, subject: SystemUnderTest) -> tuple[FaultEffect, ...]:
        """Return how many packets, calls or containers each fault has affected so far."""
        await asyncio.gather(*(self.read_counters(node) for node in list(self._unread)))
        self._record.active_faults()
        effects = [
            _effect_from_node_counters(fault, fault.step, subject)
            if isinstance(fault.step, FaultStep) and fault.planes
            else _effect_without_node_counters(fault, subject)
            for fault in self._record.faults.values()
        ]
        steps = [fault.step for fault in self._record.faults.values()]
        for place, note in enumerate(unaffected_replica_notes(steps, self._docker.containers)):
            if note:
                effects[place] = replace(effects[place], notes=(*effects[place].notes, note))
        if effects:
            effects[0] = replace(effects[0], dropped_before=self._record.dropped)
        return tuple(effects)


def _build_effect(fault: Fault, unit: Unit, matched: int, advice: str) -> FaultEffect:
    early = {"heal": "healed early", "step": "a step ended it early"}.get(fault.why or "")
    point = None if fault.why == "refusal" else crash_point_of(fault.step)
    targets, happened = describe_absence(fault.step)
    return FaultEffect(
        step=fault.number,
        what=fault.what,
        id=fault.step.id,
        kind=str(fault.step.__struct_config__.tag),
        targets=targets,
        happened=happened,
        at=fault.began,
        ended=fault.ended,
        ended_by=fault.why,
        unit=unit,
        matched=matched,
        hits=matched,
        point=CrashPointSpec(point.when, point.call, point.file, point.nth) if point else None,
        is_over=fault.ended is not None or isinstance(fault.step, model.LifecycleStep),
        idle="" if matched else advice,
        notes=(
            *fault.notes,
            *([f"{early}, at {fault.ended:.1f} s"] if early and fault_duration_of(fault.step) else ()),
        ),
    )


def _effect_without_node_counters(fault: Fault, subject: SystemUnderTest) -> FaultEffect:
    """Return what a fault has affected, for faults that nodes do not count, such as kills and disk faults."""
    step, touched = fault.step, fault.touched()
    if isinstance(step, model.DiskStep):
        return _build_effect(fault, "disk call", touched, _NO_DISK_CALL)
    if isinstance(step, model.DamageStep | model.CommandStep):
        unit: Unit = "file" if isinstance(step, model.DamageStep) else "container"
        return _build_effect(fault, unit, 0 if fault.warnings else 1, "; ".join(fault.warnings))
    if not isinstance(step, model.LifecycleStep):
        return _build_effect(fault, "store member", touched, "")
    if fault.is_armed:
        return replace(_build_effect(fault, "container", 0, "its crash point was not reached"), is_over=False)
    if fault.warnings:
        return _build_effect(fault, "container", 0, fault.warnings[0])
    if step.node and not touched and (subject.services or not subject.containers):
        return _build_effect(fault, "node", 1, "")
    idle = "; ".join(loss.idle for loss in fault.losses.values() if loss.idle)
    effect = _build_effect(
        fault, "container", 0 if idle else touched, idle or _advice_for_nodes_without_containers([step.node])
    )
    lost = [loss.describe() for loss in fault.losses.values() if not loss.idle]
    calls = "; ".join(filter(None, (loss.undone_calls() for loss in fault.losses.values())))
    undone = f"the power failure of {step.node or step.container} undid {calls}" if calls else ""
    return replace(effect, notes=(*lost, *effect.notes), undone=undone)


def _effect_from_node_counters(fault: Fault, step: FaultStep, subject: SystemUnderTest) -> FaultEffect:
    """Return how many packets or calls a fault has affected, summed over the counters of its nodes."""
    packets, calls, uncounted = _AffectedTrafficTotals(), _AffectedTrafficTotals(), _AffectedTrafficTotals()
    for share in fault.shares:
        if (count := share.count) is None:
            continue
        packets.add_match_and_hit_counts(count.matched - count.own_matched, count.hits - count.own_hits)
        (
            calls if _should_count_node_internal_calls(fault, step, share, subject) else uncounted
        ).add_match_and_hit_counts(count.own_matched, count.own_hits)
    if packets.matched or not calls.matched:
        counted, unit, swarm_hits = (
            packets,
            _UNITS.get(fault.planes[0], "packet"),
            calls.hits + uncounted.hits,
        )
    else:
        counted, unit, swarm_hits = calls, _UNITS.get(fault.planes[0], "call"), uncounted.hits
    effect = _build_effect(fault, unit, counted.matched, _advice_for_ineffective_fault(fault, step, subject))
    effect = replace(
        effect,
        hits=counted.hits,
        swarm_hits=0 if isinstance(step, ClockSkewStep) else swarm_hits,
        is_lower_bound=not all(share.is_exact for share in fault.shares),
    )
    if isinstance(step, CallFaultStep):
        unread = dict.fromkeys(
            share.count.unread for share in fault.shares if share.count and share.count.unread
        )
        effect = replace(effect, unit="call", notes=(*effect.notes, *(() if effect.idle else unread)))
        if effect.idle and unread:
            effect = replace(effect, idle="; ".join(unread))
    warning = "; ".join(dict.fromkeys(fault.warnings))
    if not warning:
        return effect
    if not isinstance(step, ClockSkewStep):
        return replace(effect, unreached=warning)
    if skews_only_host_clocks(step):
        return replace(effect, notes=(warning, *effect.notes))
    return replace(effect, unreached=f"{warning}. {CLOCK_ADVICE}")


@dataclass(slots=True)
class _AffectedTrafficTotals:
    matched: int = 0
    hits: int = 0

    def add_match_and_hit_counts(self, matched: int, hits: int) -> None:
        self.matched += matched
        self.hits += hits


def _should_count_node_internal_calls(
    fault: Fault, step: FaultStep, share: FaultOnNode, subject: SystemUnderTest
) -> bool:
    """Return whether a fault counts as effective if it only affected a node's own calls or clock.

    That depends on whether the run tests Shoal's swarm or the user's containers, as ``subject`` says.
    """
    if not subject.containers or set(fault.planes) <= {*OWN_PLANES} or skews_only_host_clocks(step):
        return True
    node, dropped = share.node, share.count.dropped_peers if share.count else ()
    if dropped and (subject.services or (node in fault.hosts and not fault.hosts.isdisjoint(dropped))):
        return True  # containers have lost each other's names, and their packets no longer meet the fault
    # A node that loses the store, or its lease, takes its containers out of DNS and routing.
    return bool({Plane.STORE, Plane.CLOCK} & {*fault.planes}) and (subject.services or node in fault.hosts)


def _advice_for_ineffective_fault(fault: Fault, step: FaultStep, subject: SystemUnderTest) -> str:
    """Return a hint that tells the user why a fault may have had no effect, and what to change."""
    if not fault.shares:
        return "its hosts were down: choose another time"
    is_own = set(fault.planes) <= {*OWN_PLANES}
    if not (is_own or subject.services or step.containers):
        for side in node_groups_of(step):
            if not fault.hosts & {*side} and (hosts := [name for name in side if name not in OUTSIDERS]):
                return _advice_for_nodes_without_containers(hosts)
    if unknown := [share.node for share in fault.shares if share.count is None or not share.is_exact]:
        return f"the last counts of {', '.join(unknown)} are unknown: keep the host up during the fault"
    if isinstance(step, CallFaultStep):
        return _NO_MATCHING_CALL
    return _NO_CALL if is_own else _ADVICE.get(fault.planes[0], _NO_PACKET)


def _advice_for_nodes_without_containers(nodes: Collection[str]) -> str:
    return f"no container is on {' or '.join(nodes)}: put one there (`on`, or `place` in a project)"
