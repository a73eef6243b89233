"""Draws the seeds of the common recipe that are about the network and about failovers."""

from collections.abc import Iterator
from itertools import cycle
from typing import Any, Literal, NamedTuple

from msgspec.structs import replace

from shoal.node.chaos.faults import Direction
from shoal.runs.faults.drawing import SHORTEST_S, log_uniform, round_to_milliseconds
from shoal.runs.faults.recipe import (
    GAP_S,
    SHARES,
    CommonRecipeFaultGenerator,
    may_hold_timeline,
)
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import RecipeKind, ScenarioChaos
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.planned import can_observe_successful_requests
from shoal.scenario.schema.roles import BUSIEST, PRIMARY, is_role
from shoal.scenario.schema.values import Seconds

NETWORK_SHARES: dict[RecipeKind, float] = {kind: share / 5 for kind, share in SHARES.items()} | {
    "partition": 0.9, "pause": 0.7, "one-way": 0.4, "bridge": 0.3, "delay": 0.4, "loss": 0.3, "kill": 0.4,
}  # fmt: skip
ISOLATING: tuple[RecipeKind, ...] = ("partition", "one-way", "pause")
FAILOVER_SHARES = (0.9, 0.9, 0.3, 0.9, 0.0, 0.6)
"""The shares of the seeds' time that go to failovers, in turn. Faults of fixed durations get the rest."""
type Ending = Literal["return", "swap", "crash, then return", "return, then crash"]
"""How the absence of a member ends. In a swap, a random member is cut off just as the first returns."""


class Failover(NamedTuple):
    """A way to take a member away, and to bring it back."""

    kinds: tuple[RecipeKind, ...]
    ending: Ending = "return"
    way: Literal["away", "from coordinators", "killed"] = "away"


FAILOVERS = (
    Failover(("partition",)),
    # The member wakes up before the cut ends, and has not heard of its successor.
    Failover(("partition", "pause")),
    Failover(("pause",)),
    Failover(("one-way",)),
    # Behind a one-way cut, a leader still gets the writes of all clients. Its successor would simply replace
    # those writes, so the endings force an election in which the stale member takes part.
    Failover(("one-way",), "crash, then return"),
    # The members that are killed during the cut must remember what they had promised.
    Failover(("partition", "kill")),
    Failover(("one-way",), "swap"),
    Failover(("one-way",), "return, then crash"),
    Failover(("partition", "pause")),
    Failover(("one-way",), "crash, then return"),
    Failover(("partition",), "swap"),
)
"""A seed goes through these in order."""
WITH_COORDINATORS = (
    FAILOVERS[0],
    # The primary still has its replicas, so it has no reason to refuse writes.
    Failover(("partition",), way="from coordinators"),
    Failover(("kill",), way="killed"),
    *FAILOVERS[1:],
)
"""The failovers of a system in which others than its members choose the primary."""
FAILOVER_STRIDE = 4
"""How much further down that list each seed begins."""
AIM_RATE = 0.85
KILL_AFTER_S = (0.1, 1.0)
CATCH_UP_S = 1.5
"""How long a member that has returned may repair its log before the next crash."""
LINGER_S = (0.2, 3.0)
"""Bounds for how long a fault goes on after the failover."""


def isolated_targets(chaos: ScenarioChaos, scenario: model.Scenario) -> tuple[str, ...]:
    """Return the targets that some seeds of a `chaos` entry take away until the system has failed over."""
    if chaos.uses_common_recipe and may_hold_timeline(scenario) and not {*ISOLATING} <= {*chaos.without}:
        return chaos.nodes or chaos.containers
    return ()


