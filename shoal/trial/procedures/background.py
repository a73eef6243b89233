"""Examines the work for which no request waits: fetching a job, a job in an outage, and periodic tasks."""

import math
from collections.abc import Sequence

from shoal.cluster.calls.entries import Call, Link, is_work, link_of
from shoal.node.chaos.impairments.calls import COUNT_MAX
from shoal.scenario.schema.call_fault_steps import LoseReplyStep
from shoal.trial.evidence.answers import has_met_error
from shoal.trial.evidence.background import PeriodicCallEnded, find_periods
from shoal.trial.judge.causes import REDELIVERY_OUTAGES
from shoal.trial.procedures.recovery import recover
from shoal.trial.procedures.trial import HANG_S, JOB_POLL_S, RUNS_MAX, NotMade, Trial, in_background
from shoal.trial.records import JobAbandoned

NEXT_POLL_S = 1.5
"""For how long Shoal lets a worker's current poll end by itself. Otherwise, a run of the tests ends it."""
TESTS_EVERY_S = 5.0
"""How often the tests run while a periodic call is missing."""


async def lose_job(trial: Trial) -> None:
    """Lose the replies to a worker's polls, so that the queue hands out a job that never reaches it.

    A fault chooses a call at its beginning, so it must be there before the poll that waits for the job.
    """
    stage, site, took_s = trial.stage, trial.site, trial.baseline.took_s
    step = LoseReplyStep(times=COUNT_MAX, **trial.scope_of(site))

    def polls() -> list[Call]:
        return [call for call in stage.calls.calls_between(-math.inf) if site.has_kind_of(call)]

    def are_all_chosen() -> bool:
        return all(call.fault for call in polls() if call.outcome == "pending")

    def has_lost_job() -> bool:
        requests = [call for call in stage.calls.calls_between(began) if call.caller in stage.testers]
        writes = [request for request in requests if request.may_write] or requests
        ends = (call.ended for call in polls() if call.fault == fault and call.ended is not None)
        return bool(writes) and any(end >= writes[0].began for end in ends)

    for _ in range(RUNS_MAX):
        await trial.copy.wait_for_turn()
        fault = await trial.inject(step)
        if not await stage.wait_until(are_all_chosen, NEXT_POLL_S, JOB_POLL_S):
            async with in_background(trial.run_tests()) as testing:
                await stage.wait_until(testing.done, took_s + HANG_S, JOB_POLL_S)
                if not testing.done():
                    await trial.heal(fault)
        began = stage.now()
        async with in_background(trial.run_tests()) as testing:
            await stage.wait_until(testing.done, took_s, JOB_POLL_S)
            await stage.wait_until(has_lost_job, HANG_S, JOB_POLL_S)
            await trial.heal(fault)
        if has_lost_job() or testing.result().problem:
            await recover(trial)
            return
    raise NotMade("the worker did not ask for a job in time")


async def find_abandoned_jobs(trial: Trial) -> list[JobAbandoned]:
    """After an outage, wait for the workers to make the calls that their jobs lack. No new job may come."""
    stage, usual, run = trial.stage, trial.usual, next(reversed(trial.runs_since_begin), None)
    if run is None or not run.problem or has_met_error(run, usual):
        return []
    needed = {
        site.link: site
        for site in trial.baseline.sites_only_for_jobs
        if site.link.callee in trial.experiment.services and not trial.is_reported("lost-job", site.link)
    }

    def lacking() -> list[Link]:
        calls = filter(is_work, stage.calls.calls_between(run.began))
        return sorted(needed.keys() - {link_of(call) for call in calls if usual.is_usual_answer(call)})

    limit_s = REDELIVERY_OUTAGES * trial.options.outage_s
    if not await stage.wait_until(lambda: not lacking(), min(HANG_S, limit_s)):
        trial.shared.say(f"Waiting up to {limit_s:.0f} s for {lacking()[0].caller} to go on with its job")
        await stage.wait_until(lambda: not lacking(), trial.healed + limit_s - stage.now(), 1.0)
    return [JobAbandoned(run, needed[link], limit_s) for link in lacking()]


async def learn_periods(trial: Trial) -> None:
    """Note the periodic calls of a copy. Another copy may be too young to show them."""
    printed = await trial.stage.run.testbed.read_container_output(with_lines=False)
    exits = {program.container: [end.at for end in program.exits] for program in printed.programs}
    periods = trial.shared.periods
    for key, period_s in find_periods(trial.stage.calls.calls_between(-math.inf), exits, trial.usual).items():
        periods[key] = min(period_s, periods.get(key, period_s))


async def watch_periodic_calls(trial: Trial) -> None:
    """Go on testing while a periodic call has not resumed. What it renews may expire only much later."""
    stage, options = trial.stage, trial.options
    await learn_periods(trial)
    expected = {
        key
        for key, period_s in trial.shared.periods.items()
        if key[0].callee in trial.experiment.services and period_s <= options.outage_s
        if key in _keys_of(trial, stage.calls.calls_between(trial.began - 2 * period_s, trial.began))
        if not trial.shared.jobs.issuperset(trial.copy.containers_of([key[0].caller]))
    }

    def silent() -> list[tuple[Link, str]]:
        return sorted(expected - _keys_of(trial, stage.calls.calls_between(trial.healed)))

    while not await stage.wait_until(lambda: not silent(), TESTS_EVERY_S):
        if (run := await trial.run_tests()).problem:
            await recover(trial, run)
            return
        if stage.now() >= trial.healed + REDELIVERY_OUTAGES * options.outage_s:
            for key in silent():
                trial.note(PeriodicCallEnded(*key, trial.shared.periods[key], stage.now() - trial.healed))
            trial.copy.condition = "spoiled"
            return


def _keys_of(trial: Trial, calls: Sequence[Call]) -> set[tuple[Link, str]]:
    return set(map(trial.usual.key_of, calls))
