"""Generates the faults of the common recipe, for a `chaos` entry that lists no kinds of fault.

The steps form a cycle: wait until a write succeeds, inject a fault, and sometimes add a crash during that
fault or during the recovery from it.

Each seed chooses its own kinds of fault, their rate, how many targets a fault hits, and how often faults
overlap. An even mix of all kinds would hardly ever find a bug that needs three kills in a row.

This file has the seeds that mix all kinds. recipe_themes.py says which seeds have another theme.
"""

import random
from collections.abc import Iterator, Sequence
from typing import Any

from msgspec.structs import replace

from shoal.runs.faults.drawing import (
    SHORTEST_S,
    FaultGenerator,
    latest_end_of,
    log_uniform,
    round_to_milliseconds,
)
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import Pick, RecipeKind, ScenarioChaos
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.planned import can_observe_successful_requests, planned_ends_of
from shoal.scenario.schema.roles import is_role
from shoal.scenario.schema.targets import number_of_targets_to_pick
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation.recipe_kinds import hosts_of_data_containers, targets_by_fault_kind

SHARES: dict[RecipeKind, float] = {
    "kill": 0.6, "power-failure": 0.5, "crash-point": 0.6, "command": 0.7, "partition": 0.5, "pause": 0.3,
    "slow-disk": 0.3, "one-way": 0.25, "delay": 0.25, "bridge": 0.15, "loss": 0.15, "restart": 0.3,
    "full-disk": 0.5, "failing-disk": 0.5, "replace": 0.3,
}  # fmt: skip
"""The share of the seeds that turn a kind on. It is also the kind's weight within a run."""
CRASHES: tuple[RecipeKind, ...] = ("kill", "power-failure", "crash-point")
NETWORK: tuple[RecipeKind, ...] = ("partition", "pause", "one-way", "bridge", "delay", "loss")
"""The kinds that delay or lose messages."""
SEVERE: tuple[RecipeKind, ...] = (*CRASHES, "partition", "pause")
"""Each seed enables at least one of these kinds, because TCP hides most other faults."""
PICKS: tuple[tuple[Pick, ...], ...] = (
    ("one", "minority"),
    ("one", "majority"),
    ("one", "majority", "all"),
    ("majority", "all"),
)
OF_COORDINATORS: tuple[RecipeKind, ...] = ("kill", "pause", "restart", "partition")
COORDINATOR_RATE = 0.3
"""How often a fault of one of those kinds hits coordinators, if the entry has any."""
REPLACES_ALL_RATE = 0.7
"""`docker compose down` takes all members. A single new member would just copy the data of the others."""
WAIT_RATE = 0.9
AT_ONCE_RATE = 0.35
"""How often a fault follows the awaited write at once. That finds a reply that comes before its sync. But
a correct store has just synced, and is at its safest."""
AFTER_WRITE_S = 0.5
"""The longest time between the awaited write and any other fault."""
LONG_S = (0.3, 20.0)
"""The default bounds for the duration of a pause or a network fault, which must outlast timeouts."""
OVERLAP_RATES = (0.2, 0.5, 0.9)
"""The possible probabilities that a fault begins before the previous fault has ended."""
SECOND_CRASH_RATES = (0.0, 0.25, 0.5)
RECOVERY_S = (0.02, 2.0)
"""The range of the delay between the end of a fault and a crash that should hit the recovery."""
ARMING_S = 0.2
"""How long a container stays down before a restart during which a crash point is armed."""
OCCASION_RATE = 0.5
DISK_DELAY_S = (0.01, 0.5)
GAP_S = 0.01
"""The least time between two faults that take the same target away."""
FIRST_START_S = 1.0
"""How long after its first write a system that is not installed loses power."""
TAIL_S = 1.0
"""How long the clients go on once the system works again, so that they see what the last fault has done."""


def may_hold_timeline(scenario: model.Scenario) -> bool:
    """Return whether long waits are harmless. They would push the user's steps out of the user's faults."""
    return not any(map(model.fault_duration_of, scenario.timeline))