class NetworkFaultGenerator(CommonRecipeFaultGenerator):
    """Draws mainly pauses and network faults. The first ones last until the system has failed over."""

    shares, severe, theme = NETWORK_SHARES, ISOLATING, "the network"
    rare = ("delay", "loss", "bridge")

    def _random_faults_from(self, begins: float) -> Iterator[model.AnyStep]:
        share = FAILOVER_SHARES[self._turn % len(FAILOVER_SHARES)]
        last_s = begins + share * (self._until_s - begins)
        failovers = WITH_COORDINATORS if self._sides.deciders else FAILOVERS
        first = self._turn * FAILOVER_STRIDE % len(failovers)
        for failover in cycle(filter(self._is_possible, failovers[first:] + failovers[:first])):
            at = begins + log_uniform(self._rng, *self._chaos.every)
            if at >= last_s:
                break
            before = dict(self._busy_until), list(self.kinds)
            steps = self._failover_steps(failover, round_to_milliseconds(at))
            ends = max(steps[-1].at + GAP_S, *self._busy_until.values())
            if ends >= self._until_s:
                self._busy_until, self.kinds = before
                break
            self.kinds += [kind for kind in failover.kinds if kind not in self.kinds]
            yield from steps
            begins = ends
        yield from super()._random_faults_from(begins)

    def _is_possible(self, failover: Failover) -> bool:
        if not (can_observe_successful_requests(self._scenario) and may_hold_timeline(self._scenario)):
            return False
        aims_during_cut = "kill" in failover.kinds or failover.ending in ("swap", "crash, then return")
        if aims_during_cut and any(map(is_role, self._targets)):  # two members may then claim the role
            return False
        return all(kind in self._reach for kind in failover.kinds)

    def _failover_steps(self, failover: Failover, at: Seconds) -> list[model.AnyStep]:
        """Take one member away until the others have confirmed a write, and then bring it back."""
        rng, ending = self._rng, failover.ending
        faults = self._absence_of(self._random_aim(), failover, at)
        steps = [*self._wait_for_write_step(at), *faults]
        kills_during_cut = "kill" in failover.kinds and failover.way != "killed"
        if kills_during_cut and (kill := self._crash_of_all("kill", at + rng.uniform(*KILL_AFTER_S))):
            steps.append(kill)
            at = Seconds(kill.at + model.fault_duration_of(kill))
        steps.append(self._wait_for_failover_after(at))
        at = steps[-1].at
        heal = model.HealStep(at=at, ids=tuple(fault.id for fault in faults))
        if ending == "swap":
            # There is no time to find the busiest sender, since the first member would catch up meanwhile.
            faults = self._absence_of(rng.choice(self._targets), failover, at)
            steps += [heal, *faults, self._wait_for_failover_after(at)]
            at = steps[-1].at
        if ending == "crash, then return" and (crash := self._crash_of_all("kill", at)):
            return [*steps, crash, heal]
        for fault in reversed(faults):
            at = round_to_milliseconds(at + log_uniform(rng, *LINGER_S))
            steps.append(model.HealStep(at=at, ids=(fault.id,)))
        if ending == "return, then crash" and (crash := self._crash_of_all("kill", at + CATCH_UP_S)):
            steps += [*self._wait_for_write_step(crash.at), crash]
        return steps

    @property
    def _failover_limit(self) -> Seconds:
        """How long a member stays away at most."""
        chaos = self._chaos
        return Seconds(max(SHORTEST_S, chaos.lasts[1] if chaos.lasts else self._scenario.settle_s))

    def _wait_for_failover_after(self, at: Seconds) -> model.WaitStep:
        at = round_to_milliseconds(at + max(SHORTEST_S, self._chaos.lasts_s[0]))
        return model.WaitStep(at=at, until=model.FAILOVER, within=self._failover_limit, optional=True)

    def _absence_of(self, target: str, failover: Failover, at: Seconds) -> list[model.AnyStep]:
        """Return the kill, the cut, the pause, or the last two, with which a failover begins."""
        faults: list[model.AnyStep] = []
        lasts = self._failover_limit
        if failover.way == "killed":
            return [model.KillStep(at=at, id="kill", lasts=lasts, container=target, optional=True)]
        if failover.way == "from coordinators":
            return [
                PartitionStep(at=at, id="cut", lasts=lasts, containers=(target,), to=self._sides.deciders)
            ]
        for kind in failover.kinds:
            if kind == "pause":
                where: dict[str, Any] = {"node" if self._chaos.nodes else "container": target}
                faults.append(model.PauseStep(at=at, id=kind, lasts=lasts, optional=True, **where))
            elif kind != "kill":
                faults.append(replace(self._cut_off(target, at, lasts, one_way=kind == "one-way"), id=kind))
        return faults

    def _random_partition_step(self, at: Seconds, lasts: Seconds, *, one_way: bool) -> model.AnyStep | None:
        if may_hold_timeline(self._scenario) and self._rng.choice((False, True)):
            return self._cut_off(self._random_aim(), at, lasts, one_way=one_way)
        return super()._random_partition_step(at, lasts, one_way=one_way)

    def _random_aim(self) -> str:
        """Return a target. If the user has given no role, it is mostly the primary or the busiest sender."""
        role = PRIMARY if any(traffic.system for traffic in self._scenario.traffic) else BUSIEST
        has_role = any(map(is_role, self._targets)) or role in self._scenario.watch
        if has_role or self._rng.random() > AIM_RATE:
            return self._rng.choice(self._targets)
        return f"{role}={','.join(self._rng.sample(self._targets, len(self._targets)))}"

    def _cut_off(self, target: str, at: Seconds, lasts: Seconds, *, one_way: bool) -> PartitionStep:
        """Cut a target off. If the targets include a role, even its clients lose it."""
        step = PartitionStep(at=at, lasts=lasts, direction=Direction.OUTGOING if one_way else Direction.BOTH)
        rest = tuple(name for name in self._targets if name != target)
        if any(map(is_role, self._targets)):
            return replace(step, on=(target,)) if self._chaos.nodes else replace(step, containers=(target,))
        if self._chaos.nodes:
            return PartitionStep(at=at, lasts=lasts, groups=((target,), rest), one_way=one_way)
        return self._sides.cut_off(replace(step, containers=(target,)), self._rng)
