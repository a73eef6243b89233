"""Decides which trouble a disturbance explains.

Trouble spreads from a program to its callers, and on to theirs. So a disturbance explains trouble in its
targets, and in all programs that depend on them. The servers that a target has called notice it too, as a
primary notices the loss of its replica. But most servers outlive their clients, so in that direction a
disturbance explains only an exit that follows soon, and leaves a lasting outage undecided.
"""

import math
from bisect import bisect_left, bisect_right
from collections.abc import Iterator, Sequence
from operator import attrgetter
from signal import Signals
from typing import NamedTuple

from shoal.runs.checks.automatic.facts import CLOCK_ERROR_S, Disturbance, Facts
from shoal.runs.checks.automatic.programs import Program
from shoal.testbed.exits import FATAL_SIGNALS, ProgramExit

NOTICE_S = 10.0
"""The time that a program gets at least to notice a disturbance, or to obey a command that stops it."""
COMMAND_EFFECT_S = 2.0
"""A server that works for longer than this after a command has not been closed by that command."""
ORDERLY_CODES = (0, 128 + Signals.SIGINT, 128 + Signals.SIGKILL, 128 + Signals.SIGTERM)
"""The exit codes of a program that was told to stop."""


class Reach(NamedTuple):
    """The programs whose disturbances can reach a subject."""

    dependencies: frozenset[str]
    """The subject's own programs, and those that they have tried to call, directly or through others."""
    clients: frozenset[str]
    """The programs that have called one of the dependencies."""

    def depends_on(self, disturbance: Disturbance) -> bool:
        """Return whether a disturbance has touched the subject, or something that the subject calls."""
        return not self.dependencies.isdisjoint(disturbance.targets)

    def includes(self, disturbance: Disturbance) -> bool:
        """Return whether a disturbance can reach the subject in either direction."""
        touches_client = disturbance.touches_callees and not self.clients.isdisjoint(disturbance.targets)
        return touches_client or self.depends_on(disturbance)


class Excuse(NamedTuple):
    """The disturbance behind an outage that has not ended."""

    disturbance: Disturbance
    is_certain: bool
    """If False, the outage may as well be a bug, so the subject is unchecked."""


def reach_of(facts: Facts, *names: str, until: float = math.inf) -> Reach:
    """Return the reach of some programs, by the contacts that were made until a time."""
    dependencies = facts.with_dependencies(names, until)
    return Reach(dependencies, facts.callers_of(dependencies, until))


def aftermath_s(facts: Facts) -> float:
    """Return for how many seconds after a disturbance the system may still be recovering."""
    return max(NOTICE_S, facts.scenario.settle_s)


def _took_effect_at(facts: Facts, change: Disturbance) -> float:
    """Return when a change took effect. A program may serve on for the whole timeout of `docker stop`."""
    if not change.takes_down:
        return change.began
    ends = [
        end.at
        for name in change.targets & facts.programs.keys()
        for end in facts.programs[name].exits
        if end.is_stopped and end.started <= change.began <= end.at
    ]
    return max(ends, default=change.began)


def temporary_faults(facts: Facts, reach: Reach) -> list[Disturbance]:
    """Return the faults that have reached a subject, and have ended."""
    return [fault for fault in facts.faults if reach.includes(fault) and not fault.is_permanent]


def calm_since(facts: Facts, reach: Reach) -> float:
    """Return when the last temporary fault that reached a subject has ended, or 0 if there was none."""
    return max((fault.ended for fault in temporary_faults(facts, reach)), default=0.0)


def is_during_fault(facts: Facts, reach: Reach, at: float, margin_s: float = 0.0) -> bool:
    """Return whether a temporary fault reached a subject at a time, or within ``margin_s`` before it."""
    return any(fault.began <= at <= fault.ended + margin_s for fault in temporary_faults(facts, reach))


def stopping_command(facts: Facts, program: Program, end: ProgramExit) -> Disturbance | None:
    """Return the command of the scenario that has made a program exit, or None.

    That is a `kill` in the program's container, or any command that could reach the program, if an orderly
    exit follows which no fault explains. An error exit after a mere request is no stop.
    """
    for command in reversed(facts.commands):
        if not end.started <= command.began <= end.at + CLOCK_ERROR_S <= command.ended + NOTICE_S:
            continue
        if command.signals and program.name in command.targets:
            if end.code - 128 in command.signals or not (end.code in FATAL_SIGNALS or end.is_panic):
                return command
        elif end.code in ORDERLY_CODES and not (end.is_out_of_memory or end.is_unhealthy):
            is_inside = program.name in command.targets
            is_in_client = bool(facts.callers_of(frozenset({program.name}), end.at) & command.targets)
            has_carried_on = program.has_worked(command.ended + COMMAND_EFFECT_S, end)
            has_other_cause = has_carried_on or is_during_fault(facts, reach_of(facts, program.name), end.at)
            if (is_inside or (is_in_client and end.code == 0)) and not has_other_cause:
                return command
    return None


