"""Defines the record of a workload's operations, which is the only input of the workload's verdict."""

from dataclasses import dataclass, field
from typing import Literal

from shoal.judge.by_model.terms import FinalState
from shoal.scenario.results.workload_result import OperationResult, UnsentOperation, UnwrittenValue
from shoal.scenario.schema.background import ScenarioTraffic
from shoal.scenario.workload_models.base import WorkloadModel


@dataclass(frozen=True, slots=True)
class Resumption:
    """What became of a workload's writes within ``limit_s`` after the last fault."""

    outcome: Literal["no fault", "resumed", "not tried", "not resumed"]
    last_fault_ended: float
    limit_s: float


@dataclass(slots=True)
class WorkloadRecording:
    """The operations of a workload, and the circumstances that its verdict depends on."""

    spec: ScenarioTraffic
    model: WorkloadModel
    name: str
    began: float
    ended: float
    operations: list[OperationResult] = field(default_factory=list)
    ending: FinalState | None = None
    """None if the run ended before the final reads did."""
    stopped: str = ""
    """Why the clients stopped early, or never started."""
    cannot_be_judged: bool = False
    """Whether the history is unreliable: data of an earlier run may be left, or a client printed junk."""
    resumption: Resumption | None = None
    """None unless the workload has the key `recovery`, and has waited for its writes."""
    traffic: int | None = None
    """Its position in `traffic`."""
    unsent: list[UnsentOperation] = field(default_factory=list)
    """They count in the figures, and are no part of the history."""
    overhead_s: float | None = None
    notes: dict[str, None] = field(default_factory=dict)
    checkups: list[OperationResult] = field(default_factory=list)
    """The reads after each recovery. They date a loss, and do not affect the verdict."""
    unwritten_values: list[UnwrittenValue] = field(default_factory=list)
    """From all replies to ready clients, also to checkups and to final reads that were repeated."""

    @property
    def targets(self) -> tuple[str, ...]:
        """The servers of `to`."""
        return self.spec.targets
