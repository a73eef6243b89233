"""Examines an application that stays broken, by restarting one service at a time."""

import dataclasses

from shoal.cluster.calls.entries import Link, link_of
from shoal.trial.evidence.breakage import (
    SERIES_S,
    consecutive_passes_needed,
    failure_signature,
    find_symptoms,
    lifetime_of_blocking_key,
    may_have_left_data,
    rank_suspects,
)
from shoal.trial.evidence.new_lines import unusual_log_lines
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.judge.breakage import (
    describe_breakage,
    do_controls_show_damage,
    is_culprit_evident,
    may_be_damaged_data,
)
from shoal.trial.plan.choice import running_services
from shoal.trial.plan.experiment import Experiment, Method
from shoal.trial.procedures.exits import watch_programs
from shoal.trial.procedures.leftovers import (
    interrupt_tests_harmlessly,
    is_known_leftover,
    make_damage_controls,
)
from shoal.trial.procedures.trial import Trial
from shoal.trial.records import Breakage
from shoal.trial.stage.fault_free import pause_after

RESTART_S = 10.0
"""The time for a restarted service to work off its backlog, unless `--settle` is shorter."""
RECENT_RUNS = 3
SLOW_METHODS = (
    Method.LONG_OUTAGE,
    Method.ABSENT_AT_START,
    Method.DROP_IDLE,
    Method.HOLD_CONNECT,
    Method.KILL_DURING_JOB,
    Method.KILL_AFTER_WRITE,
    Method.STOP_DURING_JOB,
)


async def keep_passing(trial: Trial, after: list[UserTestsResult], counted: int = 0) -> bool:
    """Run the tests several times in a row, add the runs to ``after``, and return whether all passed.

    ``counted`` is the number of passes with which ``after`` begins the series.
    """
    needed = consecutive_passes_needed(after[counted:], trial.baseline.took_s)
    if trial.baseline.is_application_inside_tests and trial.baseline.took_s > SERIES_S:
        needed = 1  # each run starts it anew, so no broken replica or pooled connection can be left
    for _ in range(counted, needed):
        after.append(await trial.run_tests())
        if after[-1].problem:
            return False
    return True


async def diagnose(trial: Trial, after: list[UserTestsResult], ailing: dict[str, str]) -> None:
    """Record a lasting failure, with the restarts and controls that show its cause. Raises Inconclusive."""
    if trial.stage.has_view:
        trial.has_unexamined_harm, trial.copy.condition = True, "spoiled"
        return
    await trial.stage.run.wait_for_recovery()  # if Shoal's own network is at fault, that excuses the tests
    broken, passes = await _observe(trial, after, ailing), trial.stage.passes
    if broken.last.doubt:
        trial.copy.condition = "spoiled"
    elif broken.lifetime_s:  # a restart would get the credit if the key expired meanwhile
        trial.copy.condition = "spoiled"
        await _make_controls(trial, broken, passes)
    else:
        trial.shared.say(
            f"{trial.experiment.name}: {describe_breakage(broken)} Restarting one service at a time"
        )
        await _restart_until_repaired(trial, broken)
        if not (ailing or is_culprit_evident(broken, trial.case)):
            await _make_controls(trial, broken, passes)
    trial.note(broken)


def related_history(trial: Trial) -> list[Experiment]:
    """Return the quick experiments on the same services that a trial's copy has had since its fresh start."""
    return [
        experiment
        for experiment in trial.copy.history
        if experiment.method not in SLOW_METHODS and {*experiment.services} & {*trial.experiment.services}
    ]


