"""Waits for the application to recover from a fault, and leaves it working for the next experiment."""

import math
from collections.abc import Collection, Sequence
from contextlib import nullcontext
from functools import partial

from shoal.cluster.calls.entries import link_of
from shoal.node.containers.restart_policy import BACKOFF_MAX_S
from shoal.trial.evidence.breakage import (
    SERIES_S,
    has_worked_after,
    last_expiry,
    lifetime_of_blocking_key,
    looks_like_open_breaker,
)
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.plan.choice import running_services
from shoal.trial.plan.experiment import Method
from shoal.trial.plan.schedule import SIMPLE_CAUSES
from shoal.trial.procedures.diagnosis import RECENT_RUNS, diagnose, keep_passing
from shoal.trial.procedures.exits import (
    restart_stopped_programs,
    rule_out_repeated_jobs,
    services_that_exited,
    watch_programs,
)
from shoal.trial.procedures.known_causes import known_damage, restart_known_culprits
from shoal.trial.procedures.leftovers import is_known_leftover
from shoal.trial.procedures.trial import HANG_S, NeedsAllTests, Trial
from shoal.trial.records import KnownCause, Leftovers, Recovery, SilentCallers
from shoal.trial.stage.fault_free import pause_after

BREAKER_FACTOR = 2.2
"""A circuit breaker gets this many times `--settle` to close. Common libraries wait for a minute."""
NAME_CACHE_FACTOR = 1.4
"""The same for a new address. gRPC and Java keep a resolved name for 30 s."""
EXPIRY_OUTAGES_MAX = 2
"""Shoal waits for a key, such as a lock, that expires within this many times `--outage`."""
SIMPLER_FACTOR = 6
"""A copy waits at most this many times `--settle` for another copy to explain a breakage."""
VIEW_WAIT_SHARE = 0.5
"""After this part of `--settle`, tests that fail in a view can be left to the first copy."""
BUSY_EXTRA_S = 60.0
"""How much longer the tests are repeated while the machine's load may explain their failure."""


async def recover(trial: Trial, first: UserTestsResult | None = None) -> bool:
    """Repeat the tests until they pass, and return whether they did so without Shoal's help.

    If they do not pass in time, examine which service stays broken. ``first`` is a run since the end of the
    fault. If it has passed, it counts as one of the needed passes.
    """
    copy, stage = trial.copy, trial.stage
    if trial.selection:
        await _recover_at_once(trial)
        return True
    after = [first] if first else []
    counted = int(first is not None and not first.problem)
    helped: list[str] = []
    is_last_chance, held_up_before_s = False, copy.held_up_s
    while True:
        # The last run begins after the time is over, so that no restart gets the credit for a recovery.
        async with copy.alone() if is_last_chance else nullcontext():
            has_passed = await keep_passing(trial, after, counted)
        counted, ailing, deadline = 0, {}, await _deadline(trial, after)
        if has_passed or is_last_chance:
            ailing = await watch_programs(trial, 0.0 if copy.waits else max(0.0, deadline - stage.now()))
        if has_passed and not ailing:
            if blocked := _runs_until_long_lock_expired(trial, after):
                await diagnose(trial, blocked, ailing)
                return False
            break
        if copy.waits and (trial.is_waiting or len(after) > 1):  # a held reply can block the whole service
            await copy.finish_waits()
            trial.healed = stage.now()
        elif not has_passed and await _is_data_known_to_be_wrong(trial, after[-1]):
            return False
        elif not copy.waits and (restarted := await _restart_what_is_explained(trial, helped)):
            helped += restarted
            trial.healed = stage.now()
        elif is_last_chance:
            if has_passed:
                await rule_out_repeated_jobs(trial, ailing)
            await diagnose(trial, after, ailing)
            return False
        # A pool can heal by being used, so the time in which the tests could not run does not count.
        is_last_chance = after[-1].began >= await _deadline(trial, after) + copy.held_up_s - held_up_before_s
        is_last_chance |= _is_better_left_to_first_copy(trial, after[-1])
        if is_last_chance:
            await _wait_for_simpler_experiments(trial)
        await stage.sleep(pause_after(len(after)))
    if not helped:
        trial.note(_describe_recovery(trial, after, deadline))
    await _wait_for_silent_callers(trial)
    return not helped


