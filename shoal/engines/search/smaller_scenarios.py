"""Reduces a failing scenario to a minimal scenario that fails in the same way.

It removes faults, shortens them, and rounds their times (Zeller and Hildebrandt, "Simplifying and isolating
failure-inducing input", 2002). The main loop is in shrinking.py.

A correct program must still pass the smaller scenario, so the user's other steps and programs stay. For
example, removing a write would make a later read fail in any program. Only if one of Shoal's own invariants
is violated may any part be removed, since those must hold in every scenario.
"""

import math
import re
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import closing
from functools import partial
from typing import Any

from msgspec.structs import replace

from shoal.docker.deployment.container_body import FOREVER, command_of
from shoal.engines.search.shrinking import BaseShrinker
from shoal.judge.verdict import Finding
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.runs.faults.fewer import ROUNDING_S, truncate_scenario, without_faults
from shoal.scenario.files.write import scenario_to_yaml
from shoal.scenario.results.result import Result
from shoal.scenario.schema import model
from shoal.scenario.schema.containers import ScenarioContainer, ScenarioNetwork
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of
from shoal.scenario.schema.rules import describe_rule
from shoal.scenario.schema.values import Seconds
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.scenario.validation.problems import problems

PLAYS_MAX = 400
SECONDS_MAX = 150.0
"""The time budget for shrinking, in real time."""
SHORTEST_S = 0.001
"""No fault becomes shorter than this."""
AT_THE_END = ("recovery", "traffic")
"""These failures show only at the end of a run."""


