"""Defines the input and the output of the functions that judge an observation."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from shoal.cluster.calls.entries import is_work
from shoal.trial.evidence.baseline import FaultFreeBaseline
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.usual import UsualCalls
from shoal.trial.findings import NotTested, ShownCall, TryFinding, Unexplained
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.experiment import Experiment
from shoal.trial.records import ExperimentRecord
from shoal.trial.result import TESTS, Effect, ExperimentResultRow

SHOWN_MAX, SHOWN_BEFORE = 16, 4
"""How many calls a finding shows, and how many of them come before the first fault."""


@dataclass(frozen=True)
class Case:
    """The record of an experiment, with the baseline and the options by which it is judged."""

    record: ExperimentRecord
    baseline: FaultFreeBaseline
    options: TryCommandOptions
    known: Mapping[str, TryFinding] = field(default_factory=dict)
    """The findings that other experiments have put beyond doubt, by id."""

    @property
    def experiment(self) -> Experiment:
        """The experiment that was made."""
        return self.record.experiment

    @property
    def usual(self) -> UsualCalls:
        """The calls without a fault."""
        return self.baseline.usual

    @property
    def site(self) -> CallSite:
        """The calls that the experiment aims at."""
        assert self.experiment.site is not None
        return self.experiment.site

    @property
    def name_of_tests(self) -> str:
        """What a sentence calls the caller TESTS."""
        is_application = (
            self.experiment.caller == TESTS and self.experiment.service in self.baseline.stores_of_tests
        )
        return "the application inside the tests" if is_application else "the test command"

    def describe_event(self, target: str = "") -> str:
        """Describe the fault as a noun phrase: "a kill of redis"."""
        return self.experiment.describe_event(self.options.outage_s, target)

    def shown_calls(self, *runs: UserTestsResult) -> tuple[ShownCall, ...]:
        """Return the calls of test runs around the first fault, for the report."""
        calls = [call for run in runs for call in run.calls if is_work(call)]
        first_hit = next((number for number, call in enumerate(calls) if call.fault), 0)
        calls = calls[max(0, first_hit - SHOWN_BEFORE) :][:SHOWN_MAX]
        return tuple(
            ShownCall(
                caller=call.caller,
                callee=call.callee,
                kind=self.usual.kind_of(call),
                began=round(call.began - calls[0].began, 4),
                ended=None if call.ended is None else round(call.ended - calls[0].began, 4),
                outcome=call.outcome,
                status=call.status,
                fault=self.record.fault_names.get(call.fault, ""),
            )
            for call in calls
        )


@dataclass(frozen=True)
class Confirmed:
    """A finding, and the run of the tests that shows it."""

    finding: TryFinding
    run: UserTestsResult | None = None
    effect: Effect | None = None
    earlier: Sequence[str] = ()
    """The experiments that may have prepared it."""
    doubt: str = ""
    """The trouble of Shoal or of the machine that may have caused it. Then it does not count."""


@dataclass(frozen=True)
class Undecided:
    """The experiment can neither accuse the application nor clear it."""

    reason: str
    may_repeat: bool = False
    """Whether another attempt may decide it."""


@dataclass(frozen=True)
class OpenQuestion:
    """Harm that its own experiment has not explained. The finding of another experiment still may."""

    seen: Unexplained
    is_explained_by: Callable[[TryFinding], bool]
    doubt: str = ""
    """The trouble of Shoal or of the machine that may have caused it."""


@dataclass(frozen=True)
class Measured:
    """Fields of the CallProfile of a site's calls."""

    site: CallSite
    values: Mapping[str, Any]


@dataclass(frozen=True)
class RowFields:
    """Fields of the experiment's row."""

    values: Mapping[str, Any]


@dataclass(frozen=True)
class Remark:
    """A sentence for the reasons of the experiment's row."""

    text: str


type Conclusion = Confirmed | OpenQuestion | NotTested | Undecided | Measured | RowFields | Remark


@dataclass(kw_only=True)
class Judgement:
    """All that follows from the record of an experiment."""

    row: ExperimentResultRow
    confirmed: list[Confirmed] = field(default_factory=list)
    gaps: list[NotTested] = field(default_factory=list)
    measurements: list[Measured] = field(default_factory=list)
    undecided: list[Undecided] = field(default_factory=list)
    questions: list[OpenQuestion] = field(default_factory=list)
    is_skipped: bool = False
    """Whether the experiment has shown nothing, so that it gets no row."""

    @property
    def findings(self) -> list[TryFinding]:
        """The findings that the experiment has confirmed."""
        return [confirmed.finding for confirmed in self.confirmed]
