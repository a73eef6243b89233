"""Gives the seeds of the common recipe their themes: the network, crash points, or a mix of all faults."""

from __future__ import annotations

import random
from collections.abc import Iterator
from typing import Any

from msgspec.structs import replace

from shoal.node.chaos.faults import Direction
from shoal.scenario.faults.drawing import SHORTEST_S, log_uniform, round_to_milliseconds
from shoal.scenario.faults.recipe import ARMING_S, GAP_S, NETWORK, SHARES, CommonRecipeFaultGenerator
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import RecipeKind, ScenarioChaos
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.planned import can_observe_successful_requests
from shoal.scenario.schema.roles import BUSIEST, is_role
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation.recipe_kinds import targets_by_fault_kind

SWEEP_PERIOD = 5
"""The seeds 0, 5, 10 and so on are sweeps, so a search begins with one."""
NETWORK_RATE = 0.5
NETWORK_SHARES: dict[RecipeKind, float] = {kind: share / 5 for kind, share in SHARES.items()} | {
    "partition": 0.9, "pause": 0.7, "one-way": 0.4, "bridge": 0.3, "delay": 0.4, "loss": 0.3, "kill": 0.4,
}  # fmt: skip
ISOLATING: tuple[RecipeKind, ...] = ("partition", "one-way", "pause")
FAILOVER_SHARES = (0.0, 0.3, 0.6, 0.9)
"""The possible shares of a seed's time that go to failovers. Faults of fixed durations get the rest."""
AIM_RATE = 0.7
PAUSE_WITH_CUT_RATE, KILL_IN_CUT_RATE = 0.6, 0.6
KILL_AFTER_S = (0.1, 1.0)
LINGER_S = (0.2, 3.0)
"""Bounds for how long a fault goes on after the failover."""
CALM_S = 2.0
"""How long a sweep lets the system run without faults, so that it has data to lose."""
ROUND_S, KILLS_IN_ROUND, ROUNDS_MAX = 0.6, 4, 250
UNTRIED_POINT = model.CrashPoint(sweep=True, within=Seconds(2.0))


def recipe_for_seed(
    chaos: ScenarioChaos, scenario: model.Scenario, seed: int, rng: random.Random
) -> CommonRecipeFaultGenerator:
    """Return the generator that draws the faults of a seed."""
    reach, network_rate = targets_by_fault_kind(chaos, scenario), NETWORK_RATE
    if (
        "crash-point" in reach
        and not any(map(is_role, reach["crash-point"]))
        and _may_hold_timeline(scenario)
    ):
        if seed % SWEEP_PERIOD == 0:
            if seed // SWEEP_PERIOD % 2:  # a power failure can undo the very state that does harm
                chaos = replace(chaos, without=(*chaos.without, "power-failure"))
            return CrashPointSweepGenerator(chaos, scenario, rng)
        network_rate *= SWEEP_PERIOD / (SWEEP_PERIOD - 1)
    targets = {*chaos.nodes, *chaos.containers}
    has_members = len(targets) > 1 or any(map(is_role, targets))
    if has_members and reach.keys() & NETWORK and rng.random() < network_rate:
        return NetworkFaultGenerator(chaos, scenario, rng)
    return CommonRecipeFaultGenerator(chaos, scenario, rng)


def _may_hold_timeline(scenario: model.Scenario) -> bool:
    """Return whether long waits are harmless. They would push the user's steps out of the user's faults."""
    return not any(map(model.fault_duration_of, scenario.timeline))


