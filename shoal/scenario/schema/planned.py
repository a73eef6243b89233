"""Answers questions about a scenario before it runs, such as when its faults are scheduled to end.

The real end times can differ. During and after a run, they are in faults/record.py.
"""

import math
from collections.abc import Sequence

from shoal.scenario.schema.model import AnyStep, ExecStep, ExpectStep, HealStep, Scenario, fault_duration_of
from shoal.scenario.schema.step import Step


def planned_ends_of(timeline: Sequence[Step]) -> list[float]:
    """Return for each step when its fault is scheduled to end, by its duration or by a `heal` step.

    For a step without a duration, that is its start time.
    """
    ends: list[float] = []
    all_healed_at = math.inf
    healed_at: dict[str, float] = {}
    for step in reversed(timeline):
        end = step.at + fault_duration_of(step)
        if fault_duration_of(step):
            end = min(end, all_healed_at, healed_at.get(step.id, math.inf))
        ends.append(end)
        if isinstance(step, HealStep) and step.ids:
            healed_at |= dict.fromkeys(step.ids, step.at)
        elif isinstance(step, HealStep):
            all_healed_at = step.at
    return ends[::-1]


def planned_duration_of(scenario: Scenario) -> float:
    """Return the time by which the timeline and all its faults have ended."""
    return max([scenario.lasts, *planned_ends_of(scenario.timeline)])


def is_measuring_step(step: AnyStep) -> bool:
    """Return whether a step has figures of its own: a command's `figures`, or a `throughput`."""
    if isinstance(step, ExecStep):
        return bool(step.figures)
    return isinstance(step, ExpectStep) and bool(step.throughput)


def measures_throughput(scenario: Scenario) -> bool:
    """Return whether an `expect` step measures throughput, or the user's own generator gives `figures`.

    This matters because recording packets would slow that traffic down.
    """
    return any(
        (isinstance(step, ExpectStep) and step.throughput) or (isinstance(step, ExecStep) and step.figures)
        for step in scenario.timeline
    )


def can_observe_successful_requests(scenario: Scenario) -> bool:
    """Return whether a scenario offers a way to see that the user's system is serving requests.

    It needs `traffic`, or a `judge` rule that reads client operations from the containers' output.
    """
    return bool(scenario.traffic) or any(rule.model for rule in scenario.judge)
