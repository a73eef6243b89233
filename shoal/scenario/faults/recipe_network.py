"""Draws the seeds of the common recipe that are about the network and about failovers."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any, Literal, TypeAlias

from msgspec.structs import replace

from shoal.node.chaos.faults import Direction
from shoal.scenario.faults.drawing import SHORTEST_S, log_uniform, round_to_milliseconds
from shoal.scenario.faults.recipe import (
    GAP_S,
    SHARES,
    CommonRecipeFaultGenerator,
    may_hold_timeline,
)
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import RecipeKind
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.planned import can_observe_successful_requests
from shoal.scenario.schema.roles import BUSIEST, is_role
from shoal.scenario.schema.values import Seconds

NETWORK_SHARES: dict[RecipeKind, float] = {kind: share / 5 for kind, share in SHARES.items()} | {
    "partition": 1.0, "pause": 0.7, "one-way": 0.6, "bridge": 0.3, "delay": 0.4, "loss": 0.3, "kill": 0.4,
}  # fmt: skip
ISOLATING: tuple[RecipeKind, ...] = ("partition", "one-way", "pause")
FAILOVER_SHARES = (0.7, 0.9, 0.3, 0.9, 0.0, 0.6)
"""The shares of the seeds' time that go to failovers, in turn. Faults of fixed durations get the rest."""
Ending: TypeAlias = Literal["return", "swap", "crash, then return", "return, then crash"]
"""How the absence of a member ends. In a swap, a random member is cut off just as the first returns."""
ENDINGS: tuple[tuple[Ending, ...], ...] = (
    ("return",),
    ("swap", "crash, then return", "return, then crash"),
    ("return", "swap"),
    ("crash, then return", "return, then crash"),
)
"""The endings that the seeds choose from, in turn."""
AIM_RATE = 0.7
PAUSE_WITH_CUT_RATE, KILL_IN_CUT_RATE = 0.5, 0.8
KILL_AFTER_S = (0.1, 1.0)
CATCH_UP_S = 1.5
"""How long a member that has returned may repair its log before the next crash."""
LINGER_S = (0.2, 3.0)
"""Bounds for how long a fault goes on after the failover."""


