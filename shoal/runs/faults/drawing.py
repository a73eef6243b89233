"""Generates random faults for a `chaos` entry that explicitly lists the kinds of fault to use.

The rate and the mix of faults vary by seed: some runs have many faults, others few; some have all kinds,
others only one or two. A bug that the full mix masks often shows when some kinds are absent (Groce et al.,
"Swarm testing", 2012).
"""

import math
import random
from collections.abc import Collection, Iterator
from typing import Any

from msgspec.structs import replace

from shoal.node.chaos.faults import Direction
from shoal.node.disk_faults.ext4 import DiskModel
from shoal.runs.faults.cuts import CutSides
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import ChaosKind, ScenarioChaos
from shoal.scenario.schema.fault_steps import FAULT_STEPS, ClockSkewStep, PartitionStep
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.roles import is_role
from shoal.scenario.schema.targets import number_of_targets_to_pick
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation.recipe_kinds import has_real_disks

ALL_KINDS_RATE = 0.5
"""The probability that a run uses all kinds of faults, and not a random subset."""
DELAY_S_MAX = 0.5
SKEW_S_MAX = 30.0
RATE_MIN, RATE_MAX = 0.02, 0.5
"""Bounds for the fraction of packets that are lost, duplicated or reordered."""
POINT_S = (1.0, 3.0)
"""Bounds for how long a kill waits for its crash point."""
POWER_AT_POINT_RATE = 0.7
SHORTEST_S = 0.001


def round_to_milliseconds(seconds: float) -> Seconds:
    """Round a time, so that a file can repeat it."""
    return Seconds(round(seconds, 3))


def log_uniform(rng: random.Random, least: float, most: float) -> float:
    """Draw a positive number, so that each order of magnitude is as likely as another."""
    return math.exp(rng.uniform(math.log(least), math.log(most)))


def latest_end_of(crash: model.KillStep) -> float:
    """Return the time by which the target of a kill is started again, however late its crash point comes."""
    return crash.at + crash.lasts + (crash.point.within if crash.point else 0.0)


