"""Defines what `shoal try` has learned: its findings, and how each kind of call behaves under faults."""

from typing import Literal

import msgspec

from shoal.judge.verdict import Line

type Severity = Literal["error", "warning"]


class ShownCall(msgspec.Struct, frozen=True, kw_only=True):
    """A call that is evidence for a finding. Times are seconds since the first call that is shown."""

    caller: str
    callee: str
    kind: str
    """Such as "POST /orders/*"; "" if the link cannot be read."""
    began: float
    ended: float | None = None
    outcome: str
    """One of "ok", "refused", "failed", "pending", "abandoned" and "broken"."""
    status: str = ""
    fault: str = ""
    """What Shoal did to this call, such as "lose-reply"."""


class TryFinding(msgspec.Struct, frozen=True, kw_only=True):
    """One weakness of the application."""

    id: str
    """Its name for `--accept`, which is equal in every run: "unsafe-retry:web:redis:RPUSH@POST-orders"."""
    broad_id: str = ""
    """The part of ``id`` before "@", which accepts the findings of its kind at all places."""
    kind: str
    """One of FINDING_KINDS."""
    severity: Severity
    service: str
    """The service to repair."""
    callee: str = ""
    call: str = ""
    summary: str
    evidence: tuple[str, ...] = ()
    """What the experiment and its control have shown, in sentences."""
    remedy: str = ""
    experiment: str = ""
    """The name of the row that has shown it; "" if the Compose file shows it."""
    calls: tuple[ShownCall, ...] = ()
    control_calls: tuple[ShownCall, ...] = ()
    log_lines: tuple[Line, ...] = ()
    """What the service has printed only since the fault."""
    exit_digest: str = ""
    """For an exit, what exits with the same code and the same error report share."""
    is_accepted: bool = False
    fails_run: bool = False
    found_s: float = 0.0
    """The seconds from the start of the experiments until it was confirmed."""
    scenario: str = ""
    """The scenario file that fails for as long as the application has this weakness."""
    again: str = ""
    """The command that plays the scenario file."""


class Unexplained(msgspec.Struct, frozen=True, kw_only=True):
    """Harm that was seen, and that no finding explains. It makes the run undecided unless it is accepted."""

    id: str
    """Its name for `--accept`."""
    summary: str
    evidence: tuple[str, ...] = ()
    """Why Shoal could not name the cause, if it knows."""
    experiment: str = ""
    calls: tuple[ShownCall, ...] = ()
    output: str = ""
    """The end of the output of the failed test run."""
    is_accepted: bool = False


class CallProfile(msgspec.Struct, frozen=True, kw_only=True):
    """How a caller handles trouble with one kind of call. None stands for "not measured"."""

    caller: str
    callee: str
    protocol: str
    kind: str
    """Such as "POST /orders/*"; "" if the link cannot be read."""
    is_write: bool = False
    timeout_s: float | None = None
    """After how long the caller gave up on a held reply."""
    waited_s: float | None = None
    """For how long the caller was seen to wait, if it did not give up by itself."""
    retries: int | None = None
    """How often the caller repeated the call, for one request, while every attempt failed."""
    retry_pause_s: float | None = None
    """The upper quartile of the pauses between those attempts."""
    is_optional: bool | None = None
    """Whether the tests passed although every attempt failed."""


class NotTested(msgspec.Struct, frozen=True):
    """Something that was not tried: "the calls from api to mail", because "they use TLS"."""

    what: str
    because: str
    experiment: str = ""
    """The first experiment that has left this gap; "" if the plan has."""
    kind: str = ""
    """The only kind of finding that the gap can hide; "" if it can hide any."""
    call: str = ""
    """The kind of call with which ``what`` ends, if the summary must name each such call."""
