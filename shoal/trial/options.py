"""Defines the options of `shoal try`, and the receiver of its progress."""

import math
from dataclasses import dataclass
from typing import Literal, Protocol

from shoal.scenario.schema.background import SETTLE_S
from shoal.scenario.schema.saved_finding import OUTAGE_S, SavedFinding
from shoal.trial.findings import TryFinding
from shoal.trial.result import ExperimentResultRow

type FailOn = Literal["broken", "warnings", "hangs", "fails"]
START_FACTOR = 4
COPIES = 5


@dataclass(frozen=True, slots=True, kw_only=True)
class TryCommandOptions:
    """The options of `shoal try`."""

    command: tuple[str, ...] = ()
    folder: str = ""
    """The working directory of the test command on the user's machine."""
    tester: str = ""
    """The service in which the test command runs, or "" to run it on the user's machine."""
    test_report: str = ""
    """The JUnit file that the test command writes."""
    services: tuple[str, ...] = ()
    fail_on: FailOn = "broken"
    accepted: tuple[str, ...] = ()
    """The ids of the findings and of the unexplained harm that do not keep the run from passing."""
    settle_s: float = SETTLE_S
    outage_s: float = OUTAGE_S
    budget_s: float = math.inf
    copies: int = COPIES
    """The most copies of the project that run side by side."""
    all_tests: bool = False
    """Whether each experiment runs the whole command, even if a few tests cause its call."""
    replayed: SavedFinding | None = None
    """If set, only the experiments of this finding run."""

    @property
    def has_local_tests(self) -> bool:
        """Whether a test command runs on the user's machine."""
        return bool(self.command) and not self.tester

    @property
    def start_limit_s(self) -> float:
        """How long the tests may fail after the project has started."""
        return START_FACTOR * self.settle_s


class ExperimentProgressListener(Protocol):
    """Receives progress reports from the runner."""

    def show_progress(self, text: str) -> None:
        """Show a line of progress text to the user."""

    def on_planned(self, count: int, with_selection: int, expected_s: float) -> None:
        """Show how many experiments follow, how many run only a few tests, and their time on one copy."""

    def on_experiment_started(self, name: str) -> None:
        """Show that an experiment begins."""

    def on_experiment_finished(self, row: ExperimentResultRow, left: int, left_s: float) -> None:
        """Show the result of an experiment, how many are left, and an estimate of their time."""

    def on_finding(self, finding: TryFinding) -> None:
        """Show a finding that has just been confirmed."""
