"""Checks that no program crashes, and distinguishes crashes from deliberate exits.

Many servers exit while a dependency is unreachable, and rely on their restart policy to try again. That is no
crash. An error exit that neither a fault, a lost dependency nor startup explains is a crash, and so is every
death by a fatal signal such as SIGSEGV.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from shoal.judge.verdict import Finding, Verdict
from shoal.scenario.automatic.disturbances import STOPPING_S, describe_preceding_fault
from shoal.scenario.automatic.facts import RecoveryCheckContext
from shoal.scenario.observers.parties import FailureCauseClassifier
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.worlds.exits import FATAL_SIGNALS, ProgramExit
from shoal.scenario.worlds.transcript import MainProcessSummary

NOTICE_S = 10.0
"""For this long after its end, a fault explains an exit, whatever the exit message says."""
AT_ONCE_S, AT_ONCE_LIVE_S = 1.0, 2.0
"""A program that exits within this time has not come up."""
STARTING_S = 30.0
"""For so long after its first start, a program may find that its dependencies are not ready."""
AT_START = "while the system was starting"
DEPENDENCY_ERROR = re.compile(
    r"connect|refused|(\b|CONN)reset|broken ?pipe"
    r"|unreachable|\breach|no route|timed? ?out|deadline|resolv|bad address"
    r"|not known|no such host|host not found|ENOTFOUND|EAI_AGAIN|unavailable|not ready|starting up|\bEOF"
    r"|\b(away|gone|lease|quorum|heartbeat|leadership|no leader|no answer|giving up|session expired)\b",
    re.IGNORECASE,
)


class ErrorExit(NamedTuple):
    """A program's unexpected exit with an error, together with its likely cause."""

    end: ProgramExit
    cause: str
    """The event that explains the exit, or "" if the exit is a crash."""


def error_exits(facts: RecoveryCheckContext, program: MainProcessSummary) -> list[ErrorExit]:
    """Return each unexpected error exit of a program, together with its likely cause.

    Exits that the scenario itself causes with a stop command, or expects, are left out.
    """
    errors: list[ErrorExit] = []
    earlier_cause = AT_START
    for end in program.exits:
        if program.aborted and end.code not in FATAL_SIGNALS:
            continue  # a limit of the simulation leaves the run undecided
        cause = ""
        # A fatal signal during a graceful restart is a crash, too. What stays stopped is the scenario's.
        is_restarted = program.is_running or end is not program.exits[-1]
        has_failed = end.is_error or (is_restarted and end.code in FATAL_SIGNALS)
        if (
            has_failed
            and not was_stopped_by_command(facts, program, end)
            and not facts.expects_exit(program, end)
        ):
            cause = _describe_exit_cause(facts, program, end, earlier_cause)
            errors.append(ErrorExit(end, cause))
        earlier_cause = cause
    return errors


def was_stopped_by_command(
    facts: RecoveryCheckContext, program: MainProcessSummary, end: ProgramExit
) -> bool:
    """Return whether the exit ``end`` was caused by a stop command, such as `pkill`, in the scenario."""
    names = facts.all_names_of_program(program)
    return any(
        end.started <= command.began <= end.at <= command.ended + STOPPING_S
        for command in facts.disturbances
        if names.intersection(command.stops)
    )


def exit_message_blames_dependency(
    facts: RecoveryCheckContext, program: MainProcessSummary, end: ProgramExit
) -> bool:
    """Return whether a program's last error message suggests that it exited because a dependency was down.

    That is assumed if the message reports a connection error or names another container.
    """
    if end.looks_like_programming_error:
        return False
    others = facts.program_names_and_aliases - facts.all_names_of_program(program)
    return bool(
        DEPENDENCY_ERROR.search(end.message) or others.intersection(re.findall(r"[\w-]+", end.message))
    )


def _describe_exit_cause(
    facts: RecoveryCheckContext, program: MainProcessSummary, end: ProgramExit, earlier_cause: str
) -> str:
    """Name the circumstance that explains a program's exit, such as a recent fault; "" if none does.

    ``earlier_cause`` is the result of this function for the program's previous exit.
    """
    if end.code in FATAL_SIGNALS:
        return ""
    has_lost_dependency = exit_message_blames_dependency(facts, program, end)
    if earlier_cause == AT_START and _exited_during_startup(facts, program, end, has_lost_dependency):
        return AT_START
    for disturbance in reversed(facts.disturbances):
        is_recent = end.at <= disturbance.ended + NOTICE_S
        if disturbance.began <= end.at and (is_recent or has_lost_dependency):
            return f"after {disturbance}"
    if earlier_cause not in ("", AT_START) and end.ran_s < NOTICE_S:
        return earlier_cause
    if has_lost_dependency:
        for other in facts.programs:
            if other is not program and other.exits and 0 <= other.exits[0].at < end.at:
                return f"after {other.container} had ended"
    return ""


