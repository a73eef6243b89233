"""Counts what each fault of a run affects. fault_verdict.py decides what that means for the verdict.

Nodes keep the counts, and lose them with their process. So they are read before a node is killed, restarted
or frozen, and at the end.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass, field

from msgspec.structs import replace

from shoal.node.chaos.faults import Injection
from shoal.node.chaos.kinds import OWN_PLANES, Plane
from shoal.node.chaos.table import ENDED_MAX, FaultCount
from shoal.scenario.docker.client import DockerClient
from shoal.scenario.results.fault_effects import FaultEffect, Unit
from shoal.scenario.schema import model
from shoal.scenario.schema.descriptions import describe
from shoal.scenario.schema.fault_steps import ClockSkewStep
from shoal.scenario.schema.injections import CLOCK_ADVICE, sides, skews_only_hosts
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.swarm_steps import CreateServiceStep
from shoal.scenario.worlds.testbed import DataLoss, Testbed

FAULTS_MAX = 100_000
"""How many faults are kept. Beyond this number the oldest are dropped, and the run is undecided."""
UNREAD_MAX = ENDED_MAX // 4
"""A node's counters are read once it has this many faults whose final counts are unknown."""
ROUNDING_S = 1e-6
UNSYNCED = "real programs keep what they wrote and did not sync, except in the folders that `data` names"

_UNITS: dict[Plane, Unit] = {
    Plane.NAMES: "DNS message",
    Plane.CLOCK: "clock reading",
    Plane.TRACKING: "call",
    Plane.BALANCERS: "call",
}
_ADVICE = {
    Plane.NAMES: "no container asked for a name meanwhile: add traffic with kind: resolve",
    Plane.CLOCK: "no program read this clock meanwhile: make the fault longer",
    Plane.PORTS: "nobody asked for a published port meanwhile: add traffic to one",
    Plane.TRACKING: "no container with connections ended meanwhile: remove one during the fault",
    Plane.BALANCERS: "no task stopped meanwhile: scale or update a service during the fault",
}
_NO_PACKET = "no packet of a container met it: add traffic, make it longer, or check its nodes and names"
_NO_CALL = "no call or change of the store met it: make it longer, or change something meanwhile"
_NO_DISK_CALL = "no program met it: a slow disk delays fsync, a full or failing one refuses writes and fsync"


@dataclass(frozen=True, slots=True)
class Subject:
    """What a run tests: the user's containers, or Shoal's swarm itself."""

    containers: bool
    """Whether it tests the user's containers. If not, a fault's hits on Shoal's own calls count."""
    services: bool
    """Whether it has services. They depend on every node of the swarm, even one without a task."""


def subject_of(scenario: model.Scenario) -> Subject:
    """Return what a scenario tests."""
    asks = any(
        isinstance(step, model.ExecStep) or (isinstance(step, model.ExpectStep) and step.source)
        for step in scenario.timeline
    )
    return Subject(
        containers=bool(asks or scenario.compose or scenario.judge or scenario.traffic or scenario.watch),
        services=bool(scenario.services)
        or any(isinstance(step, CreateServiceStep) for step in scenario.timeline),
    )


@dataclass(slots=True, eq=False)
class _Share:
    """One node's part of a fault, with the counts last read from that node."""

    node: str
    id: str
    fault: _Fault
    count: FaultCount | None = None
    is_exact: bool = True


@dataclass(slots=True, eq=False)
class _Fault:
    number: int
    step: model.AnyStep
    at: float
    hosts: frozenset[str]
    """The nodes that had the user's containers when the fault began."""
    planes: tuple[Plane, ...] = ()
    shares: list[_Share] = field(default_factory=list)
    touched: Callable[[], int] = lambda: 0
    """Returns the hit count of a fault that is not in the nodes' fault tables."""
    warnings: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    is_healed: bool = False
    losses: list[DataLoss] = field(default_factory=list)
    """For a power failure: what it did to the data folders of each container."""