class ScenarioShrinker(BaseShrinker[Scenario, Result]):
    """Reduces a failing scenario to a smaller scenario that fails in the same way.

    ``emit`` is called with a progress line for each scenario that is tried.
    """

    def __init__(self, seed: int, failure: Finding, emit: Callable[[str], None]) -> None:
        super().__init__(failure, PLAYS_MAX, self._budget_s())
        self.seed = seed
        """The seed with which the smallest scenario so far fails."""
        self._emit = emit
        self._pinned: set[str] = set()
        """The ids of the faults that the shrinker must neither remove nor change."""

    def shrink(self, scenario: Scenario) -> Scenario:
        """Return the smallest failing version of the scenario found within the limits on runs and time."""
        scenario = generate_scenario_for_seed(scenario, self.seed)
        self._protect_required_faults(scenario)
        return self.shrink_failing_case(self._drop_steps_after_failure(self._first_guess(scenario)))

    def _first_guess(self, scenario: Scenario) -> Scenario:
        """Return a failing scenario to begin with."""
        return scenario

    def _budget_s(self) -> float:
        return SECONDS_MAX

    def _shrink_passes(self) -> Sequence[Callable[[Scenario], Scenario]]:
        return (
            self._remove_faults,
            self._remove_unneeded_entries,
            self._shorten_faults,
            self._round_fault_times,
        )

    def _reproduced_finding(self, candidate: Scenario, outcome: Result) -> Finding | None:
        return next(iter(outcome.verdict.findings), None)

    def _accept_candidate(self, candidate: Scenario, outcome: Result) -> None:
        self.seed = outcome.seed

    def _drop_steps_after_failure(self, scenario: Scenario) -> Scenario:
        """Try to end the scenario right after the failure, keeping only the `judge` rule that was broken.

        Return the shorter scenario if it still fails, and otherwise the original.
        """
        if self._failure.kind in AT_THE_END:
            return scenario
        rules = tuple(rule for rule in scenario.judge if describe_rule(rule) == self._failure.name)
        end = round(min(self._failure.at, planned_duration_of(scenario)) + ROUNDING_S, 3)
        shorter = replace(self._truncate_scenario_at(scenario, end), judge=rules)
        return shorter if self._still_fails(shorter) else scenario

    def _truncate_scenario_at(self, scenario: Scenario, end: float) -> Scenario:
        """Return the scenario shortened so that it stops at the time ``end``.

        If the scenario's expectations depend on its hand-written faults, it is returned unchanged.
        """
        return scenario if self._pinned else truncate_scenario(scenario, end)

    def _is_unmet_expectation(self, scenario: Scenario) -> bool:
        """Return whether the failure being shrunk is a failed step or an unmet `at_least` rule.

        Both mean that something which the scenario expects has not happened.
        """
        rules = [describe_rule(rule) for rule in scenario.judge if rule.at_least]
        return self._failure.kind == "step" or self._failure.name in rules

    def _protect_required_faults(self, scenario: Scenario) -> None:
        """Keep the shrinker from removing hand-written faults on which the scenario's expectations depend.

        For example, a scenario that kills the leader and expects a new leader would always fail without the
        kill. So when the failure is an unmet expectation, the scenario is tried with no faults at all. Only
        a pass shows that they are not needed: if it fails, is undecided or is invalid, they are protected.
        """
        random = scenario.until if isinstance(scenario, ScenarioWithChangedFaults) else {}
        faults = self._shrinkable_faults(scenario)
        of_file = {scenario.timeline[number].id for number in faults} - random.keys()
        if not (of_file and self._is_unmet_expectation(scenario)):
            return
        faultless = drop_faults(scenario, faults)
        if next(problems(faultless), None) is None:
            self.runs += 1
            with closing(self._play_candidate(faultless)) as outcomes:
                if next(outcomes).passed:
                    return
        self._pinned = of_file

    def _still_fails(self, candidate: Scenario) -> bool:
        if self._is_budget_spent or next(problems(candidate), None) is not None:
            return False
        size = f"{len(candidate.timeline)} steps in {planned_duration_of(candidate):g} s"
        self._emit(f"shrinking: run {self.runs + 1} tries {size}")
        return super()._still_fails(candidate)

    # -- fewer parts ------------------------------------------------------------------------------

    def _shrinkable_faults(self, scenario: Scenario) -> list[int]:
        """Return the timeline indexes of the faults that the shrinker may remove or change."""
        return [
            number
            for number, step in enumerate(scenario.timeline)
            if model.is_fault(step) and step.id not in self._pinned
        ]

    def _remove_faults(self, scenario: Scenario) -> Scenario:
        faults = self._shrinkable_faults(scenario)

        def with_only_faults(some: list[int]) -> Scenario:
            return drop_faults(scenario, {*faults} - {*some})

        kept: list[int]
        if len(faults) > 1 and self._still_fails(with_only_faults([])):
            kept = []
        else:
            kept = _minimal_failing_subset(faults, with_only_faults, self._still_fails)
        # Only a scenario that was played is known to fail: even one that means the same is another run.
        return scenario if kept == faults else with_only_faults(kept)

    def _remove_unneeded_entries(self, scenario: Scenario) -> Scenario:
        is_shoals = self._failure.kind == "invariant"
        for field in ("timeline", "traffic", "invariants", "watch", "services", "containers", "networks"):
            parts = _scenario_field_as_dict(scenario, field)
            spare = [key for key, part in parts.items() if is_shoals or _is_unused(scenario, key, part)]
            keeping = partial(_filter_scenario_field, scenario, field, spare)
            scenario = keeping(_minimal_failing_subset(spare, keeping, self._still_fails))
        if scenario.sites or (scenario.services and not is_shoals):  # these may need the hosts
            return scenario
        while scenario.nodes > 1 and self._still_fails(replace(scenario, nodes=scenario.nodes - 1)):
            scenario = replace(scenario, nodes=scenario.nodes - 1)
        return scenario

    # -- shorter and rounder ----------------------------------------------------------------------

    def _shorten_faults(self, scenario: Scenario) -> Scenario:
        for number in self._shrinkable_faults(scenario):
            if not (duration := model.fault_duration_of(scenario.timeline[number])):
                continue
            for halvings in range(1, 8):
                lasts = duration / 2**halvings
                changed = _with_changed_step(scenario, number, lasts=Seconds(round(lasts, 3)))
                if lasts < SHORTEST_S or not self._still_fails(changed):
                    break
                scenario = changed
        return scenario

    def _round_fault_times(self, scenario: Scenario) -> Scenario:
        for number in self._shrinkable_faults(scenario):
            step = scenario.timeline[number]
            for field, value in (("at", step.at), ("lasts", model.fault_duration_of(step))):
                for rounder in _rounded_down_times(value):
                    changed = _with_changed_step(scenario, number, **{field: rounder})
                    if self._still_fails(changed):
                        scenario = changed
                        break
        return scenario


