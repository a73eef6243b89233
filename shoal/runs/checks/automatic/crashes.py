"""Checks that a program does not crash.

Many servers exit while a dependency is away, and rely on their restart policy. So an error exit is tolerated
if a disturbance explains it (excuses.py). comeback.py then checks that the program returns.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from shoal.judge.printed import compile_pattern
from shoal.judge.values import counted
from shoal.judge.verdict import BugName, Finding, Verdict
from shoal.runs.checks.automatic.excuses import explanation_of_exit, is_repeated_crash, stopping_command
from shoal.runs.checks.automatic.facts import CLOCK_ERROR_S, Facts
from shoal.runs.checks.automatic.programs import Program
from shoal.runs.checks.automatic.wording import with_context
from shoal.scenario.results.failure_ids import digest_of_report, error_codes, names_at
from shoal.scenario.results.outcomes import NO_CRASH, CheckOutcome, Claim
from shoal.testbed.exits import FATAL_SIGNALS, STOPPED, ProgramExit
from shoal.testbed.transcript import EXITS_MAX

AT_ONCE_S, AT_ONCE_LIVE_S = 1.0, 2.0
"""A program that exits within this time has not come up."""
UP_S = 5.0
"""A program that has run for this long counts as up, unless requests or health checks can tell."""
STARTING_S = 30.0
"""For so long after its first start, a program that nothing probes may still wait for its dependencies."""
KINDS_MAX = 5
_WORST_FIRST = ("violated", "unchecked", "waived")


def check_no_crash(facts: Facts, program: Program) -> CheckOutcome:
    """Return the outcome of a program's worst exit."""
    claim = Claim(NO_CRASH, program.name)
    errors = [end for end in program.exits if is_error_exit(facts, program, end)]
    at_start = set(exits_while_starting(facts, program))
    outcomes = [_judge_exit(facts, program, [end], is_starting=end in at_start) for end in errors]
    limits = [describe_abort(program.name, program.aborted)] if program.aborted else []
    if len(program.exits) >= EXITS_MAX:
        limits.append(
            f"{program.name} has exited {EXITS_MAX:,} times, which is the limit: make the run shorter"
        )
    if limits and not any(outcome.state == "violated" for outcome in outcomes):
        return claim.unchecked(limits[0])
    for state in _WORST_FIRST:
        worst = [end for end, outcome in zip(errors, outcomes, strict=True) if outcome.state == state]
        if worst and state == "violated":
            doubts = (*limits, *(reason for outcome in outcomes for reason in outcome.verdict.undecided))
            findings = _finding_for_each_kind(facts, program, worst, at_start)
            return claim.judged(Verdict(tuple(replace(finding, doubts=doubts[:1]) for finding in findings)))
        if worst:
            return _judge_exit(facts, program, worst, is_starting=worst[0] in at_start)
    return claim.held()


def _finding_for_each_kind(
    facts: Facts, program: Program, crashes: Sequence[ProgramExit], at_start: set[ProgramExit]
) -> Iterator[Finding]:
    """Yield a finding for each kind of crash, so that accepting one kind hides no other."""
    kinds: dict[str, dict[tuple[BugName, ...], list[ProgramExit]]] = {}
    for end in crashes:
        kinds.setdefault(digest_of_exit(end), {}).setdefault(names_of_exit(end), []).append(end)
    shown = list(kinds.values())[: KINDS_MAX + len(facts.scenario.accept)]
    for alike in (alike for by_code in shown for alike in by_code.values()):
        yield from _judge_exit(facts, program, alike, is_starting=alike[0] in at_start).verdict.findings


def _judge_exit(
    facts: Facts, program: Program, alike: Sequence[ProgramExit], *, is_starting: bool
) -> CheckOutcome:
    """Return the outcome of the first exit in ``alike``. The other exits are only counted."""
    scenario, name, end = facts.scenario, program.name, alike[0]
    claim = Claim(NO_CRASH, name)
    times = f" {counted(len(alike), 'time')}" if alike[1:] else ""
    ended, crashed = f"{name} has ended{times}", f"{name} has crashed{times}: it {end}"
    if declared := declaration_of_exit(facts, program, end):
        return claim.waived(declared, f"{ended}: it {end}")
    is_fatal = is_fatal_exit(program, end)
    may_crash = program.is_listed_in(scenario.may_crash)
    explanation = explanation_of_exit(facts, program, end)
    key = "may_crash"
    if (is_starting or explanation) and not is_fatal:
        when = f"after {explanation}" if explanation else "while the system was starting"
        if alike[1:]:
            ended += ", first"
        if end.at >= 0 and not program.is_listed_in(scenario.may_exit):
            return claim.violated(_finding(facts, program, [end], f"{ended} {when}: it {end}", "may_exit"))
        if not _is_forbidden_panic(facts, program, end):
            if end.is_panic and end.at >= 0 and _had_come_up(program, end) and not (explanation or may_crash):
                return claim.unchecked(
                    f"{name} {end}. Shoal cannot tell a crash from a dependency that was not ready: "
                    f"give {name} a health check or traffic, or write `may_crash: [{program.name_in_keys}]`"
                )
            waiver = "`may_exit` (the default)" if scenario.may_exit is True else "`may_exit`"
            return claim.waived(waiver, f"{ended} {when}: it {end}")
        key = "may_panic"
    if may_crash:
        return claim.waived("`may_crash`", crashed)
    if _is_retried_job(program) and not is_fatal:
        return claim.waived("its restart policy", f"{crashed}, and has succeeded later")
    if may_be_result_of_job(facts, program, end):
        return claim.unchecked(describe_unclear_end(program, end))
    return claim.violated(_finding(facts, program, alike, crashed, key))


