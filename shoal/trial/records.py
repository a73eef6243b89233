"""Defines the record of an experiment: what Shoal has done and seen. Times are on the stage's clock."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from shoal.cluster.calls.entries import Call, Link
from shoal.judge.verdict import Line
from shoal.runs.checks.automatic.comeback import ComebackCheck
from shoal.trial.evidence.background import PeriodicCallEnded
from shoal.trial.evidence.breakage import Symptoms
from shoal.trial.evidence.expected_writes import Faults
from shoal.trial.evidence.hidden_errors import ErrorHidden
from shoal.trial.evidence.jobs import Mark
from shoal.trial.evidence.lost_writes import Aftermath
from shoal.trial.evidence.retries import Retry
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.evidence.waits import WaitEnd
from shoal.trial.findings import ShownCall, TryFinding
from shoal.trial.plan.experiment import Experiment


@dataclass(frozen=True)
class NotMet:
    """The experiment has not met its target. Without a reason, it was needless."""

    reason: str


@dataclass(frozen=True)
class BrokenOff:
    """Shoal could not carry the experiment out."""

    reason: str


@dataclass(frozen=True)
class KnownCause:
    """Earlier findings explain the trouble, so Shoal has not examined it."""

    findings: Sequence[TryFinding]


@dataclass(frozen=True)
class Leftovers:
    """The tests have failed just as they do after an interruption that harms no service."""

    failed: UserTestsResult


@dataclass(frozen=True)
class FailedWithoutFault:
    """The tests have failed after a quiet period, before the experiment had its fault."""

    failed: UserTestsResult


@dataclass(frozen=True)
class UnclearExit:
    """A program has ended with exit code 0, and the control was too short to show whether it is a job."""

    service: str
    watched_s: float


@dataclass(frozen=True)
class SecondTry:
    """After the harm of the run ``first``, a run without the fault, and the id of that fault's repetition."""

    first: UserTestsResult
    control: UserTestsResult
    fault: str


@dataclass(frozen=True, kw_only=True)
class ProgramsSeen:
    """What the automatic checks of `shoal play` need to know about some programs."""

    checks: Sequence[ComebackCheck]
    services: Mapping[str, str]
    """The service of each program."""
    fault_began: float
    doubts: Mapping[str, str]
    """For each program, the trouble of Shoal or of the machine at the time of its exit."""
    jobs: Collection[str] = ()
    """The programs that have also ended in a control without a fault."""


@dataclass(frozen=True)
class Recovery:
    """The tests have passed again, so many seconds after the fault, without Shoal's help."""

    after_s: float
    is_seen_late: bool
    """Whether other copies have held the tests up until the time to recover was over."""


@dataclass(frozen=True)
class SilentCallers:
    """The tests pass, but these services have not called the fault's target again."""

    services: tuple[str, ...]


@dataclass(frozen=True)
class TestsAway:
    """The tests could not run during the fault, because it has taken away the service in which they run."""

    service: str


class DamageControl(NamedTuple):
    """A run that a fault has interrupted without leaving a write half done, and a later run."""

    interrupted: UserTestsResult
    later: UserTestsResult


@dataclass(kw_only=True)
class Breakage:
    """An application that has not recovered, the restarts that Shoal has tried, and the controls."""

    last: UserTestsResult
    waited_s: float
    symptoms: Symptoms
    ailing: Mapping[str, str]
    """The state of each container that has not come back."""
    ailing_services: Sequence[str]
    moved: Collection[str]
    """The services whose addresses have changed."""
    reconnected: Collection[Link]
    lines: tuple[Line, ...]
    earlier: tuple[str, ...]
    """The earlier experiments on the same services."""
    may_be_leftovers: bool
    faulted: FaultedRun | None
    """The run in which a fault has hit a single call."""
    lifetime_s: float
    """The lifetime of a key, such as a lock, that the faulted run has left, and that has yet to expire."""
    innocent: Sequence[str] = ()
    """The services whose restart has not helped."""
    culprit: str = ""
    """The service after whose restart the run ``repaired`` has passed."""
    culprit_containers: Collection[str] = ()
    repaired: UserTestsResult | None = None
    is_known_leftover: bool = False
    damage_controls: Sequence[DamageControl] = ()
    wears_out: bool = False
    """Whether the tests have also failed without a fault, when they ran as often."""


@dataclass(frozen=True)
class FollowUps:
    """The findings that are known after the fault of a group has been repeated for each single server."""

    findings: Sequence[TryFinding]


@dataclass(frozen=True)
class ReplyLost:
    """A write has been done, and its caller has got a reset in place of the reply."""

    faulted: FaultedRun


@dataclass(frozen=True, kw_only=True)
class RepeatedWrite:
    """One try at making a caller do a write twice."""

    faulted: FaultedRun
    retry: Retry | None = None
    later: UserTestsResult | None = None
    """The next run, since the test that would notice may have come before the write."""
    missing: CallSite | None = None
    """The next write of the interrupted job, if the worker has never made it."""
    is_result_unread: bool = False
    """Whether the tests have given up before they could see the result."""

    @property
    def write(self) -> Call:
        """The call that was repeated, or else the call that the fault has hit."""
        return self.retry.first if self.retry else self.faulted.hit

    @property
    def failed(self) -> UserTestsResult | None:
        """The first run that has failed, if any."""
        return next((run for run in (self.faulted.run, self.later) if run and run.problem), None)

    @property
    def shows_harm(self) -> bool:
        """Whether a write has arrived twice or never, and the tests have then objected to the result."""
        return bool(self.retry or self.missing) and self.failed is not None and not self.is_result_unread


