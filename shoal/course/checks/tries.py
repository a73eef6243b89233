"""Draws the random faults of a condition with `chaos`, and plays one try after another."""

import dataclasses
import random
from collections.abc import Iterator

from msgspec.structs import asdict, replace

from shoal.course.grade import ConditionOutcome, Examine
from shoal.course.lab import Condition, Lab
from shoal.judge.verdict import Verdict
from shoal.runs.faults.chaos import generate_scenario_for_seed
from shoal.scenario.schema.model import RunStep, Scenario
from shoal.scenario.validation import problems as validation
from shoal.scenario.validation.faults import chaos_problems
from shoal.scenario.validation.problems import Problem


class DrawnCondition(Condition, frozen=True, kw_only=True):
    """One try of a condition. Its random faults have become its last steps."""

    seed: int
    """The seed of its clients, and of the guest kernel."""


def draw_try(lab: Lab, condition: Condition, seed: int, number: int) -> DrawnCondition:
    """Return the try ``number`` of a condition, counted from 1, for a student's seed."""
    # Two checks with equal keys still get other faults.
    place = next(place for place, other in enumerate(lab.all_check_conditions()) if other is condition)
    try_seed = random.Random(f"{seed}/{place}/{number}").getrandbits(30)
    faults = generate_scenario_for_seed(_as_scenario(lab, condition), try_seed).timeline
    drawn = replace(condition, steps=(*condition.steps, *faults), chaos=(), tries=1)
    return DrawnCondition(**asdict(drawn), seed=try_seed)


def with_tries(examine: Examine, lab: Lab, seed: int) -> Examine:
    """Return a function that plays all tries of a condition with ``examine``, until one fails."""

    def examine_tries(condition: Condition) -> ConditionOutcome:
        is_played_anew = lab.answer_kind == "image" and not condition.test
        if not (is_played_anew or condition.chaos or condition.tries > 1):
            return examine(condition)
        result = ConditionOutcome(Verdict())
        for number in range(1, condition.tries + 1):
            outcome = examine(draw_try(lab, condition, seed, number))
            if outcome.verdict:
                continue
            if is_played_anew:
                outcome = outcome._replace(replay=replay_arguments(lab, condition, seed, number), look="")
            if outcome.verdict.findings:
                return _with_number_of_try(outcome, number, condition.tries)
            result = outcome if result.verdict else result
        return result

    return examine_tries


def replay_arguments(lab: Lab, condition: Condition, seed: int, number: int) -> str:
    """Return the arguments of the `shoal` command that plays one try of a condition's check again."""
    check = next(
        place
        for place, check in enumerate(lab.checks, 1)
        if any(other is condition for other in check.conditions)
    )
    return f"lab replay {check} --seed {seed}" + (f" --try {number}" if number > 1 else "")


def _with_number_of_try(outcome: ConditionOutcome, number: int, tries: int) -> ConditionOutcome:
    if tries == 1:
        return outcome
    first, *others = outcome.verdict.findings
    numbered = dataclasses.replace(first, sentence=f"in try {number} of {tries}, {first.sentence}")
    return outcome._replace(verdict=dataclasses.replace(outcome.verdict, findings=(numbered, *others)))


def _as_scenario(lab: Lab, condition: Condition) -> Scenario:
    """Return the lab's cluster with a condition's traffic and random faults, and without any steps."""
    assert lab.cluster is not None, "the loader refuses steps and traffic without a cluster"
    steps = (*lab.cluster.timeline, *condition.steps)
    started = {step.name: step.container for step in steps if isinstance(step, RunStep)}
    return replace(
        lab.cluster,
        containers=lab.cluster.containers | started,
        timeline=(),
        traffic=condition.traffic,
        chaos=condition.chaos,
        lasts=condition.lasts,
    )


def find_random_fault_errors(lab: Lab, condition: Condition) -> Iterator[Problem]:
    """Yield the mistakes in a condition's use of `chaos`, `for` and `tries`."""
    if not (condition.steps or condition.traffic):
        if condition.chaos or condition.lasts or condition.tries > 1:
            yield (), "chaos, for and tries need traffic or steps"
        return
    if condition.chaos and not (condition.traffic and condition.lasts):
        yield ("chaos",), 'random faults need traffic that they can disturb, and its duration in "for"'
    for number, chaos in enumerate(condition.chaos):
        if chaos.uses_common_recipe:
            yield ("chaos", number), "list the faults that students must expect, as in do: [partition, delay]"
        if chaos.until_s(condition.lasts) > condition.lasts:
            yield ("chaos", number, "until"), 'the faults must end within the time of "for"'
    if lab.cluster is None:
        return
    scenario = _as_scenario(lab, condition)
    if lab.answer_kind != "image":  # the students name containers of their own
        for number, chaos in enumerate(condition.chaos):
            yield from chaos_problems(chaos, scenario, ("chaos", number))
    elif condition.lasts:
        yield from (found for found in validation.problems(scenario) if found[0][0] in ("traffic", "chaos"))
