"""Works out what one fault has affected, and what the user can change if it has affected nothing."""

from collections.abc import Collection
from dataclasses import dataclass

from msgspec.structs import replace

from shoal.node.chaos.kinds import OWN_PLANES, Plane
from shoal.node.disk_faults.crash_points import CrashPointSpec
from shoal.runs.faults.record import Fault, FaultOnNode
from shoal.scenario.results.fault_effects import FaultEffect, Unit
from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import CallFaultStep
from shoal.scenario.schema.descriptions import describe_absence
from shoal.scenario.schema.fault_steps import ClockSkewStep, LinkDownStep
from shoal.scenario.schema.injections import CLOCK_ADVICE, node_groups_of, skews_only_host_clocks
from shoal.scenario.schema.model import fault_duration_of
from shoal.scenario.schema.site_members import OUTSIDERS
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.step_keys import crash_point_of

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
_EARLY_ENDS = {"heal": "healed early", "step": "a step ended it early"}
_NO_PACKET = "no packet of a container met it: add traffic, make it longer, or check its hosts and names"
_NO_CALL = "no call or change of the store met it: make it longer, or change something during the fault"
_NO_MATCHING_CALL = "no call of this kind met it: add traffic, make it longer, or check its request and names"
_NO_LINK = "no running container had such a link: check its containers, networks and hosts"
_NO_DISK_CALL = "no program met it: a slow disk delays fsync, a full or failing one refuses writes and fsync"


@dataclass(frozen=True, slots=True)
class SystemUnderTest:
    """What a run tests: the user's containers, or Shoal's swarm itself."""

    containers: bool
    """Whether it tests the user's containers. If not, a fault's hits on Shoal's own calls count."""
    services: bool
    """Whether it has services. They depend on every node of the swarm, even one without a task."""


@dataclass(slots=True)
class _Totals:
    """How many packets or calls have matched a fault, and how many of them it has hit."""

    matched: int = 0
    hits: int = 0

    def add(self, matched: int, hits: int) -> None:
        self.matched += matched
        self.hits += hits


def effect_of_fault(fault: Fault, subject: SystemUnderTest) -> FaultEffect:
    """Return what a fault has affected, by the counters that have been read so far."""
    if fault.step.is_baseline:
        return replace(_build_effect(fault, "call", 0, ""), is_baseline=True, notes=("its amount is 0",))
    if isinstance(fault.step, FaultStep) and fault.planes:
        effect = _effect_from_node_counters(fault, fault.step, subject)
        if isinstance(fault.step, CallFaultStep):
            effect = _with_unread_calls(effect, fault)
        elif isinstance(fault.step, LinkDownStep):
            effect = replace(effect, unit="link")
        return _with_warnings(effect, fault, fault.step)
    return _effect_without_node_counters(fault, subject)


def _build_effect(fault: Fault, unit: Unit, matched: int, advice: str) -> FaultEffect:
    notes = list(fault.notes)
    if fault.why in _EARLY_ENDS and fault_duration_of(fault.step):
        notes.append(f"{_EARLY_ENDS[fault.why]}, at {fault.ended:.1f} s")
    point = None
    if fault.why != "refusal" and (planned := crash_point_of(fault.step)):
        point = CrashPointSpec(planned.when, planned.call, planned.file, planned.nth)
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
        point=point,
        is_over=fault.ended is not None or isinstance(fault.step, model.LifecycleStep),
        idle="" if matched else advice,
        notes=tuple(notes),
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
    do_empty_nodes_count = subject.services or not subject.containers
    if step.node and not touched and do_empty_nodes_count:
        return _build_effect(fault, "node", 1, "")
    if idle := "; ".join(loss.idle for loss in fault.losses.values() if loss.idle):
        effect = _build_effect(fault, "container", 0, idle)
    else:
        effect = _build_effect(fault, "container", touched, _advice_for_nodes_without_containers([step.node]))
    return _with_lost_data(effect, fault, step.node or step.container)


def _with_lost_data(effect: FaultEffect, fault: Fault, target: str) -> FaultEffect:
    """Add what the power failure of the node or container ``target`` has lost, and which calls it undid."""
    losses = fault.losses.values()
    lost = [loss.describe() for loss in losses if not loss.idle]
    calls = "; ".join(filter(None, (loss.undone_calls() for loss in losses)))
    undone = f"the power failure of {target} undid {calls}" if calls else ""
    return replace(effect, notes=(*lost, *effect.notes), undone=undone)