def _runs_until_long_lock_expired(trial: Trial, after: list[UserTestsResult]) -> list[UserTestsResult]:
    """Return the runs up to the last failure, if slow tests have only outlasted too long a lock."""
    failed = [position for position, run in enumerate(after) if run.problem]
    if trial.faulted is None or not failed:
        return []
    lifetime_s = lifetime_of_blocking_key(trial.faulted, after[failed[-1]])
    if lifetime_s <= EXPIRY_OUTAGES_MAX * trial.options.outage_s:
        return []
    has_expired = after[failed[-1] + 1].ended >= trial.faulted.run.began + lifetime_s
    return after[: failed[-1] + 1] if has_expired else []


async def _recover_at_once(trial: Trial) -> None:
    """Raise NeedsAllTests unless the selected tests pass in their first run, and no program has ended."""
    # An application inside the tests has ended with them. Its data is left to the whole command.
    has_outlived_tests = trial.site.link.caller not in trial.baseline.testers
    if not has_outlived_tests and _may_have_failed_on_leftovers(trial):
        raise NeedsAllTests
    if (
        (has_outlived_tests and (await trial.run_tests()).problem)
        or await services_that_exited(trial)
        or await watch_programs(trial, 0.0)
    ):
        raise NeedsAllTests
    if has_outlived_tests:
        trial.note(Recovery(0.0, is_seen_late=False))


def _may_have_failed_on_leftovers(trial: Trial) -> bool:
    """Return whether a test has gone on reading after its broken write, on the data of a failed run."""
    if trial.faulted is None or trial.site.parent:  # the answer to its request has shown the error
        return False
    run, _, hit = trial.faulted
    telling = (other for other in trial.stage.runs if other.problem or other.only in ((), run.only))
    earlier = [other for other in telling if other.began < run.began]
    if not (hit.may_write and earlier and earlier[-1].problem):
        return False
    reads = (call for call in run.requests if call.began > hit.began and not (call.is_write or call.fault))
    return run.timeline.phase_at(hit.began) in {run.timeline.phase_at(read.began) for read in reads}


def _is_better_left_to_first_copy(trial: Trial, last: UserTestsResult) -> bool:
    """Return whether a further copy should stop waiting, since the first copy would have to wait again."""
    if not trial.stage.has_view or trial.experiment.method not in SIMPLE_CAUSES:
        return False
    waited_s = last.began - max(trial.healed, trial.listening)
    return (
        waited_s >= VIEW_WAIT_SHARE * trial.options.settle_s and not trial.shared.schedule.has_long_repeat()
    )


def _describe_recovery(trial: Trial, after: Sequence[UserTestsResult], deadline: float) -> Recovery:
    last_failure = max((run.ended for run in after if run.problem), default=-math.inf)
    first_pass = next(run.began for run in after if run.began >= last_failure)
    ends = [max(trial.healed, trial.listening), *(run.ended for run in after)]
    has_waited = any(run.began - end > HANG_S for end, run in zip(ends, after, strict=False))
    is_seen_late = first_pass > deadline and has_waited and len(trial.shared.schedule.copies) > 1
    return Recovery(max(0.0, last_failure - trial.healed), is_seen_late)


async def recover_from_call_fault(trial: Trial, faulted: FaultedRun) -> None:
    """Check the recovery from a fault of calls, unless the run with the fault has shown it."""
    last, last_hit = trial.record.runs[-1], faulted.run.hits_of(faulted.fault)[-1]
    is_cheap = trial.baseline.took_s < SERIES_S
    if last.began > trial.healed:
        await recover(trial, last)
    elif (
        is_cheap
        or (last_hit.may_write and (last.problem or trial.site.follows_write))  # it may have left data
        or not has_worked_after(last_hit, faulted.run, trial.usual)
        or await services_that_exited(trial)
        or await watch_programs(trial, 0.0)
    ):
        await recover(trial)


