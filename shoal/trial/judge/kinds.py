"""Gives each finding its severity and its remedy."""

from collections.abc import Sequence
from typing import Any

from shoal.scenario.schema.saved_finding import ERROR_KINDS
from shoal.trial.findings import TryFinding
from shoal.trial.judge.ids import finding_id, is_covered
from shoal.trial.options import TryCommandOptions

REMEDIES = {
    "stays-broken": "Reconnect after every error, and release what a failed call held.",
    "stale-address": (
        "Resolve the name again for each new connection. "
        "In nginx, set `resolver 127.0.0.11 valid=5s`, and give `proxy_pass` a variable."
    ),
    "gives-up": "Retry without a limit, or exit so that the restart policy takes over.",
    "dead-connection": "Turn on TCP keepalive or heartbeats, or give reads a timeout.",
    "start-order": "Retry the first connection, or exit if it fails and set `restart: unless-stopped`.",
    "lasting-damage": "Keep the data in a volume, and recover it at each start.",
    "crash": "Handle the error where it occurs.",
    "unsafe-retry": "Make the write idempotent with a key, or do not retry it.",
    "false-success": "Check the result of the call, and pass its failure on.",
    "wrong-reply": "Close a connection whose call has timed out or was cancelled.",
    "lost-job": "Acknowledge a job after it is done, and redeliver unfinished jobs.",
    "repeated-job": "Store the job's id in the same write, and skip a job whose id is already there.",
    "half-done": "Make both writes in one transaction, send the second from an outbox, or undo the first.",
    "no-timeout": "Give the call a timeout.",
    "retry-storm": "Limit the attempts, and wait longer before each further attempt.",
    "hidden-exit": "Handle the error, unless the exit is intended.",
    "stale-connection": "Check a pooled connection before it is used.",
    "idle-connection": "Close idle connections, or send keepalives on them.",
    "dropped-at-shutdown": "On the stop signal, finish open work before exiting.",
    "no-restart-policy": "Add `restart: unless-stopped`.",
}
"""The usual remedy of each kind of finding. A judge that knows the protocol gives a more exact remedy."""
BROKEN_KINDS = ("stays-broken", "stale-address", "gives-up", "dead-connection", "start-order")
"""The findings that a restart of the service repairs."""


def new_finding(  # noqa: PLR0913 - the parts of an id
    kind: str,
    service: str,
    summary: str,
    callee: str = "",
    call: str = "",
    *,
    place: Sequence[str] = (),
    remedy: str = "",
    **fields: Any,
) -> TryFinding:
    """Return a finding with the id, the severity and, unless one is given, the remedy of its kind."""
    return TryFinding(
        id=finding_id(kind, service, callee, call, place),
        broad_id=finding_id(kind, service, callee, call),
        kind=kind,
        severity="error" if kind in ERROR_KINDS else "warning",
        service=service,
        callee=callee,
        call=call,
        summary=summary,
        remedy=remedy or REMEDIES[kind],
        **fields,
    )


def fails_run(finding: TryFinding, options: TryCommandOptions) -> bool:
    """Return whether a finding fails the run under `--fail-on` and `--accept`."""
    if is_covered(finding.id, options.accepted):
        return False
    if finding.severity == "error" or options.fail_on == "warnings":
        return True
    return finding.kind == "no-timeout" and options.fail_on in ("hangs", "fails")
