"""Defines the kinds of experiment of `shoal try`, and one planned experiment."""

from dataclasses import dataclass
from enum import Enum

from shoal.trial.evidence.sites import CallSite
from shoal.trial.result import ExperimentResultRow


class Method(Enum):
    """The kinds of experiment in the order in which they run: the quick and telling kinds come first.

    The first value names the fault in a row, and the second continues "after" in a sentence.
    """

    LOSE_REPLY = "lose reply to {call}", "a lost reply to {call}"
    KILL = "kill", "a kill of {target}"
    NEW_ADDRESS = "new address", "a restart of {target} at a new address"
    HOLD_REPLY = "hold reply to {call}", "a delayed reply to {call}"
    HOLD_CONNECT = "leave a new connection unanswered", "an unanswered connection to {target}"
    ANSWER_503 = "answer 503 to {call}", "status 503 for {call}"
    LOSE_REQUEST = "lose each {call}", "a connection reset during {call}"
    LOSE_ONCE = "lose {call} once", "the loss of {call} to {target}"
    LOSE_SILENTLY = "silently lose {call}", "the silent loss of a message to {target}"
    CUT_REPLY = "cut off reply to {call}", "an incomplete reply to {call}"
    LATE_REPLY = "reply after the timeout", "a reply of {target} that came after the timeout"
    LOSE_JOB = "lose the job in a reply to {call}", "the loss of a job in a reply to {call}"
    FIRST_RECONNECTION = "break the first connection at {call}", "the first reconnection to {target}"
    QUIET_RESTART = "restart while nobody calls", "a restart of {target}"
    REPEATED_RESTART = "repeated restart", "repeated restarts of {target}"
    KILL_DURING_JOB = "kill during a job", "a kill of {target} during a job"
    KILL_AFTER_WRITE = "kill the worker after {call}", "a kill of {caller} after {call}"
    STOP_DURING_JOB = "stop during a job", "a restart of {target} during a job"
    SHUTDOWN = "stop during a request", "a restart of {target}"
    LONG_OUTAGE = "long outage", "an outage of {outage}"
    ABSENT_AT_START = "away while callers start", "a start without {target}"
    LOSE_HOST = "lose host", "the loss of the host of {target}"
    KILL_REPLICA = "kill one replica", "a kill of one replica of {target}"
    RESET = "reset connections", "a reset of the connections to {target}"
    FREEZE = "freeze", "a freeze of {target}"
    SLOW = "slow", "a slow link to {target}"
    DROP = "drop everything", "a partition from {target}"
    LOSE_REPLIES = "lose replies", "lost replies of {target}"
    DROP_IDLE = "drop idle connections", "a silent drop of idle connections to {target}"

    def __init__(self, label: str, event: str) -> None:
        self.label, self.event = label, event


BESIDE_WAITS = (Method.HOLD_REPLY, Method.HOLD_CONNECT, Method.ANSWER_503, Method.LOSE_REQUEST)
"""These experiments leave other connections alone, so earlier replies can stay held meanwhile."""


@dataclass(frozen=True, slots=True)
class Experiment:
    """A planned fault of services, of the link from ``caller`` to a service, or of one call on that link."""

    method: Method
    services: tuple[str, ...]
    caller: str = ""
    site: CallSite | None = None

    @property
    def service(self) -> str:
        """The first service, which is the only service for most methods."""
        return self.services[0]

    @property
    def blank_result_row(self) -> ExperimentResultRow:
        """The experiment's row in the results, still without an outcome."""
        fault = self.method.label.format(call=self.site.label if self.site else "")
        return ExperimentResultRow(
            service=", ".join(self.services), caller=self.caller, fault=fault, effect="undecided"
        )

    @property
    def name(self) -> str:
        """The name of the experiment: "web -> redis: lose reply to RPUSH"."""
        return self.blank_result_row.name

    def describe_event(self, outage_s: float, target: str = "") -> str:
        """Describe the fault as a noun phrase: "a kill of redis". ``target`` picks one of the services."""
        return self.method.event.format(
            call=self.site.kind if self.site and self.site.kind else "a call",
            target=target if target in self.services else " and ".join(self.services),
            caller=self.caller,
            outage=f"{outage_s:g} s",
        )
