"""Generates a scenario's random faults from a seed.

The faults become ordinary timeline steps, so they are reported like any other step, and can be removed one by
one to shrink a failing scenario.
"""

import math
import random
from collections.abc import Iterable

from msgspec.structs import replace

from shoal.runs.faults.drawing import FaultGenerator
from shoal.runs.faults.recipe import CommonRecipeFaultGenerator
from shoal.runs.faults.recipe_network import NetworkFaultGenerator, isolated_targets
from shoal.runs.faults.recipe_themes import recipe_for_seed
from shoal.runs.faults.varied_workloads import with_random_workload_options
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import DRAWN_ID_PREFIX
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import planned_duration_of
from shoal.scenario.schema.swarm_steps import CreateServiceStep
from shoal.scenario.schema.targets import has_several_targets, with_one_target_per_step
from shoal.scenario.schema.values import Seconds
from shoal.scenario.schema.variables import variable_values_for_seed
from shoal.scenario.schema.variant import ScenarioWithChangedFaults
from shoal.scenario.validation.data_folders import has_data_folders
from shoal.scenario.validation.recipe_kinds import disk_model_notes, has_real_disks, undrawn_disk_faults

LONG_WATCH_PERIOD = 4
FIRST_START_PERIOD = 8
"""In the seeds 0, 8, 16 and so on, the files of the first start have not yet reached the disk."""


def generate_scenario_for_seed(scenario: Scenario, seed: int) -> Scenario:
    """Return the concrete scenario for a seed, with all random choices made.

    Its `chaos` entries become timeline steps, steps with several targets become one step per target, and each
    Compose variable gets one of its possible values.
    """
    scenario = _with_variable_values_for_seed(scenario, seed)
    if not scenario.chaos:
        return with_one_target_per_step(scenario, seed)
    if scenario.installed is None and (has_data_folders(scenario) or has_real_disks(scenario)):
        scenario = replace(scenario, installed=seed % FIRST_START_PERIOD != 0)
    steps: list[model.AnyStep] = []
    until: dict[str, float] = {}
    recipes: list[CommonRecipeFaultGenerator] = []
    choices = list(ScenarioWithChangedFaults.from_scenario(scenario).choices)
    for number, chaos in enumerate(scenario.chaos):
        rng = random.Random(f"{seed}/chaos/{number}")
        if chaos.uses_common_recipe:
            recipes.append(recipe := recipe_for_seed(chaos, scenario, seed, rng))
            _append_with_ids(steps, until, recipe.generate_fault_steps(), math.inf)
            theme = f"is about {recipe.theme}, and " if recipe.theme else ""
            choices.append(f"this seed {theme}has turned on: {', '.join(recipe.kinds)}")
            if "power-failure" in recipe.kinds:
                choices += disk_model_notes(chaos, scenario)
        else:
            drawn = FaultGenerator(chaos, scenario, rng).generate_fault_steps()
            _append_with_ids(steps, until, drawn, chaos.until_s(scenario.lasts))
    if not _has_services(scenario):
        steps = [_sparing_the_store(step) for step in steps]
    timeline = tuple(sorted([*scenario.timeline, *steps], key=lambda step: step.at))
    variant = replace(
        ScenarioWithChangedFaults.from_scenario(scenario),
        chaos=(),
        timeline=timeline,
        drawn=frozenset(until),
        until=until,
        undrawn=tuple(undrawn_disk_faults(scenario)),
        targets=frozenset(name for chaos in scenario.chaos for name in chaos.nodes or chaos.containers),
        isolated=frozenset(name for chaos in scenario.chaos for name in isolated_targets(chaos, scenario)),
        coordinators=frozenset(name for chaos in scenario.chaos for name in chaos.coordinators),
        named_kinds=frozenset(kind for chaos in scenario.chaos for kind in chaos.named_kinds),
        replaced=frozenset(
            name
            for chaos in scenario.chaos
            if chaos.uses_common_recipe and "replace" not in chaos.without
            for name in chaos.replaced or ()
        ),
    )
    if recipes:
        lasts = Seconds(max(planned_duration_of(variant), *(recipe.end_s for recipe in recipes)))
        variant = replace(
            variant, lasts=lasts, choices=tuple(choices), watches_briefly=seed % LONG_WATCH_PERIOD != 2
        )
        # Its faults never pause, so they would explain every panic. But a panic is a fair answer to EIO.
        has_disk_errors = any(isinstance(step, model.DiskStep) and step.injected_errno for step in steps)
        if scenario.may_panic is None and not has_disk_errors:
            variant = replace(variant, may_panic=False)
        variant = with_random_workload_options(
            variant,
            random.Random(f"{seed}/workloads"),
            adds_readers=any(isinstance(recipe, NetworkFaultGenerator) for recipe in recipes),
        )
    return with_one_target_per_step(variant, seed)


def _has_services(scenario: Scenario) -> bool:
    return bool(scenario.services) or any(isinstance(step, CreateServiceStep) for step in scenario.timeline)


def _sparing_the_store(step: model.AnyStep) -> model.AnyStep:
    """Let a drawn partition cut only the wire.

    Without services, the swarm only stands for the program's network. A container that it could not start
    during a partition would be no finding about the program.
    """
    is_of_hosts = isinstance(step, PartitionStep) and step.cuts_whole_hosts
    return replace(step, majority=False) if is_of_hosts else step


def _append_with_ids(
    steps: list[model.AnyStep], until: dict[str, float], drawn: Iterable[model.AnyStep], until_s: float
) -> None:
    """Append the steps of one entry with unique ids, and enter its faults into ``until``.

    A drawn `heal` ends the latest fault that has the id which it names.
    """
    unique: dict[str, str] = {}
    for step in drawn:
        if model.is_fault(step):
            unique[step.id] = identity = f"{DRAWN_ID_PREFIX}{len(until)}"
            until[identity] = until_s
        else:
            identity = f"{DRAWN_ID_PREFIX}{step.__struct_config__.tag}-{len(steps) - len(until)}"
        if isinstance(step, model.HealStep):
            steps.append(replace(step, id=identity, ids=tuple(unique[name] for name in step.ids)))
        else:
            steps.append(replace(step, id=identity))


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
