"""Defines the result of a scenario, for reports and JSON. Times are seconds since the timeline began."""

from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Any, NamedTuple

import msgspec

from shoal.judge.verdict import Finding, Harm, Verdict
from shoal.judge.verdict import Line as Line
from shoal.node.model.delays import DelayTotals
from shoal.scenario.results.assertions import Assertion
from shoal.scenario.results.coverage import Coverage
from shoal.scenario.results.failure_ids import failure_id
from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.guest_run import GuestRun
from shoal.scenario.results.outcomes import RUN_IS_COMPLETE, CheckOutcome, merge_outcomes, verdict_of
from shoal.scenario.results.run_files import RunFile, outcomes_of_losses
from shoal.scenario.results.samples import Sample as Sample
from shoal.scenario.results.samples import Samples
from shoal.scenario.results.survey import Survey
from shoal.scenario.results.traffic_figures import (
    RANDOM_LATENCIES,
    REAL_TIME,
    VIRTUAL_TIME,
    TrafficEntry,
    TrafficResult,
)
from shoal.scenario.results.workload_result import WorkloadResult
lazy from shoal.scenario.results.measurement import Source, measure, sources_of

SET_UP = "set-up"
"""The subject of a finding about the set-up phase, before the timeline."""
FAILED, UNDECIDED = "FAILED: ", "UNDECIDED: "
"""The prefixes of the log lines that repeat a finding, or a reason for being undecided."""
INTERRUPTED = Verdict(undecided=("the run was interrupted",))
"""What Ctrl-C or SIGTERM adds to the verdict of a run or a search."""
JSON_SAMPLES_MAX = 200_000
"""The JSON of a run with more requests leaves them all to requests.csv."""


class StepResult(msgspec.Struct, frozen=True, kw_only=True):
    """The result of one step of the timeline. ``problem`` is empty if it did what it should."""

    number: int
    """Its position in the file, from 0."""
    kind: str
    what: str
    began: float
    ended: float
    problem: str = ""
    said: str = ""
    """The output of its command."""
    aimed: dict[str, str] = {}
    """The container that each of its roles stood for."""
    subject: str = ""
    """The node or container that it kills, pauses, starts or restarts."""
    is_skipped: bool = False
    """Whether it was not done: its role had no holder, or it is optional and was refused."""
    late_s: float = 0.0
    """How long after its `at` it began; 0 if it was on time."""
    why_late: str = ""

    @property
    def success_line(self) -> str:
        """The progress line of an `expect` or `wait` step that has succeeded."""
        return f"{self.what}: ok"


class StateChange(NamedTuple):
    """A state that a container has entered during an outage."""

    at: float
    state: str


class Outage(msgspec.Struct, frozen=True, kw_only=True):
    """A time in which a container did not run, or was not healthy."""

    began: float
    ended: float | None = None
    """None if it did not come back."""
    why: str
    """Its state at the beginning of this time."""
    later: tuple[StateChange, ...] = ()
    """Later states during the outage."""


class ServiceResult(msgspec.Struct, frozen=True, kw_only=True):
    """What happened to one container of a Compose project."""

    name: str
    node: str
    state: str
    """Its last state, such as "healthy", "exited (137)" or "without its host"."""
    outages: tuple[Outage, ...] = ()


class WatchAnswer(msgspec.Struct, frozen=True, kw_only=True):
    """A change in the result of a watched command in a container, or in the state of a service."""

    watch: str
    """The name of the command; "tasks of web" and "update of web" for a service."""
    container: str = ""
    at: float
    until: float = 0.0
    """When the watched command last gave this answer; 0 for a service."""
    said: str
    ok: bool
    """Its exit code was 0, or the service has all its tasks."""
    is_slow: bool = False
    """The command had not ended at its timeout, although its host was running."""

    @property
    def subject(self) -> str:
        """The label of this answer in reports: the name of the watch, and its container if it has one."""
        return f"{self.watch} in {self.container}" if self.container else self.watch


class SplitBrainPeriod(msgspec.Struct, frozen=True, kw_only=True):
    """A period in which two containers both claimed an exclusive role, such as that of the leader."""

    watch: str
    value: str
    containers: tuple[str, ...]
    began: float
    ended: float


class Message(msgspec.Struct, frozen=True, kw_only=True):
    """A message from one container to another: a UDP datagram or a TCP segment."""

    at: float
    source: str
    target: str
    """A container name, like ``source``; or an IP address if no container has it."""
    what: str
    """The beginning of its text."""
    arrived: bool
    times: int = 1
    """How many times in a row it was sent, with no other message between the two containers."""


class SwarmRecoveryMeasurement(msgspec.Struct, frozen=True, kw_only=True):
    """How long the swarm needed to recover after the end of a fault, a pause or an outage."""

    step: int
    what: str
    ended: float
    after_s: float | None
    """None if it did not recover in time."""
    tables_s: float | None = None
    """After this time, all views and forwarding tables agreed with the store."""
    names_s: float | None = None
    """After this time, the name servers agreed too."""
    reason: str = ""
    """The last problem."""
    has_pinged: bool = True
    """If not, ``after_s`` does not say that containers reach each other."""


