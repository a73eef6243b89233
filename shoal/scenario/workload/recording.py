"""Defines all that a workload has seen. Its verdict follows from this alone."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field

from shoal.judge.by_model.terms import Ending
from shoal.judge.verdict import Verdict
from shoal.scenario.models.base import WorkloadModel
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.schema.background import ScenarioTraffic


@dataclass(slots=True)
class Recording:
    """All that a workload has seen."""

    spec: ScenarioTraffic
    model: WorkloadModel
    name: str
    began: float
    ended: float
    operations: list[OperationResult] = field(default_factory=list)
    ending: Ending | None = None
    """None if the run ended before the final reads did."""
    stopped: str = ""
    """Why the clients stopped early, or never started."""
    has_leftovers: bool = False
    """The system has, or may have, data of an earlier run, so nothing is judged."""
    power_failures: Sequence[bool] = ()
    """For each, whether it hit a data folder."""
    recovery: Verdict = field(default_factory=Verdict)
    """Of the rule that writes succeed again in time. Its reasons lack the name of the workload."""
    notes: dict[str, None] = field(default_factory=dict)
