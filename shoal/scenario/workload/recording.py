"""Defines all that a workload has seen. Its verdict follows from this alone."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from dataclasses import dataclass, field

from shoal.judge.verdict import Verdict
from shoal.scenario.models.base import WorkloadModel
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.schema.background import ScenarioTraffic


@dataclass(frozen=True, slots=True)
class FinalReads:
    """One round of final reads, by container."""

    answers: dict[str, Sequence[OperationResult]] = field(default_factory=dict)
    """One read for each key."""
    silent: dict[str, str] = field(default_factory=dict)
    """What the read said in each running container where it did not succeed."""
    down: tuple[str, ...] = ()
    unsettled: str = ""
    """Why these reads may not show what the system keeps, such as two leaders."""

    @classmethod
    def of(
        cls, reads: Sequence[Sequence[OperationResult]], down: Collection[str], unsettled: str
    ) -> FinalReads:
        """Sort the reads of each container, which end at the first that has not succeeded."""
        answers = {some[-1].container: some for some in reads if some[-1].outcome == "ok"}
        last = (some[-1] for some in reads if some[-1].container not in (*answers, *down))
        return cls(answers, {one.container: one.said for one in last}, tuple(down), unsettled)

    @property
    def is_whole(self) -> bool:
        """Whether they can show that a write is lost."""
        return bool(self.answers) and not self.silent and not self.unsettled

    @property
    def differing(self) -> tuple[str, ...]:
        """Two containers whose reads have different results, or none."""
        first: dict[object, str] = {}
        for name, reads in self.answers.items():
            results = (one.result for one in reads)
            first.setdefault(
                tuple(frozenset(one) if isinstance(one, tuple) else one for one in results), name
            )
        return tuple(first.values())[:2] if len(first) > 1 else ()


@dataclass(slots=True)
class Recording:
    """All that a workload has seen."""

    spec: ScenarioTraffic
    model: WorkloadModel
    name: str
    began: float
    ended: float
    operations: list[OperationResult] = field(default_factory=list)
    final: FinalReads | None = None
    """None if the run ended before them."""
    stopped: str = ""
    """Why the clients stopped early, or never started."""
    has_leftovers: bool = False
    """The system has, or may have, data of an earlier run, so nothing is judged."""
    power_failures: Sequence[bool] = ()
    """For each, whether it hit a data folder."""
    recovery: Verdict = field(default_factory=Verdict)
    """Of the rule that writes succeed again in time. Its reasons lack the name of the workload."""
    notes: dict[str, None] = field(default_factory=dict)