class FaultGenerator:
    """Generates the random fault steps of one `chaos` entry."""

    def __init__(self, chaos: ScenarioChaos, scenario: Scenario, rng: random.Random) -> None:
        self._until_s = chaos.until_s(scenario.lasts)
        self._picks = chaos.pick or ("one",)
        self._chaos = chaos
        self._rng = rng
        self._disk: DiskModel = chaos.disk or ("ext4" if has_real_disks(scenario) else "strict")
        self._targets = chaos.nodes or chaos.containers
        self._sides = CutSides(chaos, scenario)
        self._busy_until = dict.fromkeys(self._targets, 0.0)
        """Target -> the time until which it is down or frozen."""

    def generate_fault_steps(self) -> Iterator[model.AnyStep]:
        """Yield randomly generated fault steps in chronological order."""
        rng, chaos = self._rng, self._chaos
        least, most = chaos.every
        pace_s = log_uniform(rng, least, most)
        kinds = list(chaos.kinds)
        if rng.random() > ALL_KINDS_RATE:
            kinds = rng.sample(kinds, rng.randint(1, len(kinds)))
        at = chaos.begins + rng.uniform(0.0, pace_s)
        while at < self._until_s:
            lasts = min(rng.uniform(*chaos.lasts_s), self._until_s - at)
            step = self._random_fault_step(
                rng.choice(kinds), Seconds(round(at, 3)), Seconds(max(0.001, round(lasts, 3)))
            )
            if step is not None:
                yield step
            at += min(max(pace_s * rng.uniform(0.5, 1.5), least), most)

    def _random_fault_step(self, kind: ChaosKind, at: Seconds, lasts: Seconds) -> model.AnyStep | None:
        match kind:
            case "partition" | "one-way":
                return self._random_partition_step(at, lasts, one_way=kind == "one-way")
            case "kill" | "restart" | "lose-files" | "replace" | "pause" | "power-failure" | "crash-point":
                return self._random_lifecycle_step(kind, at, lasts)
            case "ring" | "bridge":
                members = tuple(self._rng.sample(self._targets, len(self._targets)))
                on, containers = (members, ()) if self._chaos.nodes else ((), members)
                return PartitionStep(at=at, lasts=lasts, on=on, containers=containers, shape=kind)
            case "command":
                return self._random_command_step(at, lasts)
        rate = round(self._rng.uniform(RATE_MIN, RATE_MAX), 2)
        late = Seconds(round(self._rng.uniform(0.001, DELAY_S_MAX), 3))
        target = (self._rng.choice(self._targets),)
        on, containers = (target, ()) if self._chaos.nodes else ((), target)
        match kind:
            case "clock-skew":
                offset = Seconds(round(self._rng.uniform(-SKEW_S_MAX, SKEW_S_MAX), 1) or 0.1)  # 0 is no fault
                return ClockSkewStep(at=at, lasts=lasts, on=on, containers=containers, offset=offset)
            case "slow-disk" | "full-disk" | "failing-disk":
                step = model.DiskStep(at=at, lasts=lasts, node="".join(on), container="".join(containers))
                if kind == "slow-disk":
                    return replace(step, delay=late)
                return replace(step, full=kind == "full-disk", failing=kind == "failing-disk")
        row = next(row for row in FAULT_STEPS if row.__struct_config__.tag == kind)
        values = {"rate": rate, "delay": late, "hold": late}
        own: dict[str, Any] = {name: value for name, value in values.items() if name in row.__struct_fields__}
        return row(at=at, lasts=lasts, on=on, containers=containers, **own)

    def _random_partition_step(self, at: Seconds, lasts: Seconds, *, one_way: bool) -> model.AnyStep | None:
        """Return a step that cuts off up to half of the target nodes or containers.

        If the targets include a role, one random target is cut off from everything instead. Otherwise a
        second target or a coordinator is needed, and the result is None without.
        """
        direction = Direction.OUTGOING if one_way else Direction.BOTH
        if any(map(is_role, self._targets)):  # who the rest is, is not known yet
            target = (self._rng.choice(self._targets),)
            on, containers = (target, ()) if self._chaos.nodes else ((), target)
            return PartitionStep(at=at, lasts=lasts, on=on, containers=containers, direction=direction)
        if len(self._targets) < 2 and not self._chaos.coordinators:
            return None
        some = set(self._rng.sample(self._targets, self._rng.randint(1, max(1, len(self._targets) // 2))))
        cut = tuple(name for name in self._targets if name in some)
        rest = tuple(name for name in self._targets if name not in some)
        if self._chaos.nodes:
            return PartitionStep(at=at, lasts=lasts, groups=(cut, rest), one_way=one_way)
        return self._sides.cut_off(
            PartitionStep(at=at, lasts=lasts, containers=cut, direction=direction), self._rng
        )

    def _random_command_step(self, at: Seconds, lasts: Seconds) -> model.AnyStep | None:
        """Return a step that runs the user's custom fault command against a random node or container.

        Return None if all targets are still affected by earlier faults.
        """
        if not (running := [name for name in self._targets if self._busy_until[name] < at]):
            return None
        self._busy_until[name := self._rng.choice(running)] = at + lasts
        return self._command_step_for(name, at, lasts)

    def _command_step_for(self, name: str, at: Seconds, lasts: Seconds) -> model.CommandStep:
        chaos = self._chaos
        command, undo = (
            tuple(word.replace("{target}", name) for word in template)
            for template in (chaos.command, chaos.undo)
        )
        lasts = lasts if undo else Seconds()
        return model.CommandStep(
            at=at, container=chaos.runs_in or name, command=command, undo=undo, lasts=lasts, optional=True
        )

    def _random_crash_without_target(
        self, kind: ChaosKind, allowed: Collection[ChaosKind], at: Seconds, lasts: Seconds
    ) -> model.KillStep:
        """Return a kill or a power failure. At a crash point, the power may fail if that is ``allowed``."""
        point, cuts_power = None, kind == "power-failure"
        if kind == "crash-point":
            within_s = max(SHORTEST_S, min(self._rng.uniform(*POINT_S), self._until_s - at - lasts))
            point = model.CrashPoint(within=round_to_milliseconds(within_s))
            cuts_power = "power-failure" in allowed and self._rng.random() < POWER_AT_POINT_RATE
        return model.KillStep(
            at=at,
            lasts=lasts,
            optional=True,
            point=point,
            power=cuts_power and (point is not None or not self._chaos.nodes),
            disk=self._disk if cuts_power else "strict",
        )

    def _random_lifecycle_step(self, kind: ChaosKind, at: Seconds, lasts: Seconds) -> model.AnyStep | None:
        """Return a step that kills, restarts or pauses random running targets; None if too few run."""
        running = [name for name in self._targets if self._busy_until[name] < at]
        if not running:
            return None
        picks = self._picks
        count = number_of_targets_to_pick(
            self._rng.choice(picks) if picks[1:] else picks[0], len(self._targets)
        )
        if count > len(running):
            return None
        names = (self._rng.choice(running),) if count == 1 else tuple(self._rng.sample(running, count))
        self._busy_until |= dict.fromkeys(names, at + lasts)
        field = "node" if self._chaos.nodes else "container"
        targets: dict[str, Any] = {f"{field}s": names} if names[1:] else {field: names[0]}
        match kind:
            case "kill" | "power-failure" | "crash-point":
                crash = self._random_crash_without_target(kind, self._chaos.kinds, at, lasts)
                self._busy_until |= dict.fromkeys(names, latest_end_of(crash))
                return replace(crash, **targets)
            case "pause":
                return model.PauseStep(at=at, lasts=lasts, optional=True, **targets)
        restart = model.RestartStep(at=at, optional=True, **targets)
        return replace(restart, loses_files=kind == "lose-files", new_container=kind == "replace")