class AcceptedFailure(msgspec.Struct, frozen=True, kw_only=True):
    """A failure that has happened, and whose id the user has accepted."""

    id: str
    text: str
    subject: str
    at: float
    ends_the_run: bool
    """Whether it has left no working system whose data could be judged."""
    follows_first_start: bool = False
    exact_id: str = ""
    """The failure's own id. ``id`` is the one that the user has given, which can cover several."""


class Detour(msgspec.Struct, frozen=True, kw_only=True):
    """What a seed has left out to get past accepted failures."""

    spared: tuple[str, ...] = ()
    """Further entries for the scenario's `spare`."""
    is_installed: bool = False


class Result(msgspec.Struct, frozen=True, kw_only=True, dict=True):
    """The result of one run."""

    title: str
    world: str
    seed: int
    versions: str = ""
    """The versions of Python and of the programs' packages. Others may change a seed's run."""
    lasted_s: float = 0.0
    steps: tuple[StepResult, ...] = ()
    samples: Samples = msgspec.field(default_factory=Samples)
    entries: tuple[TrafficEntry, ...] = ()
    """The entries of `traffic`. ``traffic`` has their figures."""
    workloads: tuple[WorkloadResult, ...] = ()
    """The results of the workloads in `traffic`, followed by those of the histories in `judge`."""
    figures: dict[str, float] = {}
    """The numbers that the `figures` of `exec` steps have found in their output, by column name."""
    files: tuple[RunFile, ...] = ()
    """The whole output of the `exec` steps, and the containers' folders /out, which --keep saves."""
    rivals: tuple[SplitBrainPeriod, ...] = ()
    answers: tuple[WatchAnswer, ...] = ()
    """The changes of watched commands and of services, each in chronological order."""
    services: tuple[ServiceResult, ...] = ()
    """The history of each container of a Compose project."""
    faults: tuple[FaultEffect, ...] = ()
    """What each fault has affected."""
    coverage: Coverage | None = None
    """What the random faults have covered; None without `chaos`."""
    notes: tuple[str, ...] = ()
    """Where the steps differed from what the file says, such as faults that came late."""
    delays: DelayTotals | None = None
    """The packets that links and faults have delayed, and how late they arrived. The simulator has None."""
    distortions: tuple[str, ...] = ()
    """How Shoal's own lateness has changed a figure of this live run; empty if its figures are sound."""
    has_random_latencies: bool = False
    """Whether the seed has drawn latencies, as in a search. The figures then include them."""
    engine_reason: str = ""
    """Which engine has played a run on virtual time, and why."""
    stubs: tuple[str, ...] = ()
    """The images that the simulator has replaced by its own programs."""
    errors: tuple[str, ...] = ()
    """Messages about the first programs under test that exited with an error, and have not run since."""
    allowed: tuple[str, ...] = ()
    """The details of the automatic checks that were waived."""
    assertions: tuple[Assertion, ...] = ()
    """The Antithesis SDK assertions that the programs have printed."""
    recoveries: tuple[SwarmRecoveryMeasurement, ...] = ()
    broken: tuple[Finding, ...] = ()
    """The violations of invariants. The verdict has them, too."""
    checks: tuple[CheckOutcome, ...] = ()
    """The outcome of each check for each of its subjects."""
    verdict: Verdict = Verdict()
    """The verdict that follows from ``checks``. ``with_outcomes`` sets both."""
    troubles: tuple[str, ...] = ()
    """When the machine was busy, a host stalled, or Shoal got no answer."""
    story: tuple[Line, ...] = ()
    messages: tuple[Message, ...] = ()
    """The last messages between containers, if they were recorded."""
    printed: tuple[Line, ...] = ()
    """What containers printed during the time that ``messages`` covers."""
    new_output: tuple[Line, ...] = ()
    """Lines that containers printed in the time of the first finding's harm, and never before."""
    moments: int = 0
    """How many times the invariants were checked."""
    run_log: tuple[Line, ...] = ()
    """The story and all container output of a failed simulation, kept until it is compared with a replay."""
    replay_differs: str = ""
    """The first difference, if the seed failed and gave another run when it was played again."""
    guest: GuestRun | None = None
    """What a replay compares, if the run was played to its end in the guest kernel."""
    accepted: tuple[AcceptedFailure, ...] = ()
    """The accepted failures, with those of the seed's earlier runs."""
    detour: Detour | None = None
    has_failed_set_up: bool = False
    """Whether the system did not start, so that no fault was played. ``printed`` then has the logs."""
    survey: Survey | None = None
    """The stores that a run has found, if that was its only purpose."""

    @property
    def timing(self) -> str:
        """Whether the times are real or virtual, and what that means for them."""
        if self.world == "live":
            return REAL_TIME
        return VIRTUAL_TIME + RANDOM_LATENCIES if self.has_random_latencies else VIRTUAL_TIME

    def sources(self) -> Iterator[Source]:
        """Yield the requests of each entry of `traffic` that has sent any."""
        if self.entries:
            yield from sources_of(self.entries, self.samples, self.workloads)

    @cached_property
    def traffic(self) -> tuple[TrafficResult, ...]:
        """The figures of each entry of `traffic` that has sent requests, with the workloads.

        They are computed when they are first read, so never inside the guest kernel, nor for a mere seed.
        """
        return tuple(measure(source, self.faults, self.timing) for source in self.sources())

    def with_outcomes(self, outcomes: Iterable[CheckOutcome]) -> Result:
        """Return the result with these outcomes in place of its own, and with the verdict that follows."""
        checks = merge_outcomes(outcomes)
        return msgspec.structs.replace(self, checks=checks, verdict=verdict_of(checks))

    def with_further_outcome(self, outcome: CheckOutcome) -> Result:
        """Return the result with one more outcome, which has become known after the run."""
        return self.with_outcomes([*self.checks, outcome])

    def with_files(self, files: Iterable[RunFile]) -> Result:
        """Return the result with its files. It is undecided if a part of one is lost."""
        result = msgspec.structs.replace(self, files=tuple(files))
        losses = [*outcomes_of_losses(result.files)]
        return result.with_outcomes([*self.checks, *losses]) if losses else result

    def as_interrupted(self) -> Result:
        """Return the result as Ctrl-C leaves it, which never passes."""
        return self.with_further_outcome(RUN_IS_COMPLETE.judged(INTERRUPTED))

    @property
    def passed(self) -> bool:
        """Return whether everything was checked, and nothing failed."""
        return bool(self.verdict)

    @property
    def undecided(self) -> tuple[str, ...]:
        """Return what could not be checked, and why."""
        return self.verdict.undecided

    @property
    def failures(self) -> tuple[Finding, ...]:
        """The reasons why the run did not pass, as findings.

        For an undecided run, each reason for that verdict becomes a finding of the kind "undecided". This
        ensures that `assert not result.failures` succeeds only if the run has passed.
        """
        return self.verdict.findings or tuple(
            Finding("undecided", f"not decided: {reason}", self.lasted_s) for reason in self.undecided
        )

    @property
    def headline(self) -> str:
        """A one-sentence summary of the workload with the worst verdict; "" if the run had no workload.

        If the run's overall verdict differs from that workload's, the sentence begins with the run's failure.
        """
        if not self.workloads:
            return ""
        worst = min(
            self.workloads, key=lambda workload: (not workload.verdict.findings, bool(workload.verdict))
        )
        if self.passed or worst.verdict.word == self.verdict.word:
            return worst.sentence
        return f"{self.failures[0].sentence.splitlines()[0]}; {worst.sentence}"

    def risks(self, step: int) -> list[str]:
        """Return a line per workload, counting confirmed writes before, during and after a step's fault."""
        return [
            f"{workload.name}, {risk}" if self.workloads[1:] else str(risk)
            for workload in self.workloads
            for risk in workload.risks
            if risk.step == step
        ]

    def as_json(self, *, with_samples: bool = True) -> dict[str, Any]:
        """Return the result as the dict that the `--json` option prints."""
        bare = msgspec.structs.replace(
            self, broken=(), checks=(), verdict=Verdict(), run_log=(), workloads=(), samples=Samples()
        )
        plain = msgspec.to_builtins(msgspec.structs.replace(bare, files=()))
        del plain["verdict"], plain["run_log"], plain["entries"], plain["files"]
        evidence = ("packets", "exchanges", "printed")
        has_room = with_samples and len(self.samples) <= JSON_SAMPLES_MAX
        return {
            **self.verdict.as_json(),
            **plain,
            "samples": msgspec.to_builtins([*self.samples]) if has_room else [],
            "samples_left_out": 0 if has_room else len(self.samples),
            "timing": self.timing,
            "traffic": msgspec.to_builtins(self.traffic),
            "checks": [outcome.as_json() for outcome in self.checks],
            "headline": self.headline,
            "workloads": [workload.as_json() for workload in self.workloads],
            "broken": [
                {"checker": finding.subject, "at": finding.at, "text": finding.sentence}
                for finding in self.broken
            ],
            "failures": [
                {"kind": finding.kind, "name": finding.subject, "at": finding.at, "text": finding.sentence}
                | {key: msgspec.to_builtins(getattr(finding, key)) for key in evidence}
                | {"id": failure_id(finding) if self.verdict.findings else None}
                | {"harm": _harm_as_json(finding.harm) if finding.harm else None}
                for finding in self.failures
            ],
        }


def _harm_as_json(harm: Harm) -> dict[str, Any]:
    return {"since": harm.since, "until": harm.until, "seen_at": harm.seen_at, "steps": list(harm.steps)}
