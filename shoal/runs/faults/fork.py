"""Forks a simulated run: the fork is identical up to a given time, and then lacks one of the faults."""

import re
from collections.abc import Sequence

from msgspec.structs import replace

from shoal.node.errors import InvalidParameter
from shoal.scenario.schema.model import (
    HealStep,
    KillStep,
    PauseStep,
    Scenario,
    StartStep,
    fault_duration_of,
)
from shoal.scenario.schema.planned import planned_ends_of
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.values import Seconds
from shoal.scenario.schema.variant import ScenarioWithChangedFaults


def latest_fault_removal_times(scenario: Scenario) -> dict[int, float]:
    """Return the faults that a replay can remove, as a mapping from step index to deadline.

    The deadline is the last moment at which the fault can be removed. That is the start of a kill or pause,
    and the scheduled end of any other fault.
    """
    ends = planned_ends_of(scenario.timeline)
    return {
        number: float(ends[number] if isinstance(step, FaultStep) else step.at)
        for number, step in enumerate(scenario.timeline)
        if isinstance(step, KillStep) or (isinstance(step, (FaultStep, PauseStep)) and step.lasts)
    }


def remove_faults_after_times(scenario: Scenario, forks: Sequence[str]) -> Scenario:
    """Return the scenario with some faults removed from given times on. Raises InvalidParameter.

    ``forks`` are applied in order. For example, "2@7.5" removes the fault of step 2 from 7.5 s on.
    """
    for text in forks:
        if (found := re.fullmatch(r"([0-9]{1,5})@([0-9]{1,5}(?:\.[0-9]+)?)s?", text)) is None:
            raise InvalidParameter(f'"{text}" is not STEP@SECONDS, such as 2@7.5')
        number, at = int(found[1]) - 1, Seconds(found[2])
        if at >= latest_fault_removal_times(scenario).get(number, -1.0):
            raise InvalidParameter(f"step {number + 1} is no fault that could be left out from {at:g} s on")
        scenario = _remove_fault_after_time(scenario, number, at)
    return scenario


def _remove_fault_after_time(scenario: Scenario, number: int, at: Seconds) -> Scenario:
    # Heal the fault instead of shortening it, so that the run stays identical up to that time.
    steps = list(scenario.timeline)
    lasts = Seconds(max(scenario.lasts, *(step.at + fault_duration_of(step) for step in steps)))
    fork = replace(ScenarioWithChangedFaults.from_scenario(scenario), is_fork=True)
    if isinstance(step := steps[number], FaultStep) and step.at < at:
        fork = replace(fork, cut_short=(*fork.cut_short, step.id))
        steps.append(HealStep(at=at, ids=(step.id,)))
    else:
        del steps[number]
        if isinstance(step, KillStep) and not step.lasts:  # it needs no start now
            for later in steps[number:]:
                if isinstance(later, StartStep) and later.target_name == step.target_name:
                    steps.remove(later)
                    break
    return replace(fork, timeline=tuple(sorted(steps, key=lambda step: step.at)), lasts=lasts)