def explanation_of_exit(facts: Facts, program: Program, end: ProgramExit) -> Disturbance | None:
    """Return the latest fault that explains an exit, or else the end of a dependency, or else None."""
    reach = reach_of(facts, program.name, until=end.at)
    begun_count = bisect_right(facts.faults, end.at + CLOCK_ERROR_S, key=attrgetter("began"))
    for fault in reversed(facts.faults[:begun_count]):
        if _explains_exit(facts, fault, reach, program, end):
            return fault
    for name in sorted(reach.dependencies - {program.name}):
        other = facts.programs[name]
        latest = bisect_left(other.exits, end.at, key=attrgetter("at")) - 1
        if latest >= 0 and other.exits[latest].at >= 0:
            loss = _loss_of(other, latest)
            if _explains_exit(facts, loss, reach, program, end):
                return loss
    return None


def _explains_exit(
    facts: Facts, disturbance: Disturbance, reach: Reach, program: Program, end: ProgramExit
) -> bool:
    if not reach.depends_on(disturbance):
        noticed_at = _took_effect_at(facts, disturbance) if disturbance.is_permanent else disturbance.ended
        if end.is_panic and program.has_worked(noticed_at, end):
            return False
        return reach.includes(disturbance) and end.at <= noticed_at + aftermath_s(facts)
    if end.at <= disturbance.ended + aftermath_s(facts):
        return True
    was_restarted = disturbance.takes_down and program.name in disturbance.targets
    # A dead connection is noticed only at its next use, however late that is.
    has_old_connections = end.started < disturbance.ended and not was_restarted
    if has_old_connections and disturbance.breaks_connections and facts.calls_of[program.name]:
        return True
    return not program.has_worked(disturbance.began if was_restarted else disturbance.ended, end)


def _loss_of(program: Program, exit_index: int) -> Disturbance:
    """Return a program's exit as a disturbance of its callers, which lasts until the program's next start."""
    end, *following = program.exits[exit_index : exit_index + 2]
    starts = [later.started for later in following]
    if program.running_since is not None:
        starts.append(program.running_since)
    return Disturbance(
        what=f"the end of {program.name}",
        began=end.at,
        ended=max(end.at, min(starts, default=math.inf)),
        targets=frozenset({program.name}),
    )


def _accepted_losses(facts: Facts) -> Iterator[Disturbance]:
    """Yield the ends of finished jobs, and of the other programs that need not run again."""
    scenario = facts.scenario
    for program in facts.programs.values():
        if program.is_running or not program.exits or program.exits[-1].at < 0:
            continue
        last = program.exits[-1]
        is_restarted = program.restart in ("always", "unless-stopped")
        has_finished = not last.is_stopped and (last.code == 0 or stopping_command(facts, program, last))
        if (
            (has_finished and not (is_restarted or program.is_steady))
            or program.is_listed_in(scenario.may_stay_down)
            or (not last.is_stopped and facts.expectation_of(program, last))
        ):
            yield _loss_of(program, len(program.exits) - 1)


def excuse_for_bad_health(facts: Facts, reach: Reach) -> Excuse | None:
    """Return the permanent change that explains an outage whose beginning is unknown, or None."""
    changes = [fault for fault in facts.faults if fault.is_permanent or fault.may_last]
    changes += _accepted_losses(facts)
    last_fault_at = max((fault.began for fault in temporary_faults(facts, reach)), default=-math.inf)
    excuses = [
        Excuse(change, reach.depends_on(change) and change.began >= last_fault_at)
        for change in changes
        if reach.includes(change)
    ]
    return max(excuses, key=attrgetter("is_certain"), default=None)


def excuse_for_outage(
    facts: Facts, reach: Reach, since: float, *, of_program: str = "", ignore_before: float = -math.inf
) -> Excuse | None:
    """Return the permanent change that explains why a subject has not worked since a time, or None.

    ``of_program`` names the subject if it is a program, because its own end is no excuse. Changes from
    before the time ``ignore_before`` do not count.
    """
    changes = [
        fault
        for fault in facts.faults
        if fault.is_permanent or (fault.may_last and fault.began <= since <= fault.ended + NOTICE_S)
    ]
    changes += [loss for loss in _accepted_losses(facts) if of_program not in loss.targets]
    recovered_by = max(since, calm_since(facts, reach)) + facts.scenario.settle_s
    doubt = None
    for change in changes:
        if change.began < ignore_before or not reach.includes(change):
            continue
        if change.began > since + CLOCK_ERROR_S:
            if reach.depends_on(change) and change.began < recovered_by:  # it has cut the recovery short
                doubt = Excuse(change, is_certain=False)
            continue
        is_prompt = since <= _took_effect_at(facts, change) + aftermath_s(facts)
        if (
            is_prompt
            and reach.depends_on(change)
            and not _have_replicas(facts, change.targets & reach.dependencies)
        ):
            return Excuse(change, is_certain=True)
        if is_prompt or reach.depends_on(change):
            doubt = Excuse(change, is_certain=False)
    return doubt


def _have_replicas(facts: Facts, lost: frozenset[str]) -> bool:
    """Return whether each lost program shares a service or an alias with a program that still runs."""
    survivors = [
        program for name, program in facts.programs.items() if program.is_running and name not in lost
    ]
    served = {alias for program in survivors for alias in program.aliases}
    return all(not served.isdisjoint(facts.programs[name].aliases) for name in lost)


def is_repeated_crash(facts: Facts, exits: Sequence[ProgramExit]) -> bool:
    """Return whether a program has failed twice with one exit code, and no stalled host explains that."""
    codes = [
        end.code
        for end in exits
        if not any(began <= end.at <= ended + NOTICE_S for began, ended in facts.stalls)
    ]
    return len(set(codes)) < len(codes)
