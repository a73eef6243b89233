"""Records how the programs of a project have ended and come back, with the probes of `shoal play`."""

import dataclasses
from collections.abc import Callable, Collection, Sequence

from shoal.runs.checks.automatic.comeback import ComebackCheck
from shoal.runs.checks.automatic.facts import Facts
from shoal.runs.checks.automatic.probes import RecoveryProber
from shoal.runs.checks.automatic.programs import Program
from shoal.trial.judge.exits_and_comebacks import ailing_containers, facts_with_baseline, own_exits
from shoal.trial.procedures.late_jobs import is_used_by_tests, may_be_job, sort_into_jobs_and_daemons
from shoal.trial.procedures.trial import CopyReplaced, Trial
from shoal.trial.records import ProgramsSeen

REPLACED_FOR_CONTROL = "Shoal has started the project anew, to tell a job from a daemon"


async def services_that_exited(trial: Trial) -> set[str]:
    """Return the services of which a program has ended by itself since the trial began."""
    printed = await trial.stage.run.testbed.read_container_output(with_lines=False)
    return {
        trial.copy.service_of(program.container)
        for program in printed.programs
        if program.container not in trial.shared.jobs
        if any(end.at >= trial.began and not end.is_stopped for end in program.exits)
    } - {""}


async def watch_programs(trial: Trial, settle_s: float) -> dict[str, str]:
    """Give the programs ``settle_s`` to come back, record them, and return the state of those that do not."""
    began = trial.stage.now()
    checks = await _new_prober(trial, settle_s).watch_programs(await _choose_programs(trial))
    seen = _describe_programs(trial, [check for check in checks if not check.state.is_final])
    trial.note(seen)
    ailing = ailing_containers(checks)
    if not ailing:
        trial.copy.exits_seen_until = checks[0].facts.now if checks else began
    return ailing


async def restart_stopped_programs(trial: Trial, spared: Collection[str] = ()) -> list[str]:
    """Record the programs that nothing will start again, start them, and return their names.

    Raises CopyReplaced.
    """
    copy = trial.copy
    down = set(await trial.stage.exit_codes()) - trial.shared.jobs - set(spared)
    if not down:
        return []
    checks = await _new_prober(trial, 0.0).inspect_programs(lambda program: program.name in down)
    checks = [check for check in checks if check.state.is_final]
    names, seen = [check.program.name for check in checks], _describe_programs(trial, checks)
    if unclear := [check.program for check in checks if may_be_job(trial, check.program)]:
        await sort_into_jobs_and_daemons(trial, unclear)
        trial.note(dataclasses.replace(seen, jobs=trial.shared.jobs))
        raise CopyReplaced(REPLACED_FOR_CONTROL)
    await copy.wait_until_listening(set(trial.experiment.services) - set(map(copy.service_of, down)))
    await trial.restart(names)
    trial.note(seen)
    return names


async def rule_out_repeated_jobs(trial: Trial, ailing: Collection[str]) -> None:
    """Make the control for programs that keep exiting with code 0 at once, and then raise CopyReplaced.

    A job whose restart policy repeats it does that too, when it has no work left.
    """
    checks = await _new_prober(trial, 0.0).inspect_programs(lambda program: program.name in ailing)
    looping = [check.program for check in checks if check.ends_at_once and not check.state.is_final]
    unclear = [one for one in looping if may_be_job(trial, one) and not is_used_by_tests(trial, one.name)]
    if unclear:
        await sort_into_jobs_and_daemons(trial, unclear)
        raise CopyReplaced(REPLACED_FOR_CONTROL)


def _new_prober(trial: Trial, settle_s: float) -> RecoveryProber:
    run = trial.stage.run

    async def read_facts() -> Facts:
        facts = await run.automatic.read_facts()
        passed_at, since = trial.stage.passed_at, trial.copy.exits_seen_until
        return facts_with_baseline(facts, trial.baseline, trial.shared.jobs, passed_at, since)

    return RecoveryProber(run.testbed, run.docker, read_facts, trial.shared.say, settle_s)


async def _choose_programs(trial: Trial) -> Callable[[Program], bool]:
    """Choose the programs near the fault, and those in trouble. A health check of all would be slow."""
    experiment = trial.experiment
    near = {experiment.caller, *experiment.services}
    if not experiment.caller:
        near.update(link.caller for link in trial.baseline.links if link.callee in experiment.services)
    unhealthy = {
        name
        for name, shown in (await trial.stage.inspect_containers()).items()
        if shown.state.health and shown.state.health.failing_streak
    }

    def is_chosen(program: Program) -> bool:
        is_in_trouble = bool(program.exits) or program.name in unhealthy
        return program.is_steady and (is_in_trouble or trial.copy.service_of(program.name) in near)

    return is_chosen


def _describe_programs(trial: Trial, checks: Sequence[ComebackCheck]) -> ProgramsSeen:
    doubts = {}
    for check in checks:
        exits = own_exits(check.facts, check.program)
        doubts[check.program.name] = trial.stage.doubt_at(exits[0].at if exits else check.facts.now)
    services = {name: trial.copy.service_of(name) for name in doubts}
    return ProgramsSeen(checks=checks, services=services, fault_began=trial.began, doubts=doubts)