async def _observe(trial: Trial, after: list[UserTestsResult], ailing: dict[str, str]) -> Breakage:
    copy, stage, last = trial.copy, trial.stage, after[-1]
    failed = [run for run in after if run.problem][-RECENT_RUNS:] or [last]
    connections = [flow for flow in stage.calls.connections() if flow.opened >= trial.healed]
    printed = await stage.run.testbed.read_container_output()
    interrupted = [run for run in trial.record.runs if run not in after[1:]]
    return Breakage(
        last=dataclasses.replace(last, doubt=last.doubt or stage.doubt_at(stage.now())),
        waited_s=last.began - trial.healed,
        symptoms=find_symptoms(
            failed, [flow for flow in connections if flow.opened >= failed[0].began], trial.usual
        ),
        ailing=ailing,
        ailing_services=list(map(copy.service_of, ailing)),
        moved=await trial.moved_services(),
        reconnected={link_of(flow) for flow in connections if flow.is_accepted},
        lines=unusual_log_lines(printed.lines, trial.baseline.log_forms, trial.began),
        earlier=tuple(experiment.name for experiment in related_history(trial)),
        may_be_leftovers=not ailing and may_have_left_data(interrupted),
        faulted=trial.faulted,
        lifetime_s=lifetime_of_blocking_key(trial.faulted, last) if trial.faulted and not ailing else 0.0,
    )


async def _restart_until_repaired(trial: Trial, broken: Breakage) -> None:
    """Note which services have been restarted in vain, and whose restart has helped, if any."""
    copy, stage = trial.copy, trial.stage
    suspects = rank_suspects(
        running_services(copy.project, trial.shared.jobs),
        broken.symptoms,
        [Link(link.caller, link.callee) for link in trial.baseline.links],
        {*trial.experiment.services, *broken.moved},
    )
    down = {copy.service_of(name) for name in await stage.exit_codes()}
    suspects.sort(key=lambda service: service not in down)
    for service in suspects:
        await trial.restart(containers := copy.containers_of([service]))
        deadline = stage.now() + max(min(RESTART_S, trial.options.settle_s), copy.start_time_s([service]))
        await copy.wait_until_listening([service])
        runs: list[UserTestsResult] = []
        while len(runs) < 2 or runs[-1].began < deadline:
            if await keep_passing(trial, runs) and not await _ails_on(trial, broken):
                broken.culprit, broken.culprit_containers, broken.repaired = service, containers, runs[-1]
                return
            await stage.sleep(pause_after(len(runs)))
        broken.innocent = [*broken.innocent, service]
    copy.condition = "spoiled"


async def _ails_on(trial: Trial, broken: Breakage) -> bool:
    """Return whether a container is still down. Health counts only if it was the only symptom."""
    if not broken.ailing:
        return False
    states = (await watch_programs(trial, 0.0)).values()
    return any(state != "unhealthy" or not broken.last.problem for state in states)


async def _make_controls(trial: Trial, broken: Breakage, passes: int) -> None:
    """Rule out that the tests themselves are the cause. They had passed ``passes`` times before."""
    if broken.may_be_leftovers:
        await interrupt_tests_harmlessly(trial)
        broken.is_known_leftover = is_known_leftover(trial, broken.last)
        if broken.is_known_leftover:
            return
    if may_be_damaged_data(broken, trial.case):
        if broken.faulted is None:
            return
        trial.shared.say("Making the tests fail in the same way without that write, as a control")
        broken.damage_controls = await make_damage_controls(trial, broken.faulted)
        if not do_controls_show_damage(broken):
            return
        trial.shared.damage_failures[failure_signature(broken.last, trial.usual)] = broken.faulted.hit.caller
    broken.wears_out = not await _pass_as_often_without_fault(trial, passes + 1)


async def _pass_as_often_without_fault(trial: Trial, count: int) -> bool:
    """Rule out tests that wear the application out by themselves, as under a rate limit or a quota."""
    copy, shared = trial.copy, trial.shared
    if count <= shared.clean_runs:
        return True
    shared.say(f"Running the tests {count} times without a fault, as a control")
    copy.condition = "spoiled"
    await copy.make_ready()
    for _ in range(count):
        if (await copy.run_tests()).problem:
            copy.condition = "spoiled"
            return False
    shared.clean_runs = count
    return True