class NetworkFaultGenerator(CommonRecipeFaultGenerator):
    """Draws mainly pauses and network faults. The first ones last until the system has failed over."""

    shares, severe, theme = NETWORK_SHARES, ISOLATING, "the network"

    def _random_faults_from(self, begins: float) -> Iterator[model.AnyStep]:
        rng, scenario = self._rng, self._scenario
        can_wait = can_observe_successful_requests(scenario) and _may_hold_timeline(scenario)
        if can_wait and {*self.kinds} & {*ISOLATING}:
            last_s = begins + rng.choice(FAILOVER_SHARES) * (self._until_s - begins)
            while (at := begins + rng.uniform(*self._chaos.every)) < last_s:
                steps = list(self._failover_steps(at))
                if steps[-1].at + GAP_S >= self._until_s:
                    break
                yield from steps
                begins = steps[-1].at + GAP_S
        yield from super()._random_faults_from(begins)

    def _failover_steps(self, at_s: float) -> Iterator[model.AnyStep]:
        """Take one member away until the others have confirmed a write.

        A member that is both paused and cut off wakes up first. It then has not heard of its successor.
        Members that are killed during the cut must remember what they had promised it.
        """
        rng, chaos, at = self._rng, self._chaos, round_to_milliseconds(at_s)
        kinds = [kind for kind in self.kinds if kind in ISOLATING]
        (kind,) = rng.choices(kinds, [self.shares[kind] for kind in kinds])
        target = self._random_aim()
        lasts = Seconds(max(SHORTEST_S, chaos.lasts[1] if chaos.lasts else self._scenario.settle_s))
        faults: list[model.AnyStep] = []
        if kind != "pause":
            faults.append(replace(self._cut_off(target, at, lasts, one_way=kind == "one-way"), id="cut"))
        kills = kind != "pause" and "kill" in self.kinds and rng.random() < KILL_IN_CUT_RATE
        if kind == "pause" or ("pause" in kinds and not kills and rng.random() < PAUSE_WITH_CUT_RATE):
            where: dict[str, Any] = {"node" if chaos.nodes else "container": target}
            faults.append(model.PauseStep(at=at, id="pause", lasts=lasts, optional=True, **where))
        yield from self._wait_for_write_step(at)
        yield from faults
        if kills and (kill := self._random_fault_of_kinds(["kill"], at + rng.uniform(*KILL_AFTER_S))):
            yield kill
            at = Seconds(kill.at + model.fault_duration_of(kill))
        at = round_to_milliseconds(at + max(SHORTEST_S, chaos.lasts_s[0]))
        yield model.WaitStep(at=at, until=model.FAILOVER, within=lasts, optional=True)
        for fault in reversed(faults):
            at = round_to_milliseconds(at + log_uniform(rng, *LINGER_S))
            yield model.HealStep(at=at, ids=(fault.id,))

    def _random_partition_step(self, at: Seconds, lasts: Seconds, *, one_way: bool) -> model.AnyStep | None:
        if _may_hold_timeline(self._scenario) and self._rng.choice((False, True)):
            return self._cut_off(self._random_aim(), at, lasts, one_way=one_way)
        return super()._random_partition_step(at, lasts, one_way=one_way)

    def _random_aim(self) -> str:
        """Return a target. If the user has given no role, it is mostly the busiest sender."""
        has_role = any(map(is_role, self._targets)) or BUSIEST in self._scenario.watch
        if has_role or self._rng.random() > AIM_RATE:
            return self._rng.choice(self._targets)
        return f"{BUSIEST}={','.join(self._rng.sample(self._targets, len(self._targets)))}"

    def _cut_off(self, target: str, at: Seconds, lasts: Seconds, *, one_way: bool) -> PartitionStep:
        """Cut a target off from the other targets, or from everything if those include a role."""
        step = PartitionStep(at=at, lasts=lasts, direction=Direction.OUTGOING if one_way else Direction.BOTH)
        rest = tuple(name for name in self._targets if name != target)
        if any(map(is_role, self._targets)):
            return replace(step, on=(target,)) if self._chaos.nodes else replace(step, containers=(target,))
        if self._chaos.nodes:
            return PartitionStep(at=at, lasts=lasts, groups=((target,), rest), one_way=one_way)
        return replace(step, containers=(target,), to=rest)


class CrashPointSweepGenerator(CommonRecipeFaultGenerator):
    """Crashes once at each crash point. The run drops the kills that it does not need (tried_points.py).

    Each round waits for a write. Its first kill meets the running program, and the others its recovery.
    """

    theme = "crash points"

    def __init__(self, chaos: ScenarioChaos, scenario: model.Scenario, rng: random.Random) -> None:
        super().__init__(chaos, scenario, rng)
        self.kinds = [kind for kind in self._reach if kind in ("power-failure", "crash-point")]
        if "command" in self._reach and self._command_can_trigger:
            self.kinds.append("command")

    def _random_faults_from(self, begins: float) -> Iterator[model.AnyStep]:
        chaos = self._chaos
        first_s = begins + min(CALM_S, (self._until_s - begins) / 2)
        round_s = max(ROUND_S, chaos.every[0], (self._until_s - first_s) / ROUNDS_MAX)
        lasts = Seconds(max(ARMING_S, chaos.lasts_s[0]))
        for number in range(max(1, int((self._until_s - first_s) / round_s))):
            at = round_to_milliseconds(first_s + number * round_s)
            target = self._rng.choice(self._reach["crash-point"])
            yield from self._wait_for_write_step(at)
            for place in range(KILLS_IN_ROUND):
                crash = self._random_crash_without_target("crash-point", self.kinds, at, lasts)
                yield replace(crash, container=target, point=UNTRIED_POINT)
                if place == 0 and "command" in self.kinds:
                    yield self._command_step_for(target, at, Seconds())