class FaultCounter:
    """Tracks the faults of one run and their hit counts. ``living`` is the changing set of running nodes."""

    def __init__(self, testbed: Testbed, user: DockerClient, living: Collection[str]) -> None:
        self._testbed, self._user, self._living = testbed, user, living
        self._faults: dict[int, _Fault] = {}
        self._dropped = 0
        self._unread: dict[str, list[_Share]] = {}
        """For each node, the faults whose final counts are unknown, oldest first."""

    # -- what happens -----------------------------------------------------------------------------

    async def injected(
        self, number: int, step: FaultStep, node: str, injection: Injection, warning: str
    ) -> None:
        """Record that a fault was injected into a node. ``warning`` names what it cannot affect."""
        fault = self._fault(number, step)
        fault.planes = injection.scope.planes
        if warning:
            fault.warnings.append(warning)
        if node not in self._living:
            if self._needs(step, node):
                fault.notes.append(f"{node} was down, and did not get it")
            return
        fault.shares.append(_Share(node, injection.id, fault))
        self._unread.setdefault(node, []).append(fault.shares[-1])
        if len(self._unread[node]) >= UNREAD_MAX:
            await self._read(node)

    def done(self, number: int, step: model.AnyStep, touched: Callable[[], int] = lambda: 1) -> None:
        """Record a fault that no node counts: a disk fault, or the loss of a store member."""
        self._fault(number, step).touched = touched

    def healed(self, ids: Collection[str]) -> None:
        """Record that the faults with these ids, or all, end now: their descriptions name a longer time."""
        now = self._testbed.now()
        for fault in self._faults.values():
            step = fault.step
            if not isinstance(step, FaultStep | model.DiskStep) or fault.is_healed:
                continue
            if ids and not (isinstance(step, FaultStep) and step.id in ids):
                continue
            fault.is_healed = True
            if now < fault.at + step.lasts - ROUNDING_S:
                fault.notes.append(f"healed early, at {now:.1f} s")

    async def lifecycle_step(
        self, number: int, step: model.LifecycleStep, do: Callable[[model.LifecycleStep], Awaitable[str]]
    ) -> str:
        """Run a lifecycle step through ``do`` and record it as a fault. Return its error message, or ""."""
        if isinstance(step, model.StartStep):
            return await do(step)
        if step.node:
            await self._testbed.inspect_disks(step.node)
        await self._read(step.node)
        at, ends_node = self._testbed.now(), bool(step.node) and not isinstance(step, model.PauseStep)
        for share in self._unread.pop(step.node, ()) if ends_node else ():
            if not self._needs(share.fault.step, step.node):
                continue
            share.is_exact &= self._testbed.world == "simulated" and isinstance(step, model.KillStep)
            share.fault.notes.append(f"on {step.node} it ended at {at:.1f} s, when that host went down")
        there = sum(placed.node == step.node for placed in self._user.containers.values())
        refusal = await do(step)
        fault = self._fault(number, step)
        fault.at, fault.touched = at, lambda: there if step.node else 1
        if refusal:
            fault.warnings.append(refusal)
        elif step.node and isinstance(step, model.KillStep) and self._testbed.world == "live":
            losses = self._testbed.data_losses(step.node)
            fault.losses = [loss for name, loss in losses.items() if name in self._user.containers]
            if there:
                self._user.power_failures.append((at, bool(fault.losses)))
            if not fault.losses:
                fault.notes.append(UNSYNCED)
        return refusal

    def _needs(self, step: model.AnyStep, node: str) -> bool:
        """Return whether a node enforces a fault. One between containers matters only on their own nodes."""
        if not (isinstance(step, FaultStep) and step.containers and step.to):
            return True
        placed = (self._user.containers.get(name) for name in (*step.containers, *step.to))
        return any(one is None or one.node == node for one in placed)

    def _fault(self, number: int, step: model.AnyStep) -> _Fault:
        if number not in self._faults:
            if len(self._faults) >= FAULTS_MAX:
                del self._faults[next(iter(self._faults))]
                self._dropped += 1
            hosts = frozenset(placed.node for placed in self._user.containers.values())
            self._faults[number] = _Fault(number, step, self._testbed.now(), hosts)
        return self._faults[number]

    async def _read(self, node: str) -> None:
        if not (shares := list(self._unread.get(node, ()))):
            return
        counts: dict[str, list[FaultCount]] = {}
        for count in await self._testbed.fault_counts(node):
            counts.setdefault(count.id, []).append(count)
        for share in reversed(shares):  # an id can be used again, and earlier runs can have used it
            found = counts.get(share.id)
            share.is_exact = bool(found)
            share.count = found.pop() if found else share.count
        self._unread[node] = [
            one for one in self._unread.get(node, ()) if not (one.count and one.count.is_over)
        ]

    # -- what it has touched ----------------------------------------------------------------------

    async def effects(self, subject: Subject, drawn: Collection[int] = ()) -> tuple[FaultEffect, ...]:
        """Return the effect of each fault so far. ``drawn`` has the indexes of the steps from `chaos`."""
        await asyncio.gather(*(self._read(node) for node in list(self._unread)))
        in_force = {share.fault for shares in self._unread.values() for share in shares if share.is_exact}
        effects: list[FaultEffect] = []
        for number, fault in sorted(self._faults.items()):
            if isinstance(fault.step, FaultStep) and fault.planes:
                effect = _of_nodes(fault, fault.step, subject, is_over=fault not in in_force)
            else:
                effect = _of_others(fault, subject, self._testbed.now())
            effects.append(
                replace(effect, is_drawn=number in drawn, dropped_before=0 if effects else self._dropped)
            )
        return tuple(effects)


