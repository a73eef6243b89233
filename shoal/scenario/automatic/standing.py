"""Decides from a program's exits and its container's state whether the container has come back."""

from __future__ import annotations

import itertools
from typing import Literal, NamedTuple

from shoal.scenario.automatic.crashes import (
    AT_ONCE_S,
    AT_START,
    blames_dependency,
    error_exits,
    is_ordered,
    is_repeated,
)
from shoal.scenario.automatic.facts import Facts
from shoal.scenario.worlds.exits import Exit
from shoal.scenario.worlds.last_error import last_error
from shoal.scenario.worlds.transcript import Program

STEADY_S = 5.0
"""How long a program must run after a restart to count as up. A crash loop runs for a moment, too."""
STEADY_S_MAX = 30.0


class Standing(NamedTuple):
    """Whether a container has come back."""

    word: Literal["up", "excused", "pending", "down"]
    """A container is excused if the scenario keeps it down, or if it is a job that has ended."""
    text: str = ""
    """What is wrong with it."""
    since: float = 0.0
    """When that began, in seconds since the start."""
    is_certain: bool = False
    """No slowness can explain it."""


def standing_of(facts: Facts, program: Program, status: str, now: float, overdue_at: float) -> Standing:
    """Judge a program whose container has this status in `docker inspect`.

    Docker waits up to a minute between two restarts. So a program is down only once a start has failed that
    came after ``overdue_at``, when its dependencies have had their time to recover.
    """
    if not program.exits:
        return Standing("up")
    last = program.exits[-1]
    failures = [*itertools.takewhile(lambda end: not end.is_stopped, reversed(program.exits))][::-1]
    if _is_job(facts, program) or (failures and facts.expects(program, last)):
        return Standing("excused")
    if program.running_since is not None and now - program.running_since >= _steady_s(
        facts, program, failures
    ):
        return Standing("up")
    is_final = status in ("exited", "dead")
    if not failures:
        if is_final:
            return Standing("excused")
        # A job can be a loop that never waits, beside which no virtual time passes.
        may_be_job = facts.is_simulated and not (facts.is_server(program) or facts.scenario.judge)
        if may_be_job and program.is_running:
            return Standing("up")
        return Standing("pending", f"it is {status}", last.at)
    if _has_never_been_up(facts, program) or (is_final and is_ordered(facts, program, last)):
        return Standing("excused")
    text = f"it has ended {len(failures):,} times in a row, and last {last}" if failures[1:] else f"it {last}"
    if _follows_from_change(facts, program, failures):
        return Standing("excused", f"{text}; the scenario has not undone {facts.lasting[-1]}")
    if is_final or last.started >= overdue_at:
        return Standing("down", text, failures[0].at, is_repeated(facts, failures))
    return Standing("pending", text, failures[0].at)


def _steady_s(facts: Facts, program: Program, failures: list[Exit]) -> float:
    """Return how long a program must run to have outlived its failed runs clearly."""
    runs = [end.ran_s for end in failures[-3:] if end is not program.exits[0]]
    errors = [end for end in program.exits[-3:] if end.is_error]
    if facts.allows(facts.scenario.may_crash, program):
        errors = []
    # The first run, and a run before a kill, can belong to a crash loop, too.
    for end in errors:
        is_by_design = facts.disturbances and blames_dependency(facts, program, end)
        if end.ran_s < STEADY_S_MAX and not is_by_design:
            runs.append(end.ran_s)
    steady_s = min(STEADY_S_MAX, max(STEADY_S, 2 * max(runs, default=0.0)))
    # Two failed runs that no fault has met show a loop, however slow it is.
    since = facts.calm_since - AT_ONCE_S  # a kill ends only after the program has started again
    calm_runs = [end.ran_s for end in errors if facts.passing and end.started >= since]
    return max(steady_s, max(calm_runs) + STEADY_S) if calm_runs[1:] else steady_s


def _is_job(facts: Facts, program: Program) -> bool:
    """Return whether a program has done its work, unlike a server that only gives up with exit code 0."""
    last = program.exits[-1]
    if last.code != 0 or last.is_stopped:
        return False
    if not facts.is_server(program):
        return True
    names, first = facts.names_of(program), program.exits[0]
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


def _has_never_been_up(facts: Facts, program: Program) -> bool:
    """Return whether a program has only failed to start, and is no server or leaves the run undecided."""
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


def _follows_from_change(facts: Facts, program: Program, failures: list[Exit]) -> bool:
    """Return whether a program may be failing because the scenario has taken something away for good."""
    last = failures[-1]
    changes = [change for change in facts.lasting if change.began <= last.at]
    if not changes:
        return False
    if not last.message or blames_dependency(facts, program, last):
        return True
    # A program that was killed, and now fails for a reason of its own, has not lost a dependency.
    was_restarted = len(failures) < len(program.exits)
    return not was_restarted and changes[0].began <= failures[0].at