def _exited_during_startup(
    facts: RecoveryCheckContext, program: MainProcessSummary, end: ProgramExit, has_lost_dependency: bool
) -> bool:
    """Return whether an exit happened while the program was still trying to start up."""
    if end.at < 0:
        return True
    if any(facts.first_served.get(name, end.at) < end.at for name in facts.all_names_of_program(program)):
        return False
    is_before_faults = not facts.disturbances or end.at < facts.disturbances[0].began
    if has_lost_dependency and is_before_faults and end.at - program.exits[0].started < STARTING_S:
        return True
    return end.ran_s < (AT_ONCE_S if facts.is_simulated else AT_ONCE_LIVE_S)


def has_repeated_crash(facts: RecoveryCheckContext, exits: Sequence[ProgramExit]) -> bool:
    """Return whether at least two of a program's exits have the same exit code and error message.

    Exits during or just after a stall of a host are ignored, because the stall may have caused them.
    """
    stalls = [trouble for trouble in facts.troubles if not trouble.is_load]
    signatures = []
    for end in exits:
        # A stall takes a dependency away, as a fault does.
        may_follow_stall = not end.message or DEPENDENCY_ERROR.search(end.message)
        after_s = NOTICE_S if may_follow_stall else AT_ONCE_S
        if not any(stall.began <= end.at <= stall.ended + after_s for stall in stalls):
            signatures.append(end.crash_signature)
    return len(set(signatures)) < len(signatures)


def judge_crashes(
    facts: RecoveryCheckContext, parties: FailureCauseClassifier
) -> tuple[Verdict, list[tuple[str, str]]]:
    """Return a finding for each program that has crashed, and (name, note) for each allowed exit."""
    verdict, notes = Verdict(), []
    for name, program, exits in _error_exits_by_name(facts):
        crashed = [end for end, cause in exits if not cause]
        explained = [error for error in exits if error.cause and error.end.at >= 0]
        if crashed:
            sentence = f"{name} has crashed{_format_repeat_count(len(crashed))}: it {crashed[0]}"
            is_signal = any(end.code in FATAL_SIGNALS for end in crashed)
            if facts.exemption_applies_to_program(facts.scenario.may_crash, program) or (
                _is_retried_job(program) and not is_signal
            ):
                notes.append((name, sentence))
            else:
                before = describe_preceding_fault(facts.disturbances, crashed[0].at, name)
                failed = _failed_verdict_for_exit(
                    name, f"{sentence}. {before}. `may_crash: [{name}]` allows this", crashed[0]
                )
                verdict += parties.attribute_blame(
                    failed, is_certain=is_signal or has_repeated_crash(facts, crashed)
                )
        if explained:
            end, cause = explained[0]
            sentence = f"{name} has ended{_format_repeat_count(len(explained))} {cause}: it {end}"
            if facts.exemption_applies_to_program(facts.scenario.may_exit, program):
                notes.append((name, sentence))
            else:
                verdict += parties.attribute_blame(
                    _failed_verdict_for_exit(name, f"{sentence}. `may_exit: [{name}]` allows this", end)
                )
    return verdict, notes


def _error_exits_by_name(
    facts: RecoveryCheckContext,
) -> Iterator[tuple[str, MainProcessSummary, list[ErrorExit]]]:
    """Yield (name, latest program, error exits) for each container or swarm service.

    The exits of all containers with the same name, or of the same service, are merged in time order.
    """
    groups: dict[str, list[MainProcessSummary]] = {}
    for program in facts.programs:
        groups.setdefault(program.service or program.container, []).append(program)
    for name, programs in groups.items():
        exits = [error for program in programs for error in error_exits(facts, program)]
        yield name, programs[-1], sorted(exits, key=lambda error: error.end.at)


def _is_retried_job(program: MainProcessSummary) -> bool:
    """Return whether a program has succeeded in the end, as a job with `restart: on-failure` does."""
    return not program.is_running and program.exits[-1].code == 0 and not program.exits[-1].is_stopped


def _failed_verdict_for_exit(name: str, sentence: str, end: ProgramExit) -> Verdict:
    return Verdict((Finding("exit", sentence, end.at, subject=name),))


def _format_repeat_count(count: int) -> str:
    return f" {counted(count, 'time')}" if count > 1 else ""