def _effect(fault: _Fault, unit: Unit, matched: int, advice: str) -> FaultEffect:
    return FaultEffect(
        step=fault.number,
        what=describe(fault.step),
        at=fault.at,
        unit=unit,
        matched=matched,
        hits=matched,
        idle="" if matched else advice,
        notes=tuple(fault.notes),
    )


def _of_others(fault: _Fault, subject: Subject, now: float) -> FaultEffect:
    """Return the effect of a disk fault, a lost store member or a lifecycle step."""
    step, touched = fault.step, fault.touched()
    if isinstance(step, model.DiskStep):
        effect = _effect(fault, "disk call", touched, _NO_DISK_CALL)
        return replace(effect, is_over=fault.is_healed or now >= fault.at + step.lasts - ROUNDING_S)
    if not isinstance(step, model.LifecycleStep):
        return _effect(fault, "store member", touched, "")
    if fault.warnings:
        return _effect(fault, "container", 0, fault.warnings[0])
    if fault.losses:
        idle = "; ".join(loss.idle for loss in fault.losses if loss.idle)
        effect = _effect(fault, "container", 0 if idle else touched, idle)
        return replace(effect, notes=tuple(loss.describe() for loss in fault.losses if not loss.idle))
    if step.node and not touched and (subject.services or not subject.containers):
        return _effect(fault, "node", 1, "")
    effect = _effect(fault, "container", touched, _without_containers([step.node]))
    return effect if touched else replace(effect, notes=())


def _of_nodes(fault: _Fault, step: FaultStep, subject: Subject, *, is_over: bool) -> FaultEffect:
    """Return the effect of a fault from the counts of its nodes."""
    packets, calls, uncounted = _Sum(), _Sum(), _Sum()
    for share in fault.shares:
        if (count := share.count) is None:
            continue
        packets.add(count.matched - count.own_matched, count.hits - count.own_hits)
        (calls if _own_counts(fault, step, share.node, subject) else uncounted).add(
            count.own_matched, count.own_hits
        )
    if packets.matched or not calls.matched:
        counted, unit, swarm_hits = (
            packets,
            _UNITS.get(fault.planes[0], "packet"),
            calls.hits + uncounted.hits,
        )
    else:
        counted, unit, swarm_hits = calls, _UNITS.get(fault.planes[0], "call"), uncounted.hits
    effect = _effect(fault, unit, counted.matched, _advice(fault, step, subject))
    effect = replace(
        effect,
        hits=counted.hits,
        swarm_hits=0 if isinstance(step, ClockSkewStep) else swarm_hits,
        is_lower_bound=not all(share.is_exact for share in fault.shares),
        is_over=is_over,
    )
    warning = "; ".join(dict.fromkeys(fault.warnings))
    if not warning:
        return effect
    if not isinstance(step, ClockSkewStep):
        return replace(effect, unreached=warning)
    if skews_only_hosts(step):
        return replace(effect, notes=(warning, *effect.notes))
    return replace(effect, unreached=f"{warning}. {CLOCK_ADVICE}")


@dataclass(slots=True)
class _Sum:
    matched: int = 0
    hits: int = 0

    def add(self, matched: int, hits: int) -> None:
        self.matched += matched
        self.hits += hits


def _own_counts(fault: _Fault, step: FaultStep, node: str, subject: Subject) -> bool:
    """Return whether a fault's hits on a node's own calls or clock count for what the run tests."""
    if not subject.containers or set(fault.planes) <= {*OWN_PLANES} or skews_only_hosts(step):
        return True
    # A node that loses the store, or its lease, takes its containers out of DNS and routing.
    return bool({Plane.STORE, Plane.CLOCK} & {*fault.planes}) and (subject.services or node in fault.hosts)


def _advice(fault: _Fault, step: FaultStep, subject: Subject) -> str:
    """Return a hint for an idle fault: why it may have affected nothing, and what to change."""
    if not fault.shares:
        return "its nodes were down: choose another time"
    is_own = set(fault.planes) <= {*OWN_PLANES}
    if not (is_own or subject.services or step.containers):
        for side in sides(step):
            if not fault.hosts & {*side}:
                return _without_containers(side)
    if unknown := [share.node for share in fault.shares if share.count is None or not share.is_exact]:
        return f"the last counts of {', '.join(unknown)} are unknown: keep the node up meanwhile"
    return _NO_CALL if is_own else _ADVICE.get(fault.planes[0], _NO_PACKET)


def _without_containers(nodes: Collection[str]) -> str:
    return f"no container is on {' or '.join(nodes)}: put one there (`on`, or `place` in a project)"