def _effect_from_node_counters(fault: Fault, step: FaultStep, subject: SystemUnderTest) -> FaultEffect:
    """Return how many packets or calls a fault has affected, summed over the counters of its nodes.

    The packets of containers count. Only if there are none do the nodes' own calls take their place.
    """
    packets, own_calls, irrelevant_calls = _Totals(), _Totals(), _Totals()
    for share in fault.shares:
        if (count := share.count) is None:
            continue
        packets.add(count.matched - count.own_matched, count.hits - count.own_hits)
        if _should_count_node_internal_calls(fault, step, share, subject):
            own_calls.add(count.own_matched, count.own_hits)
        else:
            irrelevant_calls.add(count.own_matched, count.own_hits)

    if own_calls.matched and not packets.matched:
        counted, unit = own_calls, _UNITS.get(fault.planes[0], "call")
        swarm_hits = irrelevant_calls.hits
    else:
        counted, unit = packets, _UNITS.get(fault.planes[0], "packet")
        swarm_hits = own_calls.hits + irrelevant_calls.hits
    effect = _build_effect(fault, unit, counted.matched, _advice_for_ineffective_fault(fault, step, subject))
    return replace(
        effect,
        hits=counted.hits,
        swarm_hits=0 if isinstance(step, ClockSkewStep) else swarm_hits,
        is_lower_bound=not all(share.is_exact for share in _applying_shares(fault)),
    )


def _applying_shares(fault: Fault) -> list[FaultOnNode]:
    return [share for share in fault.shares if not share.is_witness]


def _with_unread_calls(effect: FaultEffect, fault: Fault) -> FaultEffect:
    """Add why nodes could not read some calls. For a fault without any effect, that replaces the advice."""
    effect = replace(effect, unit="call")
    counts = [share.count for share in fault.shares if share.count]
    reasons = dict.fromkeys(count.unread for count in counts if count.unread)
    if reasons and effect.idle:
        return replace(effect, idle="; ".join(reasons))
    return replace(effect, notes=(*effect.notes, *reasons))


def _with_warnings(effect: FaultEffect, fault: Fault, step: FaultStep) -> FaultEffect:
    """Add the nodes' warnings about what the fault could not reach."""
    warning = "; ".join(dict.fromkeys(fault.warnings))
    if not warning:
        return effect
    if not isinstance(step, ClockSkewStep):
        return replace(effect, unreached=warning)
    if skews_only_host_clocks(step):
        return replace(effect, notes=(warning, *effect.notes))
    return replace(effect, unreached=f"{warning}. {CLOCK_ADVICE}")


def _should_count_node_internal_calls(
    fault: Fault, step: FaultStep, share: FaultOnNode, subject: SystemUnderTest
) -> bool:
    """Return whether a fault counts as effective if it only affected a node's own calls or clock.

    That depends on whether the run tests Shoal's swarm or the user's containers, as ``subject`` says.
    """
    if not subject.containers or set(fault.planes) <= {*OWN_PLANES} or skews_only_host_clocks(step):
        return True
    has_containers = share.node in fault.hosts
    if share.count and share.count.dropped_peers:
        has_dropped_containers = not fault.hosts.isdisjoint(share.count.dropped_peers)
        if subject.services or (has_containers and has_dropped_containers):
            return True  # containers have lost each other's names, and their packets no longer meet the fault
    # A node that loses the store, or its lease, takes its containers out of DNS and routing.
    has_lost_majority = share.count is not None and share.count.has_cut_store
    may_lose_lease = has_lost_majority or Plane.STORE in fault.planes or Plane.CLOCK in fault.planes
    return may_lose_lease and (subject.services or has_containers)


def _advice_for_ineffective_fault(fault: Fault, step: FaultStep, subject: SystemUnderTest) -> str:
    """Return a hint that tells the user why a fault may have had no effect, and what to change."""
    if not (shares := _applying_shares(fault)):
        return "its hosts were down: choose another time"
    is_own = set(fault.planes) <= {*OWN_PLANES}
    if not (is_own or subject.services or step.containers):
        for side in node_groups_of(step):
            hosts = [name for name in side if name not in OUTSIDERS]
            if hosts and fault.hosts.isdisjoint(side):
                return _advice_for_nodes_without_containers(hosts)
    if unknown := [share.node for share in shares if share.count is None or not share.is_exact]:
        return f"the last counts of {', '.join(unknown)} are unknown: keep the host up during the fault"
    if isinstance(step, CallFaultStep):
        return _NO_MATCHING_CALL
    if isinstance(step, LinkDownStep):
        return _NO_LINK
    return _NO_CALL if is_own else _ADVICE.get(fault.planes[0], _NO_PACKET)


def _advice_for_nodes_without_containers(nodes: Collection[str]) -> str:
    return f"no container is on {' or '.join(nodes)}: put one there (`on`, or `place` in a project)"
