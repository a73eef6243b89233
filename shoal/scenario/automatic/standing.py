"""Decides from a program's exits and its container's state whether the container has come back."""

from __future__ import annotations

import itertools
from typing import Literal, NamedTuple

from shoal.scenario.automatic.crashes import (
    AT_ONCE_S,
    AT_START,
    error_exits,
    exit_message_blames_dependency,
    has_repeated_crash,
    was_stopped_by_command,
)
from shoal.scenario.automatic.facts import RecoveryCheckContext
from shoal.scenario.worlds.exits import ProgramExit
from shoal.scenario.worlds.last_error import last_error
from shoal.scenario.worlds.transcript import MainProcessSummary

STEADY_S = 5.0
"""How long a program must run after a restart to count as up. A crash loop runs for a moment, too."""
STEADY_S_MAX = 30.0


class RecoveryStatus(NamedTuple):
    """The state of a container's recovery after the faults."""

    word: Literal["up", "excused", "pending", "down"]
    """A container is excused if the scenario keeps it down, or if it is a job that has ended."""
    text: str = ""
    """A description of what is wrong with the container."""
    since: float = 0.0
    """When the problem began, in seconds since the start."""
    is_certain: bool = False
    """Whether the failure is certain, so that a slow machine cannot explain it."""


def recovery_status_of(
    facts: RecoveryCheckContext, program: MainProcessSummary, status: str, now: float, overdue_at: float
) -> RecoveryStatus:
    """Decide whether a program has recovered after the faults. ``status`` is from `docker inspect`.

    ``overdue_at`` is the time by which its dependencies should have recovered. Docker waits up to a minute
    between restarts, so a restarting program counts as down only once a start after that time has failed.
    """
    if not program.exits:
        return RecoveryStatus("up")
    last = program.exits[-1]
    failures = [*itertools.takewhile(lambda end: not end.is_stopped, reversed(program.exits))][::-1]
    if _is_completed_one_off_job(facts, program) or (failures and facts.expects_exit(program, last)):
        return RecoveryStatus("excused")
    if program.running_since is not None and now - program.running_since >= _required_uptime_s(
        facts, program, failures
    ):
        return RecoveryStatus("up")
    is_final = status in ("exited", "dead")
    if not failures:
        if is_final:
            return RecoveryStatus("excused")
        # A job can be a loop that never waits, beside which no virtual time passes.
        may_be_job = facts.is_simulated and not (facts.is_server(program) or facts.scenario.judge)
        if may_be_job and program.is_running:
            return RecoveryStatus("up")
        return RecoveryStatus("pending", f"it is {status}", last.at)
    if _has_never_been_up(facts, program) or (is_final and was_stopped_by_command(facts, program, last)):
        return RecoveryStatus("excused")
    text = f"it has ended {len(failures):,} times in a row, and last {last}" if failures[1:] else f"it {last}"
    if _is_due_to_permanent_disruption(facts, program, failures):
        return RecoveryStatus(
            "excused", f"{text}; the scenario has not undone {facts.permanent_disruptions[-1]}"
        )
    if is_final or last.started >= overdue_at:
        return RecoveryStatus("down", text, failures[0].at, has_repeated_crash(facts, failures))
    return RecoveryStatus("pending", text, failures[0].at)


def _required_uptime_s(
    facts: RecoveryCheckContext, program: MainProcessSummary, failures: list[ProgramExit]
) -> float:
    """Return how long a restarted program must run to count as stable, given its earlier failed runs."""
    runs = [end.ran_s for end in failures[-3:] if end is not program.exits[0]]
    errors = [end for end in program.exits[-3:] if end.is_error]
    if facts.exemption_applies_to_program(facts.scenario.may_crash, program):
        errors = []
    # The first run, and a run before a kill, can belong to a crash loop, too.
    for end in errors:
        is_by_design = facts.disturbances and exit_message_blames_dependency(facts, program, end)
        if end.ran_s < STEADY_S_MAX and not is_by_design:
            runs.append(end.ran_s)
    steady_s = min(STEADY_S_MAX, max(STEADY_S, 2 * max(runs, default=0.0)))
    # Two failed runs that no fault has met show a loop, however slow it is.
    since = facts.last_disruption_end_time - AT_ONCE_S  # a kill ends only after the program has started again
    calm_runs = [end.ran_s for end in errors if facts.ended_disruptions and end.started >= since]
    return max(steady_s, max(calm_runs) + STEADY_S) if calm_runs[1:] else steady_s


def _is_completed_one_off_job(facts: RecoveryCheckContext, program: MainProcessSummary) -> bool:
    """Return whether a program is a finished job, and not a server that has given up with exit code 0."""
    last = program.exits[-1]
    if last.code != 0 or last.is_stopped:
        return False
    if not facts.is_server(program):
        return True
    names, first = facts.all_names_of_program(program), program.exits[0]
    has_served = program.was_healthy or not names.isdisjoint(facts.first_served)
    # A batch that its restart policy repeats can have less to do each time, but it serves nobody.
    was_cut_short = first.is_stopped and last.ran_s < first.ran_s / 2
    if was_cut_short and (has_served or last.ran_s < AT_ONCE_S):
        return False
    faults = [fault for fault in facts.disturbances if fault.began <= last.at]
    if faults and last_error([last.message]):
        return False
    is_during_fault = any(last.at <= fault.ended + AT_ONCE_S for fault in faults if not fault.is_lasting)
    return not (has_served and is_during_fault)


def _has_never_been_up(facts: RecoveryCheckContext, program: MainProcessSummary) -> bool:
    """Return whether to skip a program's recovery check, because the program never started successfully.

    For a long-running server, the check is skipped only if the failed start already makes the run undecided.
    Otherwise a server that never started could go unreported.
    """
    placed = facts.containers.get(program.container)
    if placed is not None and placed.service:  # Compose has seen it run
        return False
    has_rule = any(
        not rule.containers or program.container in rule.containers for rule in facts.scenario.judge
    )
    is_undecided = program.failed_start and (has_rule or placed is None or placed.spec.files)
    if facts.is_server(program) and not is_undecided:
        return False
    at_start = [error for error in error_exits(facts, program) if error.cause == AT_START]
    return len(at_start) == len(program.exits)


def _is_due_to_permanent_disruption(
    facts: RecoveryCheckContext, program: MainProcessSummary, failures: list[ProgramExit]
) -> bool:
    """Return whether a program's failures may be due to a step that was never undone, such as a `stop`."""
    last = failures[-1]
    changes = [change for change in facts.permanent_disruptions if change.began <= last.at]
    if not changes:
        return False
    if not last.message or exit_message_blames_dependency(facts, program, last):
        return True
    # A program that was killed, and now fails for a reason of its own, has not lost a dependency.
    was_restarted = len(failures) < len(program.exits)
    return not was_restarted and changes[0].began <= failures[0].at