@dataclass(frozen=True)
class Repetition:
    """A try at repeating a write, a control in which the write arrives once, and a second try."""

    first: RepeatedWrite
    control: RepeatedWrite | None = None
    second: RepeatedWrite | None = None


@dataclass(frozen=True)
class CallsFailed:
    """A run in which calls of one kind have failed before they arrived."""

    faulted: FaultedRun


@dataclass(frozen=True)
class WriteFailed:
    """What has followed a failed write; for a reported success, also a control and a second try."""

    aftermath: Aftermath
    control: UserTestsResult | None = None
    second: FaultedRun | None = None


@dataclass(frozen=True)
class ReplyCut:
    """A request has succeeded on an incomplete reply. The control loses all of the reply."""

    control: FaultedRun
    second: FaultedRun


@dataclass(frozen=True, kw_only=True)
class Waited:
    """How a caller has waited for a held reply, or for a connection."""

    run: UserTestsResult
    shown: tuple[ShownCall, ...]
    """The calls as they were before the fault ended."""
    end: WaitEnd | None
    is_broken: bool = False
    """Whether the connection has ended from the other side."""
    was_shielded: bool = False
    """Whether the caller could not learn that its own caller had left."""
    is_still_waiting: bool = False
    shortened_to_s: float = 0.0
    """How long Shoal has watched the wait, if a further copy has already watched it for `--outage`."""


@dataclass(frozen=True, kw_only=True)
class ReplyMixedUp:
    """A request has been answered without its reply. The control never delivers the late reply."""

    run: UserTestsResult | None
    """The run in which that has happened again at the second try."""
    shown: tuple[ShownCall, ...]
    control_runs: Sequence[UserTestsResult]
    is_control_mixed_up: bool


@dataclass(frozen=True, kw_only=True)
class JobInterrupted:
    """A worker has been killed or stopped during a job. The control has killed the idle worker."""

    run: UserTestsResult
    control: UserTestsResult
    first_mark: Mark
    was_unfinished: bool
    is_taken_again: bool
    waited_s: float = 0.0
    later: UserTestsResult | None = None
    takes_new_jobs: bool = True


class JobAbandoned(NamedTuple):
    """A failed run in an outage, whose job still lacks a call that it needs ``waited_s`` afterwards."""

    run: UserTestsResult
    site: CallSite
    waited_s: float


@dataclass(frozen=True)
class QuietRestart:
    """The first run of the tests, ``waited_s`` after a server's restart, and the passed run that followed."""

    first: UserTestsResult
    began: float
    waited_s: float
    control: UserTestsResult


@dataclass(frozen=True, kw_only=True)
class IdleConnectionsDropped:
    """A run of the tests after the idle connections of a link had been dropped without a packet."""

    run: UserTestsResult
    has_hit: bool
    has_hung: bool


class OpenRequest(NamedTuple):
    """A request that Shoal has kept open for a moment, and its run of the tests."""

    request: Call
    run: UserTestsResult


@dataclass(frozen=True)
class StoppedDuringRequest:
    """A request during which its service was told to stop, and a control without the stop."""

    stopped: OpenRequest
    control: OpenRequest


type Observation = (
    NotMet
    | BrokenOff
    | KnownCause
    | Leftovers
    | FailedWithoutFault
    | UnclearExit
    | SecondTry
    | ProgramsSeen
    | Recovery
    | SilentCallers
    | PeriodicCallEnded
    | TestsAway
    | Breakage
    | FollowUps
    | ReplyLost
    | Repetition
    | CallsFailed
    | WriteFailed
    | ErrorHidden
    | ReplyCut
    | Waited
    | ReplyMixedUp
    | JobInterrupted
    | JobAbandoned
    | QuietRestart
    | IdleConnectionsDropped
    | StoppedDuringRequest
)


class OwnRestart(NamedTuple):
    """A start of a container by Shoal that is no part of the fault, so no credit to the application."""

    container: str
    at: float
    was_down: bool


@dataclass(frozen=True, kw_only=True)
class Period:
    """What has happened on one start of the project, from the experiment's first run ``until`` a time."""

    runs: Sequence[UserTestsResult]
    """All runs of the tests, also those of controls and of other experiments."""
    own_runs: Sequence[UserTestsResult]
    calls: Sequence[Call]
    """The calls of that time, and of some minutes before it."""
    until: float
    is_over: bool
    """Whether Shoal has given up that start's containers and data, with no other experiment in between."""

    def calls_before(self, run: UserTestsResult) -> list[Call]:
        """Return the calls that began before a run."""
        return [call for call in self.calls if call.began < run.began]


@dataclass
class ExperimentRecord:
    """All that the judge learns about one experiment."""

    experiment: Experiment
    observations: list[Observation] = field(default_factory=list)
    runs: list[UserTestsResult] = field(default_factory=list)
    restarts: list[OwnRestart] = field(default_factory=list)
    fault_names: dict[str, str] = field(default_factory=dict)
    """The kind of each injected fault, such as "lose-reply", by its id."""
    took_s: float = 0.0
    own_s: float = 0.0
    periods: list[Period] = field(default_factory=list)

    @property
    def faults(self) -> Faults:
        """The faults of calls, by whether the calls have arrived."""
        names = self.fault_names.items()
        return Faults(
            before_arrival=[fault for fault, name in names if name in ("lose-request", "answer")],
            after_arrival=[fault for fault, name in names if name in ("lose-reply", "hold-reply")],
        )

    def all_of[Seen: Observation](self, kind: type[Seen]) -> list[Seen]:
        """Return the observations of one kind."""
        return [seen for seen in self.observations if isinstance(seen, kind)]
