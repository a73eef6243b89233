"""Works out from a timeline when its faults are planned to end, for what is decided before a run."""

from __future__ import annotations

from collections.abc import Sequence

from shoal.scenario.schema import model
from shoal.scenario.schema.step import FaultStep, Step

LASTING = (FaultStep, model.PauseStep, model.KillStep, model.DiskStep)
"""The steps that have a duration (`for`). That of a kill is the time until the restart."""


def end_of(timeline: Sequence[Step], number: int) -> float:
    """Return when the fault, pause or outage of this step ends."""
    step = timeline[number]
    assert isinstance(step, LASTING), "only these last"
    heals = [one for one in timeline[number + 1 :] if isinstance(one, model.HealStep)]
    if not isinstance(step, FaultStep | model.DiskStep):
        heals = []
    return min(
        [step.at + step.lasts, *(h.at for h in heals if not h.ids or getattr(step, "id", "") in h.ids)]
    )


def last_end(timeline: Sequence[Step]) -> float:
    """Return when the last fault, pause or outage ends; 0 if there is none."""
    return max(
        (end_of(timeline, number) for number, step in enumerate(timeline) if isinstance(step, LASTING)),
        default=0.0,
    )
