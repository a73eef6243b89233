"""Tells a job that was slower than the baseline from a daemon that has given up with exit code 0."""

from collections.abc import Sequence

from shoal.runs.checks.automatic.crashes import UP_S
from shoal.runs.checks.automatic.programs import Program
from shoal.trial.procedures.trial import Trial
from shoal.trial.records import UnclearExit

JOB_FACTOR = 1.5
"""Two runs of a job differ in their duration by at most this factor."""
WATCHED_OUTAGES = 2
"""The control lasts this many times `--outage` if the duration of the job is unknown or does not matter."""


def may_be_job(trial: Trial, program: Program) -> bool:
    """Return whether a program that stays down has ended as a job does, and has had no control yet."""
    end = program.exits[-1]
    return not (end.code or end.is_stopped or program.name in trial.shared.daemons)


async def sort_into_jobs_and_daemons(trial: Trial, programs: Sequence[Program]) -> None:
    """Start the project anew, and note which programs also end with exit code 0 without a fault.

    A start on the same data would prove nothing: a job may then have no work left, and a daemon may end at
    once because of its pid file. A control that is too short for a job accuses nobody.
    """
    copy, shared = trial.copy, trial.shared
    needed_s = {program.name: _time_to_finish_s(program) for program in programs}
    limit_s = max(_limit_s(trial, program) for program in programs)
    shared.say(
        f"Waiting up to {limit_s:.0f} s to see whether {' and '.join(needed_s)} also ends without a fault"
    )
    copy.condition = "spoiled"
    await copy.make_ready()
    stage, exit_codes = copy.stage, dict[str, int]()
    deadline = stage.now() + limit_s
    while stage.now() < deadline and not exit_codes.keys() >= needed_s.keys():
        await stage.sleep(1.0)
        exit_codes |= await stage.exit_codes(with_restarting=True)
    for name, duration_s in needed_s.items():
        is_cut_short = name not in exit_codes and (duration_s is None or duration_s > limit_s)
        if exit_codes.get(name) == 0:
            shared.late_jobs.add(name)
        elif is_cut_short and not is_used_by_tests(trial, name):
            shared.late_jobs.add(name)
            trial.note(UnclearExit(copy.service_of(name), limit_s))
        else:
            shared.daemons.add(name)


def _time_to_finish_s(program: Program) -> float | None:
    """Return how soon a program would end if it is a job; None if it has ended far sooner after a restart."""
    durations_s = [end.ran_s for end in program.exits]
    if max(durations_s) > JOB_FACTOR * durations_s[-1]:
        return None
    return JOB_FACTOR * sum(durations_s) + UP_S


def _limit_s(trial: Trial, program: Program) -> float:
    options, duration_s = trial.options, _time_to_finish_s(program)
    longest_s = options.budget_s - trial.shared.recorder.elapsed_s
    if duration_s is None or is_used_by_tests(trial, program.name):
        longest_s = min(longest_s, WATCHED_OUTAGES * options.outage_s)
    return max(0.0, min(longest_s, duration_s or longest_s))


def is_used_by_tests(trial: Trial, container: str) -> bool:
    """Return whether a program serves calls or takes jobs in each run of the tests, so it must not end."""
    service = trial.copy.service_of(container)
    is_server = any(link.callee == service for link, _ in trial.usual.regular)
    return is_server or bool(trial.baseline.marks.get(service))
