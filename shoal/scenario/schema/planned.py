"""Answers questions about a scenario before it runs, such as when its faults are scheduled to end.

The real end times can differ. During and after a run, they are in faults/record.py.
"""

from __future__ import annotations

from collections.abc import Sequence

from shoal.scenario.schema.model import ExpectStep, HealStep, Scenario, fault_duration_of
from shoal.scenario.schema.step import Step


def planned_end_of(timeline: Sequence[Step], number: int) -> float:
    """Return when the fault of step ``number`` is scheduled to end, by its duration or by a `heal` step.

    For a step without a duration, return its start time.
    """
    step = timeline[number]
    later = timeline[number + 1 :] if fault_duration_of(step) else ()
    heals = (other.at for other in later if isinstance(other, HealStep) and other.ends_fault_of(step))
    return min(step.at + fault_duration_of(step), next(heals, float("inf")))


def planned_duration_of(scenario: Scenario) -> float:
    """Return the time by which the timeline and all its faults have ended."""
    return max(
        [
            scenario.lasts,
            *(planned_end_of(scenario.timeline, number) for number in range(len(scenario.timeline))),
        ]
    )


def measures_throughput(scenario: Scenario) -> bool:
    """Return whether any `expect` step measures throughput.

    This matters because recording packets would slow that traffic down.
    """
    return any(isinstance(step, ExpectStep) and step.throughput for step in scenario.timeline)


def can_observe_successful_requests(scenario: Scenario) -> bool:
    """Return whether a scenario offers a way to see that the user's system is serving requests.

    It needs `traffic`, or a `judge` rule that reads client operations from the containers' output.
    """
    return bool(scenario.traffic) or any(rule.model for rule in scenario.judge)
