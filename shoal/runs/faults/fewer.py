"""Shrinks a failing scenario by removing faults or ending it early.

A correct program must still be able to pass the smaller scenario.
"""

from collections.abc import Collection

from msgspec.structs import replace

from shoal.scenario.schema import model
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.values import Seconds

ROUNDING_S = 0.002


def without_faults(scenario: model.Scenario, numbers: Collection[int]) -> model.Scenario:
    """Return the scenario without the fault steps at the timeline indexes ``numbers``.

    Any `start` or `heal` step that has nothing left to undo is removed too.
    """
    steps: list[model.AnyStep] = []
    spared: set[str] = set()
    for number, step in enumerate(scenario.timeline):
        if number in numbers:
            if isinstance(step, model.KillStep) and not step.lasts:
                spared.add(step.target_name)
        elif isinstance(step, model.StartStep) and step.target_name in spared:
            spared.remove(step.target_name)
        elif isinstance(step, model.HealStep):
            if ended := {earlier.id for earlier in steps if step.ends_fault_of(earlier)}:
                steps.append(replace(step, ids=tuple(name for name in step.ids if name in ended)))
        elif steps and _is_generated_wait_step(step) and _is_generated_wait_step(steps[-1]):
            steps[-1] = step  # the fault between the two is gone
        else:
            steps.append(step)
    return replace(scenario, timeline=tuple(steps))


def _is_generated_wait_step(step: model.AnyStep) -> bool:
    return isinstance(step, model.WaitStep) and step.until in (model.WRITE, model.FAILOVER) and step.optional


def truncate_scenario(scenario: model.Scenario, end: float) -> model.Scenario:
    """Return a shortened copy of a scenario whose timeline stops at time ``end``.

    If a container or node is down at that time, the timeline is kept up to the step that brings it back.
    """
    away: set[str] = set()
    for step in scenario.timeline:
        if step.at >= end and not away:
            break
        match step:
            case model.KillStep(lasts=0):
                away.add(step.target_name)
            case model.StopStep() | model.RemoveStep() | model.DisconnectStep():
                away.add(step.container)
        if (name := _target_restored_by_step(step)) in away:
            away.remove(name)
            end = max(end, round(step.at + ROUNDING_S, 3))
    steps = tuple(_shorten_fault(end, step) for step in scenario.timeline if step.at < end)
    return replace(scenario, timeline=steps, lasts=Seconds(end))


def _target_restored_by_step(step: model.AnyStep) -> str:
    match step:
        case model.StartStep():
            return step.target_name
        case model.RunStep():
            return step.name
        case model.ConnectStep():
            return step.container
    return ""


def _shorten_fault(end: float, step: model.AnyStep) -> model.AnyStep:
    """Return the step, with its fault shortened so that it ends by ``end``."""
    if isinstance(step, FaultStep) and step.at + step.lasts > end:
        return replace(step, lasts=Seconds(round(end - step.at, 3)))
    return step
