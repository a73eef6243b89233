"""Generates a scenario's random faults from a seed.

The faults become ordinary timeline steps, so they are reported like any other step, and can be removed one by
one to shrink a failing scenario.
"""

from __future__ import annotations

import math
import random

from msgspec.structs import replace

from shoal.scenario.faults.drawing import FaultGenerator
from shoal.scenario.faults.recipe import CommonRecipeFaultGenerator
from shoal.scenario.faults.varied_workloads import with_random_workload_options
from shoal.scenario.schema import model
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of
from shoal.scenario.schema.targets import has_several_targets, with_one_target_per_step
from shoal.scenario.schema.values import Seconds
from shoal.scenario.schema.variables import variable_values_for_seed
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.scenario.validation.recipe_kinds import disk_fault_coverage_notes


def generate_scenario_for_seed(scenario: Scenario, seed: int) -> Scenario:
    """Return the concrete scenario for a seed, with all random choices made.

    Its `chaos` entries become timeline steps, steps with several targets become one step per target, and each
    Compose variable gets one of its possible values.
    """
    scenario = _with_variable_values_for_seed(scenario, seed)
    if not scenario.chaos:
        return with_one_target_per_step(scenario, seed)
    steps: list[model.AnyStep] = []
    until: dict[str, float] = {}
    waits: list[model.AnyStep] = []
    choices = list(ScenarioWithChangedFaults.from_scenario(scenario).choices)
    lasts = scenario.lasts
    for number, chaos in enumerate(scenario.chaos):
        drawing = (CommonRecipeFaultGenerator if chaos.uses_common_recipe else FaultGenerator)(
            chaos, scenario, random.Random(f"{seed}/chaos/{number}")
        )
        for step in drawing.generate_fault_steps():
            if isinstance(step, model.WaitStep):
                waits.append(replace(step, id=f"chaos-wait-{len(waits)}"))
                continue
            identity = f"chaos-{len(steps)}"
            steps.append(replace(step, id=identity))
            until[identity] = math.inf if chaos.uses_common_recipe else chaos.until_s(scenario.lasts)
        if isinstance(drawing, CommonRecipeFaultGenerator):
            choices.append(f"this seed has turned on: {', '.join(drawing.kinds)}")
            choices += disk_fault_coverage_notes(chaos, scenario)
            lasts = Seconds(max(lasts, drawing.end_s))
    timeline = tuple(sorted([*scenario.timeline, *waits, *steps], key=lambda step: step.at))
    variant = replace(
        ScenarioWithChangedFaults.from_scenario(scenario),
        chaos=(),
        timeline=timeline,
        drawn=frozenset(until),
        until=until,
    )
    if any(chaos.uses_common_recipe for chaos in scenario.chaos):
        variant = replace(
            variant, lasts=Seconds(max(lasts, planned_duration_of(variant))), choices=tuple(choices)
        )
        if scenario.may_panic is None:  # its faults never pause, so they would explain every panic
            variant = replace(variant, may_panic=False)
        variant = with_random_workload_options(variant, random.Random(f"{seed}/workloads"))
    return with_one_target_per_step(variant, seed)


def _with_variable_values_for_seed(scenario: Scenario, seed: int) -> Scenario:
    if all(len(values) == 1 for values in scenario.variables.values()):
        return scenario
    chosen = variable_values_for_seed(scenario, seed)
    sentence = f"this seed has set {', '.join(f'{name}={value}' for name, value in chosen.items())}"
    variables = {name: (value,) for name, value in chosen.items()}
    return replace(
        ScenarioWithChangedFaults.from_scenario(scenario), variables=variables, choices=(sentence,)
    )


def depends_on_seed(scenario: Scenario) -> bool:
    """Return whether the seed decides something about the faults of a scenario."""
    return bool(scenario.chaos or scenario.variables) or any(
        has_several_targets(step) or isinstance(step, model.DamageStep) for step in scenario.timeline
    )