async def leave_wrong_data(trial: Trial) -> None:
    """End a fault whose harm to the data is known. The next use of the copy finds out if the harm lasts."""
    if trial.selection:
        raise NeedsAllTests
    trial.copy.condition = "unknown"
    if await services_that_exited(trial):
        await restart_stopped_programs(trial)
        if await watch_programs(trial, trial.options.settle_s):
            trial.copy.condition = "spoiled"


async def _is_data_known_to_be_wrong(trial: Trial, failed: UserTestsResult) -> bool:
    if is_known_leftover(trial, failed):
        trial.note(Leftovers(failed))
    elif finding := known_damage(trial, failed):
        trial.note(KnownCause([finding]))
    else:
        return False
    await leave_wrong_data(trial)
    return True


async def _restart_what_is_explained(trial: Trial, helped: Collection[str]) -> list[str]:
    """Restart each container once that has stopped, or that a finding explains. Return their names."""
    stopped = await restart_stopped_programs(trial, helped)
    return stopped + await restart_known_culprits(trial, [*helped, *stopped])


async def _wait_for_simpler_experiments(trial: Trial) -> None:
    """Let other copies report a breakage first, if a single copy would have found it earlier."""
    services = {*trial.experiment.services, *trial.restarted}
    may_explain = partial(trial.shared.schedule.may_explain, trial.experiment, services, trial.copy.number)
    await trial.stage.wait_until(
        lambda: not may_explain(), SIMPLER_FACTOR * trial.options.settle_s + BUSY_EXTRA_S
    )


async def _deadline(trial: Trial, after: Sequence[UserTestsResult]) -> float:
    """Return by when the application must have recovered."""
    copy, experiment, options = trial.copy, trial.experiment, trial.options
    fault_s = trial.healed - trial.began
    exited = await services_that_exited(trial)
    start_s = copy.start_time_s(
        {*exited, *trial.restarted, *(experiment.services if trial.old_addresses else ())}
    )
    limits_s = [options.settle_s, start_s]
    if experiment.method in (Method.LONG_OUTAGE, Method.ABSENT_AT_START):
        limits_s.append(fault_s)  # an exponential back-off can be as long as the outage so far
    if exited:
        limits_s.append(min(fault_s, BACKOFF_MAX_S) + start_s)
    if experiment.method is Method.NEW_ADDRESS:
        limits_s.append(NAME_CACHE_FACTOR * options.settle_s)
    for run in after[-RECENT_RUNS:]:
        opened = [flow for flow in trial.stage.calls.connections() if flow.opened >= run.began]
        if run.problem and looks_like_open_breaker(run, opened, trial.usual, experiment.services):
            limits_s.append(BREAKER_FACTOR * options.settle_s)
    deadline = max(trial.healed, trial.listening) + max(limits_s)
    interrupted = (
        call for run in trial.runs_since_begin if run.began <= after[0].began for call in run.calls
    )
    deadline = max(deadline, last_expiry(interrupted, EXPIRY_OUTAGES_MAX * options.outage_s))
    return deadline + (BUSY_EXTRA_S if after[-1].doubt else 0.0)


async def _wait_for_silent_callers(trial: Trial) -> None:
    """Note the callers that shun a service although the tests pass, as a balancer does after a failover."""
    copy, stage = trial.copy, trial.stage
    callers = running_services(copy.project, trial.shared.jobs)
    expected = {
        link
        for link, _ in trial.usual.regular
        if link.callee in trial.experiment.services and link.caller in callers
    }
    runs = 0
    while not copy.waits:
        used = (flow for flow in stage.calls.connections() if flow.used and flow.used >= trial.healed)
        silent = sorted({link.caller for link in expected - set(map(link_of, used))})
        if not silent:
            return
        if stage.now() >= trial.healed + trial.options.settle_s:
            trial.note(SilentCallers(tuple(silent)))
            await leave_wrong_data(trial)
            copy.condition = "spoiled"
            return
        runs += 1
        await stage.sleep(pause_after(runs))
        await trial.run_tests()