class CommonRecipeFaultGenerator(FaultGenerator):
    """Generates the steps of the common recipe for a seed. ``turn`` counts the earlier seeds of its theme."""

    shares = SHARES
    severe = SEVERE
    rare: tuple[RecipeKind, ...] = ("replace", "restart", "slow-disk", "command", "full-disk", "failing-disk")
    """The first seeds open with these kinds in turn, because a short search would seldom draw them."""
    theme = ""
    """What the seed is mainly about, for the summary."""

    def __init__(
        self, chaos: ScenarioChaos, scenario: model.Scenario, rng: random.Random, turn: int = 0
    ) -> None:
        super().__init__(chaos, scenario, rng)
        self._scenario, self._turn = scenario, turn
        self._targets = tuple(self._busy_until)
        self._busy_until |= dict.fromkeys(chaos.coordinators, 0.0)
        self._has_replaced = False
        self._reach = targets_by_fault_kind(chaos, scenario)
        self._hosts = hosts_of_data_containers(scenario) if chaos.nodes else {}
        """If the targets are hosts: the host of each container that a kill can hit."""
        self._picks = chaos.pick or rng.choice(PICKS)
        self.kinds: list[RecipeKind] = []
        """The kinds that this seed turns on."""
        needed = self._reach.keys() & self.severe or set(self._reach)
        while needed.isdisjoint(self.kinds):
            self.kinds = [kind for kind in SHARES if kind in self._reach and rng.random() < self.shares[kind]]
        rare = [kind for kind in self.rare if kind in self._reach]
        self._opening_kinds = rare[turn : turn + 1]
        self.kinds += [kind for kind in self._opening_kinds if kind not in self.kinds]

    @property
    def end_s(self) -> float:
        """When the timeline ends."""
        return self._until_s + TAIL_S

    def generate_fault_steps(self) -> Iterator[model.AnyStep]:
        """Yield random fault steps, most of them preceded by a step that waits for a successful write."""
        begins = self._chaos.begins
        if self._scenario.installed is False and (failure := self._power_failure_after_first_start()):
            yield from self._wait_for_write_step(begins)
            yield failure
            begins = Seconds(latest_end_of(failure) + 2 * GAP_S)
        yield from self._random_faults_from(begins)
        yield from self._wait_for_write_step(self._until_s)

    @property
    def _command_can_trigger(self) -> bool:
        """Whether the user's command can run beside a crash point of its target."""
        return not (self._chaos.undo or self._chaos.nodes)

    def _power_failure_after_first_start(self) -> model.KillStep | None:
        """Return a power failure of as many targets as the user allows, before anything is written back."""
        return self._crash_of_all("power-failure", self._chaos.begins + FIRST_START_S)

    def _crash_of_all(self, kind: RecipeKind, at_s: float) -> model.KillStep | None:
        """Return a short crash of as many targets as the user allows; None if there is no time or target.

        As long as one member lives, its memory makes up for what the others have stored wrongly.
        """
        chaos, at = self._chaos, round_to_milliseconds(at_s)
        running = self._running_targets(kind, at)
        lasts = Seconds(max(SHORTEST_S, chaos.lasts_s[0]))
        if not running or at + lasts + TAIL_S > self._until_s:
            return None
        if kind not in self.kinds:
            self.kinds.append(kind)
        most = max(number_of_targets_to_pick(pick, len(self._targets)) for pick in chaos.pick or ("all",))
        names = tuple(self._rng.sample(running, min(most, len(running))))
        crash = self._random_crash_without_target(kind, self.kinds, at, lasts)
        return replace(crash, **self._reserve_targets(names, at + lasts))

    def _running_targets(self, kind: RecipeKind, at: float) -> list[str]:
        """Return the targets of a kind of fault that no earlier fault has taken away at time ``at``."""
        targets = self._reach.get(kind, ())
        return [name for name in targets if self._busy_until[self._hosts.get(name, name)] < at]

    def _random_faults_from(self, begins: float) -> Iterator[model.AnyStep]:
        rng, chaos = self._rng, self._chaos
        overlap_rate, second_crash_rate = rng.choice(OVERLAP_RATES), rng.choice(SECOND_CRASH_RATES)
        crashes = [kind for kind in self.kinds if kind in CRASHES]
        slowest_s = rng.uniform(*chaos.every)
        at = begins + min(rng.uniform(chaos.every[0], slowest_s), (self._until_s - begins) / 2)
        is_first = True
        while at < self._until_s:
            after_write_s = 0.0
            if rng.random() > AT_ONCE_RATE:
                after_write_s = rng.uniform(0.0, min(AFTER_WRITE_S, max(0.0, self._until_s - at) / 2))
            kinds = self._opening_kinds if is_first and self._opening_kinds else self.kinds
            if fault := self._random_fault_of_kinds(kinds, at + after_write_s):
                if is_first or rng.random() < WAIT_RATE:
                    yield from self._wait_for_write_step(at)
                is_first = False
                yield from self._with_crash_point_trigger(fault)
                if (
                    crashes
                    and rng.random() < second_crash_rate
                    and (crash := self._random_follow_up_crash(crashes, fault))
                ):
                    yield crash
                    fault = crash
                at = fault.at
                if rng.random() > overlap_rate:
                    at += model.fault_duration_of(fault)
            at += rng.uniform(chaos.every[0], slowest_s)

    def _wait_for_write_step(self, at: float) -> Iterator[model.AnyStep]:
        """Yield a step that holds the timeline at time ``at`` until the user's system confirms a write.

        Yield nothing if a hand-written fault is active then, because waiting could push the user's later
        steps past the end of that fault.
        """
        written = self._scenario.timeline
        is_in_fault = any(
            step.at <= round_to_milliseconds(at) < end
            for step, end in zip(written, planned_ends_of(written), strict=True)
        )
        if can_observe_successful_requests(self._scenario) and not is_in_fault:
            within = Seconds(self._scenario.settle_s)
            yield model.WaitStep(
                at=round_to_milliseconds(at), until=model.WRITE, within=within, optional=True
            )

    def _random_follow_up_crash(
        self, crashes: Sequence[RecipeKind], first: model.AnyStep
    ) -> model.AnyStep | None:
        """Return a random crash step, timed during the fault ``first`` or shortly after its end."""
        rng, lasts = self._rng, model.fault_duration_of(first)
        if isinstance(first, model.LifecycleStep) or rng.choice((False, True)):
            return self._random_fault_of_kinds(crashes, first.at + lasts + log_uniform(rng, *RECOVERY_S))
        return self._random_fault_of_kinds(crashes, first.at + rng.uniform(0.0, lasts))

    def _random_fault_of_kinds(self, kinds: Sequence[RecipeKind], at_s: float) -> model.AnyStep | None:
        """Return a random fault step of one of ``kinds`` that begins at time ``at_s``.

        Return None if the period for random faults is over, or if all possible targets are killed or paused.
        """
        rng, at = self._rng, round_to_milliseconds(at_s)
        (kind,) = rng.choices(kinds, [self.shares[kind] for kind in kinds])
        running = self._running_targets(kind, at)
        lasts_s = self._random_duration_s(kind)
        lasts = round_to_milliseconds(min(lasts_s, self._until_s - at))
        if lasts < SHORTEST_S or not running:
            return None
        if self._chaos.coordinators and kind in OF_COORDINATORS and rng.random() < COORDINATOR_RATE:
            return self._random_fault_of_coordinators(kind, at, lasts)
        match kind:
            case "replace":
                return self._random_replacement(running, at, lasts)
            case "kill" | "power-failure" | "crash-point":
                crash = self._random_crash_without_target(kind, self.kinds, at, lasts)
                return replace(crash, **self._pick_and_reserve_fault_targets(running, latest_end_of(crash)))
            case "pause":
                return model.PauseStep(
                    at=at,
                    lasts=lasts,
                    optional=True,
                    **self._pick_and_reserve_fault_targets(running, at + lasts),
                )
            case "slow-disk":
                delay = round_to_milliseconds(log_uniform(rng, *DISK_DELAY_S))
                return model.DiskStep(at=at, lasts=lasts, container=rng.choice(running), delay=delay)
            case "full-disk" | "failing-disk":
                step = model.DiskStep(at=at, lasts=lasts, container=rng.choice(running))
                return replace(step, full=kind == "full-disk", failing=kind == "failing-disk")
            case "command" if not self._chaos.undo:
                return self._random_command_step(at, Seconds())  # its target stays free for a crash
        return self._random_fault_step(kind, at, lasts)

    def _random_replacement(self, running: Sequence[str], at: Seconds, lasts: Seconds) -> model.RestartStep:
        is_first, self._has_replaced = not self._has_replaced, True
        count = max(number_of_targets_to_pick(pick, len(running)) for pick in self._chaos.pick or ("all",))
        if not is_first and self._rng.random() > REPLACES_ALL_RATE:
            count = 1
        targets = self._reserve_targets(tuple(self._rng.sample(running, count)), at + lasts)
        return model.RestartStep(at=at, new_container=True, optional=True, **targets)

    def _random_fault_of_coordinators(
        self, kind: RecipeKind, at: Seconds, lasts: Seconds
    ) -> model.AnyStep | None:
        rng, coordinators = self._rng, self._chaos.coordinators
        if not (running := [name for name in coordinators if self._busy_until[name] < at]):
            return None
        count = min(len(running), number_of_targets_to_pick(rng.choice(self._picks), len(coordinators)))
        names = tuple(rng.sample(running, count))
        if kind == "partition":
            others = (name for name in (*self._targets, *coordinators) if name not in names)
            return PartitionStep(at=at, lasts=lasts, containers=names, to=tuple(others))
        targets = self._reserve_targets(names, at + lasts)
        if kind == "restart":
            return model.RestartStep(at=at, optional=True, **targets)
        if kind == "kill":
            return model.KillStep(at=at, lasts=lasts, optional=True, **targets)
        return model.PauseStep(at=at, lasts=lasts, optional=True, **targets)

    def _random_duration_s(self, kind: RecipeKind) -> float:
        """Draw a duration on a logarithmic scale, because the system's timeouts are not known."""
        is_noticed_by_others = kind in NETWORK and not self._reach.keys().isdisjoint({*NETWORK} - {"pause"})
        bounds = LONG_S if is_noticed_by_others and self._chaos.lasts is None else self._chaos.lasts_s
        return log_uniform(self._rng, *(max(SHORTEST_S, bound) for bound in bounds))

    def _with_crash_point_trigger(self, fault: model.AnyStep) -> Iterator[model.AnyStep]:
        """Yield a fault step, sometimes with an extra step that helps the program reach its crash point.

        The extra step restarts the program, takes a peer away, or runs the user's fault command. All cause
        disk calls that are rare otherwise. A fault without a crash point is yielded alone.
        """
        if not (isinstance(fault, model.KillStep) and fault.point) or any(map(is_role, fault.containers)):
            yield fault  # a container that is down has no role
        elif "command" in self.kinds and self._command_can_trigger and self._rng.random() < OCCASION_RATE:
            yield fault
            yield self._command_step_for(fault.containers[0], fault.at, Seconds())
        elif self._rng.random() < OCCASION_RATE and (
            absence := self._absence_of_peer(fault.at, fault.point.within)
        ):
            yield fault
            yield absence
        elif fault.point.within > ARMING_S and self._rng.random() < OCCASION_RATE:
            yield replace(fault, point=None, lasts=round_to_milliseconds(ARMING_S))
            yield replace(fault, at=round_to_milliseconds(fault.at + SHORTEST_S))
        else:
            yield fault

    def _absence_of_peer(self, at: Seconds, lasts: Seconds) -> model.PauseStep | None:
        """Return a pause of a free target, so that the others store a new term or view."""
        free = self._running_targets("pause", at)
        if not free:
            return None
        lasts = Seconds(min(lasts, self._chaos.lasts_s[1]))
        targets = self._reserve_targets((self._rng.choice(free),), at + lasts)
        return model.PauseStep(at=at, lasts=lasts, optional=True, **targets)

    def _pick_and_reserve_fault_targets(self, running: Sequence[str], until_s: float) -> dict[str, Any]:
        """Pick random targets from ``running``, and reserve them for one fault until ``until_s``.

        Return them as the keyword argument `nodes` or `containers` for the fault's step.
        """
        count = min(
            len(running), number_of_targets_to_pick(self._rng.choice(self._picks), len(self._targets))
        )
        names = tuple(self._rng.sample(running, count))
        return self._reserve_targets(names, until_s)

    def _reserve_targets(self, names: tuple[str, ...], until_s: float) -> dict[str, Any]:
        self._busy_until |= {self._hosts.get(name, name): until_s + GAP_S for name in names}
        return {"nodes" if names[0] in self._chaos.nodes else "containers": names}