class NetworkFaultGenerator(CommonRecipeFaultGenerator):
    """Draws mainly pauses and network faults. The first ones last until the system has failed over."""

    shares, severe, theme = NETWORK_SHARES, ISOLATING, "the network"
    rare = ("pause", "one-way", "delay", "loss", "bridge")

    def _random_faults_from(self, begins: float) -> Iterator[model.AnyStep]:
        rng, scenario = self._rng, self._scenario
        can_wait = can_observe_successful_requests(scenario) and may_hold_timeline(scenario)
        if can_wait and {*self.kinds} & {*ISOLATING}:
            share = FAILOVER_SHARES[self._turn % len(FAILOVER_SHARES)]
            last_s = begins + share * (self._until_s - begins)
            while (at := begins + rng.uniform(*self._chaos.every)) < last_s:
                busy_until = dict(self._busy_until)
                steps = self._failover_steps(round_to_milliseconds(at))
                ends = max(steps[-1].at + GAP_S, *self._busy_until.values())
                if ends >= self._until_s:
                    self._busy_until = busy_until
                    break
                yield from steps
                begins = ends
        yield from super()._random_faults_from(begins)

    def _failover_steps(self, at: Seconds) -> list[model.AnyStep]:
        """Take one member away until the others have confirmed a write, and then bring it back.

        The member may hold writes that nobody else has. Its successor would simply replace them, so some
        endings force an election in which the stale member takes part.
        """
        ending = self._random_ending()
        is_swap, is_plain = ending == "swap", ending == "return"
        target = self._random_aim(AIM_RATE if is_plain else 1.0)
        faults = self._absence_of(target, at, "first", may_pause=is_plain)
        steps = [*self._wait_for_write_step(at), *faults]
        if is_plain and (kill := self._random_kill_during(faults)):
            steps.append(kill)
            at = Seconds(kill.at + model.fault_duration_of(kill))
        steps.append(self._wait_for_failover_after(at))
        at = steps[-1].at
        if is_swap:
            steps.append(model.HealStep(at=at, ids=tuple(fault.id for fault in faults)))
            # There is no time to find the busiest sender, since the first member would catch up meanwhile.
            faults = self._absence_of(self._rng.choice(self._targets), at, "second", may_pause=False)
            steps += [*faults, self._wait_for_failover_after(at)]
            at = steps[-1].at
        if ending == "crash, then return" and (crash := self._crash_of_all("kill", at)):
            return [*steps, crash, model.HealStep(at=at, ids=tuple(fault.id for fault in faults))]
        for fault in reversed(faults):
            at = round_to_milliseconds(at + log_uniform(self._rng, *LINGER_S))
            steps.append(model.HealStep(at=at, ids=(fault.id,)))
        if ending == "return, then crash" and (crash := self._crash_of_all("kill", at + CATCH_UP_S)):
            steps += [*self._wait_for_write_step(crash.at), crash]
        return steps

    def _random_ending(self) -> Ending:
        if {"partition", "one-way"}.isdisjoint(self.kinds):  # a paused member accepts no writes
            return "return"
        possible: set[Ending] = {"swap", "crash, then return", "return, then crash"}
        if "kill" not in self._reach:
            possible = {"swap"}
        if any(map(is_role, self._targets)):  # until the old leader is back, two members may claim its role
            possible &= {"return, then crash"}
        ending = self._rng.choice(ENDINGS[self._turn % len(ENDINGS)])
        return ending if ending in possible else "return"

    @property
    def _failover_limit(self) -> Seconds:
        """How long a member stays away at most."""
        chaos = self._chaos
        return Seconds(max(SHORTEST_S, chaos.lasts[1] if chaos.lasts else self._scenario.settle_s))

    def _wait_for_failover_after(self, at: Seconds) -> model.WaitStep:
        at = round_to_milliseconds(at + max(SHORTEST_S, self._chaos.lasts_s[0]))
        return model.WaitStep(at=at, until=model.FAILOVER, within=self._failover_limit, optional=True)

    def _absence_of(self, target: str, at: Seconds, name: str, *, may_pause: bool) -> list[model.AnyStep]:
        """Return a cut, a pause or both, with ids that begin with ``name``.

        A member that is both paused and cut off wakes up first. It then has not heard of its successor.
        """
        rng, lasts = self._rng, self._failover_limit
        kinds = [kind for kind in self.kinds if kind in ISOLATING]
        if may_pause and "partition" in kinds:  # behind a one-way cut, the member could hear of its successor
            kinds = [kind for kind in kinds if kind != "one-way"]
        elif not may_pause:  # behind a one-way cut, the member still gets the writes of all clients
            kinds = ["one-way" if "one-way" in kinds else "partition"]
        (kind,) = rng.choices(kinds, [self.shares[kind] for kind in kinds])
        faults: list[model.AnyStep] = []
        if kind != "pause":
            cut = self._cut_off(target, at, lasts, one_way=kind == "one-way")
            faults.append(replace(cut, id=f"{name} cut"))
        if kind == "pause" or ("pause" in kinds and rng.random() < PAUSE_WITH_CUT_RATE):
            where: dict[str, Any] = {"node" if self._chaos.nodes else "container": target}
            faults.append(model.PauseStep(at=at, id=f"{name} pause", lasts=lasts, optional=True, **where))
        return faults

    def _random_kill_during(self, faults: list[model.AnyStep]) -> model.AnyStep | None:
        """Sometimes return a kill during a cut. Its targets must remember what they had promised."""
        is_paused = any(isinstance(fault, model.PauseStep) for fault in faults)
        if is_paused or "kill" not in self.kinds or self._rng.random() > KILL_IN_CUT_RATE:
            return None
        return self._random_fault_of_kinds(["kill"], faults[0].at + self._rng.uniform(*KILL_AFTER_S))

    def _random_partition_step(self, at: Seconds, lasts: Seconds, *, one_way: bool) -> model.AnyStep | None:
        if may_hold_timeline(self._scenario) and self._rng.choice((False, True)):
            return self._cut_off(self._random_aim(), at, lasts, one_way=one_way)
        return super()._random_partition_step(at, lasts, one_way=one_way)

    def _random_aim(self, aim_rate: float = AIM_RATE) -> str:
        """Return a target. If the user has given no role, it is the busiest sender at ``aim_rate``."""
        has_role = any(map(is_role, self._targets)) or BUSIEST in self._scenario.watch
        if has_role or self._rng.random() > aim_rate:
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
