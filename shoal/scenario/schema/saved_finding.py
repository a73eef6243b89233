"""Defines the kinds of finding of `shoal try`, and the key `finding`, with which a scenario asserts one."""

from __future__ import annotations

from typing import Literal, NamedTuple, TypeAlias

from shoal.scenario.schema.values import Seconds, Struct, seconds

OUTAGE_S, OUTAGE_S_MAX = 60.0, 1800.0
ANY_FAILURE = "fails"
Severity: TypeAlias = Literal["error", "warning"]


class FindingKind(NamedTuple):
    """A kind of bug, and its usual remedy."""

    severity: Severity
    remedy: str


FINDING_KINDS = {
    "stays-broken": FindingKind("error", "Reconnect after every error, and release what a failed call held."),
    "stale-address": FindingKind("error", "Resolve the name again for each new connection."),
    "gives-up": FindingKind("error", "Retry without a limit, or exit so that the restart policy takes over."),
    "dead-connection": FindingKind("error", "Turn on TCP keepalive or heartbeats, or give reads a timeout."),
    "start-order": FindingKind("error", "Retry the first connection, or exit if it fails."),
    "lasting-damage": FindingKind("error", "Keep the data in a volume, and recover it at each start."),
    "crash": FindingKind("error", "Handle the error where it occurs."),
    "unsafe-retry": FindingKind("error", "Make the write idempotent with a key, or do not retry it."),
    "false-success": FindingKind("error", "Check the result of the call, and pass its failure on."),
    "wrong-reply": FindingKind("error", "Close a connection whose call has timed out or was cancelled."),
    "lost-job": FindingKind("error", "Acknowledge a job after it is done, and redeliver unfinished jobs."),
    "no-timeout": FindingKind("warning", "Give the call a timeout."),
    "retry-storm": FindingKind("warning", "Limit the attempts, and wait longer before each further attempt."),
    "hidden-exit": FindingKind("warning", "Handle the error, unless the exit is intended."),
    "stale-connection": FindingKind("warning", "Check a pooled connection before it is used."),
    "idle-connection": FindingKind("warning", "Close idle connections, or send keepalives on them."),
    "dropped-at-shutdown": FindingKind("warning", "On the stop signal, finish open requests before exiting."),
    "no-restart-policy": FindingKind("warning", "Add `restart: unless-stopped`."),
}


class SavedFinding(Struct, frozen=True, kw_only=True):
    """A finding of `shoal try`. The scenario fails if the experiments and their controls confirm it again."""

    kind: str
    """The kind of the finding, such as `unsafe-retry`. With `fails`, any failure of the tests counts."""
    service: str
    """The service that is at fault."""
    callee: str = ""
    """The service that it calls, if the finding concerns one link."""
    experiments: tuple[str, ...] = ()
    """The names of the experiments, in the order in which they run."""
    tests_service: str = ""
    """The service in which the tests run, as with `--in`."""
    test_report: str = ""
    """The JUnit file that the tests write, as with `--test-report`."""
    outage: Seconds = seconds(OUTAGE_S)
    """The length of a long outage, as with `--outage`."""