def drop_faults(scenario: Scenario, faults: Collection[int]) -> Scenario:
    """Return the scenario without the faults at these timeline indexes, keeping its total duration."""
    return replace(without_faults(scenario, faults), lasts=Seconds(planned_duration_of(scenario)))


def _minimal_failing_subset[Item](
    parts: Sequence[Item], scenario_with: Callable[[list[Item]], Scenario], fails: Callable[[Scenario], bool]
) -> list[Item]:
    """Return a minimal subset of ``parts`` with which the scenario still fails (delta debugging).

    It tries to remove halves, then quarters, and so on down to single parts. ``scenario_with`` builds the
    scenario for a subset, and ``fails`` tests that scenario.
    """
    kept = list(parts)
    size = max(1, len(kept) // 2)
    while kept:
        at, before = 0, len(kept)
        while at < len(kept):
            rest = kept[:at] + kept[at + size :]
            if fails(scenario_with(rest)):
                kept = rest
            else:
                at += size
        if size == 1 and len(kept) == before:
            break
        size = max(1, size // 2)
    return kept


def _scenario_field_as_dict(scenario: Scenario, field: str) -> dict[Any, Any]:
    """Return the entries of a scenario's field as a dict, keyed by name or by position."""
    value = getattr(scenario, field)
    return value if isinstance(value, dict) else dict(enumerate(value))


def _filter_scenario_field(scenario: Scenario, field: str, spare: list[Any], kept: list[Any]) -> Scenario:
    """Return a copy of the scenario with some entries removed from a field, such as "containers".

    ``spare`` has the keys of the removable entries. Of these, only the entries listed in ``kept`` remain.
    """
    parts = {
        key: part
        for key, part in _scenario_field_as_dict(scenario, field).items()
        if key in kept or key not in spare
    }
    return replace(
        scenario, **{field: parts if isinstance(getattr(scenario, field), dict) else (*parts.values(),)}
    )


def _is_unused(scenario: Scenario, name: str, part: object) -> bool:
    """Return whether ``part`` is a network or container that the scenario defines, but never uses.

    Its ``name`` must appear nowhere else in the scenario. A container counts as unused only if, in addition,
    it just runs `sleep infinity`, and has neither an alias nor a fixed address.
    """
    is_idle = (
        isinstance(part, ScenarioContainer)
        and command_of(part) == FOREVER
        and not (part.aliases or part.address or part.address6)
    )
    if not (is_idle or isinstance(part, ScenarioNetwork)):
        return False
    return len(re.findall(rf"(?<![\w-]){re.escape(name)}(?![\w-])", scenario_to_yaml(scenario))) == 1


def _rounded_down_times(value: float) -> Iterator[Seconds]:
    """Yield rounder versions of a time: rounded down to a multiple of 10, 1, 0.1 and 0.01 seconds.

    Zero is skipped, and the sequence ends once rounding no longer changes the time.
    """
    for unit in (10, 1, 0.1, 0.01):
        rounder = math.floor(value / unit) * unit
        if rounder == value:
            return
        if rounder > 0:
            yield Seconds(round(rounder, 2))


def _with_changed_step(scenario: Scenario, number: int, **fields: object) -> Scenario:
    steps = list(scenario.timeline)
    steps[number] = replace(steps[number], **fields)
    return replace(scenario, timeline=tuple(steps))
