"""Defines the input (RunObservations) and output (CheckResult) of the checks that decide a run's verdict."""

from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from typing import NamedTuple

from shoal.docker.deployment.tracker import DockerClient
from shoal.node.model.gaps import Gap
from shoal.runs.checks.expectations import ExpectStepChecker
from shoal.runs.checks.invariants.runner import InvariantRunner
from shoal.runs.checks.parties import FailureCauseClassifier
from shoal.runs.observers.watches import WatchRecorder
from shoal.runs.workload.traffic import BackgroundTrafficRunner
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.outcomes import CheckOutcome
from shoal.scenario.results.result import StepResult
from shoal.scenario.results.workload_result import WorkloadResult
from shoal.scenario.schema.model import Scenario
from shoal.testbed.transcript import ContainerOutput


@dataclass(frozen=True, slots=True, kw_only=True)
class RunObservations:
    """Everything that a run has observed so far, as the input of the checks."""

    scenario: Scenario
    """The scenario as it was played: its timeline has the executed steps, with their roles resolved."""
    is_simulated: bool
    now: float
    """Seconds since the start."""
    is_cut: bool
    """Whether the run was stopped before all its steps were done."""
    steps: Sequence[StepResult]
    faults: Sequence[FaultEffect]
    """When each fault began and ended, and what it has affected."""
    output: ContainerOutput
    """What the containers have printed, and how their programs have ended."""
    never_started: Collection[str]
    """The containers and services with a program that has never got beyond its start."""
    spared: Sequence[Gap]
    """The gaps about files that no power failure could reach."""
    parties: FailureCauseClassifier
    docker: DockerClient
    traffic: BackgroundTrafficRunner
    watches: WatchRecorder
    invariants: InvariantRunner
    expectations: ExpectStepChecker
    automatic: Sequence[CheckOutcome]
    """What the automatic checks have found."""
    unread: Sequence[WorkloadResult]
    """The failed workloads of a script whose findings the script has not read."""


class CheckResult(NamedTuple):
    """The outcomes of a check, with the histories that it has judged, for the report."""

    outcomes: Sequence[CheckOutcome]
    histories: Sequence[WorkloadResult] = ()


Check = Callable[[RunObservations], Iterable[CheckOutcome] | CheckResult]