def digest_of_exit(end: ProgramExit) -> str:
    """Return the part of a failure's id that tells one kind of exit from another."""
    return digest_of_report(end.code, end.error_report or end.message)


def names_of_exit(end: ProgramExit) -> tuple[BugName, ...]:
    """Return the names that tell apart the exits whose errors differ only in a code, such as a status."""
    return names_at(error_codes(end.error_report or end.message))


def is_fatal_exit(program: Program, end: ProgramExit) -> bool:
    """Return whether an error exit is of a kind that no fault excuses."""
    return end.code in FATAL_SIGNALS or (end.is_out_of_memory and program.is_steady)


def is_error_exit(facts: Facts, program: Program, end: ProgramExit) -> bool:
    """Return whether an exit is neither a success, nor the work of the engine or the simulator."""
    if end.code in FATAL_SIGNALS:
        return True
    if program.aborted or was_taken_down(facts, program, end):
        return False
    return end.code != 0 or end.is_unhealthy


def was_taken_down(facts: Facts, program: Program, end: ProgramExit) -> bool:
    """Return whether the engine has stopped or killed a program, or its host has gone down."""
    if end.is_stopped:
        return True
    # A host that goes down cannot say that it has sent the signal.
    return end.code in STOPPED[1:] and any(
        end.started < fault.began for fault in facts.faults_taking_down(program, end)
    )


def declaration_of_exit(facts: Facts, program: Program, end: ProgramExit) -> str:
    """Name the step or rule with which the scenario has ordered or expected an exit; "" if there is none."""
    if command := stopping_command(facts, program, end):
        return str(command)
    expected = facts.expectation_of(program, end)
    if expected is not None and expected.covers_error:
        return expected.stated_by
    if end.is_panic or (_is_standalone_job(facts, program) and end.code not in FATAL_SIGNALS):
        line = end.message if end.is_panic else end.last_line
        for rule in facts.scenario.judge:
            applies = not rule.containers or any(map(program.is_named, rule.containers))
            if applies and rule.at_least and line and compile_pattern(rule.printed).search(line):
                return f'the rule that demands "{rule.printed}"'
    return ""


def exits_while_starting(facts: Facts, program: Program) -> list[ProgramExit]:
    """Return a program's first exits, from the time before it had come up."""
    exits = []
    for end in program.exits:
        has_called = any(call.at <= end.at + CLOCK_ERROR_S for call in facts.calls_of[program.name])
        may_have_waited = has_called and (program.is_probed or end.at - program.exits[0].started < STARTING_S)
        is_at_once = end.ran_s < (AT_ONCE_S if facts.is_simulated else AT_ONCE_LIVE_S)
        is_early = end.at < 0 or is_at_once or may_have_waited
        if end.is_stopped or not is_early or (end.at >= 0 and program.has_worked(end.started, end)):
            break
        exits.append(end)
    return exits


def has_never_started(facts: Facts, program: Program) -> bool:
    """Return whether a program has failed at each start, beginning before any fault could explain that."""
    if not (program.failed_start and exits_while_starting(facts, program)):
        return False
    return explanation_of_exit(facts, program, program.exits[0]) is None


def may_be_result_of_job(facts: Facts, program: Program, end: ProgramExit) -> bool:
    """Return whether an exit code can be the result of a command, as those of `grep` and `ping` are."""
    has_failed = end.code in FATAL_SIGNALS or end.is_panic or end.is_out_of_memory or end.wrote_stderr_last
    return _is_standalone_job(facts, program) and end == program.exits[0] and not has_failed


def describe_unclear_end(program: Program, end: ProgramExit) -> str:
    """Say why an exit for which ``may_be_result_of_job`` holds leaves the run undecided."""
    return (
        f"{program.name} {end}, which can be a crash or the result of a job: "
        f"if you expect it, write `may_crash: [{program.name}]`"
    )


def describe_abort(name: str, reason: str) -> str:
    """Say why a program that the simulator has aborted leaves the run undecided."""
    return f"the simulation could not run the program of {name} to its end: {reason}"


def _is_standalone_job(facts: Facts, program: Program) -> bool:
    is_managed = program.swarm_service or program.is_in_project or program.restart != "no"
    return not (is_managed or program.is_server or facts.callers_of(frozenset({program.name})))


def _is_retried_job(program: Program) -> bool:
    last = program.exits[-1]
    is_retried = bool(program.swarm_service) or program.restart.startswith("on-failure")
    return is_retried and not program.is_running and last.code == 0 and not last.is_stopped


def _had_come_up(program: Program, end: ProgramExit) -> bool:
    if program.has_worked(end.started, end):
        return True
    return not program.is_probed and end.ran_s >= UP_S


def _is_forbidden_panic(facts: Facts, program: Program, end: ProgramExit) -> bool:
    allowance = facts.scenario.may_panic
    is_allowed = allowance is None or program.is_listed_in(allowance)
    return end.is_panic and end.at >= 0 and _had_come_up(program, end) and not is_allowed


def _finding(facts: Facts, program: Program, exits: Sequence[ProgramExit], text: str, key: str) -> Finding:
    is_certain = any(end.code in FATAL_SIGNALS for end in exits) or is_repeated_crash(facts, exits)
    name = program.name_in_keys
    finding = Finding(
        "exit",
        text,
        exits[0].at,
        subject=name,
        cause=exits[0].cause,
        is_certain=is_certain,
        exit_digest=digest_of_exit(exits[0]),
        names=names_of_exit(exits[0]),
    )
    return with_context(facts, finding, [program.name], key=f"`{key}: [{name}]`")
