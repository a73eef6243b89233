"""Works out when the faults of a timeline are planned to end, for what is decided before a run.

During and after a run, only its record says when a fault has ended (faults/record.py).
"""

from __future__ import annotations

from collections.abc import Sequence

from shoal.scenario.schema.model import ExpectStep, HealStep, Scenario, duration_of
from shoal.scenario.schema.step import Step


def end_of(timeline: Sequence[Step], number: int) -> float:
    """Return when a step's `for` is over, or a `heal` ends it. Without `for`, that is its own time."""
    step = timeline[number]
    later = timeline[number + 1 :] if duration_of(step) else ()
    heals = (one.at for one in later if isinstance(one, HealStep) and one.ends(step))
    return min(step.at + duration_of(step), next(heals, float("inf")))


def length_of(scenario: Scenario) -> float:
    """Return when the timeline is over, and its last fault."""
    return max([scenario.lasts, *(end_of(scenario.timeline, one) for one in range(len(scenario.timeline)))])


def measures_throughput(scenario: Scenario) -> bool:
    """Return whether a step measures throughput, which the recording of packets would lower."""
    return any(isinstance(step, ExpectStep) and step.throughput for step in scenario.timeline)


def shows_progress(scenario: Scenario) -> bool:
    """Return whether a run can see that the user's system works: by traffic, or by a printed history."""
    return bool(scenario.traffic) or any(rule.model for rule in scenario.judge)
