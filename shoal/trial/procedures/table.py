"""Lists the procedure of each kind of experiment, and carries one out."""

from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

from shoal.trial.plan.experiment import Method
from shoal.trial.procedures import (
    background,
    cut_replies,
    failed_calls,
    jobs,
    late_replies,
    lost_replies,
    outages,
    pools,
    redelivery,
    shutdown,
    timeouts,
)
from shoal.trial.procedures.known_causes import breakages_to_avoid, skip_if_result_is_known
from shoal.trial.procedures.recovery import recover
from shoal.trial.procedures.trial import CopyReplaced, NotMade, Trial
from shoal.trial.records import BrokenOff, ExperimentRecord, NotMet
from shoal.trial.stage.stage import Inconclusive

PROCEDURES: dict[Method, Callable[[Trial], Awaitable[None]]] = {
    Method.LOSE_REPLY: lost_replies.lose_reply,
    Method.KILL: outages.interrupt_service,
    Method.NEW_ADDRESS: outages.move_services,
    Method.ANSWER_503: failed_calls.fail_calls,
    Method.LOSE_REQUEST: failed_calls.fail_calls,
    Method.LOSE_ONCE: failed_calls.fail_calls,
    Method.LOSE_SILENTLY: failed_calls.fail_calls,
    Method.LOSE_JOB: background.lose_job,
    Method.FIRST_RECONNECTION: pools.break_first_connection,
    Method.QUIET_RESTART: pools.restart_quietly,
    Method.REPEATED_RESTART: outages.restart_repeatedly,
    Method.KILL_DURING_JOB: jobs.interrupt_job,
    Method.STOP_DURING_JOB: jobs.interrupt_job,
    Method.KILL_AFTER_WRITE: redelivery.kill_after_write,
    Method.HOLD_CONNECT: timeouts.hold_connection,
    Method.HOLD_REPLY: timeouts.hold_reply,
    Method.CUT_REPLY: cut_replies.cut_reply,
    Method.LATE_REPLY: late_replies.reply_late,
    Method.SHUTDOWN: shutdown.stop_during_request,
    Method.LONG_OUTAGE: outages.keep_down,
    Method.ABSENT_AT_START: outages.start_without_callees,
    Method.LOSE_HOST: outages.lose_host,
    Method.KILL_REPLICA: outages.interrupt_service,
    Method.RESET: outages.impair_link,
    Method.FREEZE: outages.interrupt_service,
    Method.SLOW: outages.impair_link,
    Method.DROP: outages.impair_link,
    Method.LOSE_REPLIES: outages.impair_link,
    Method.DROP_IDLE: pools.drop_idle_connections,
}
"""A procedure leaves the project working, or marks it as spoiled. It can raise NotMade and Inconclusive."""


async def carry_out(trial: Trial) -> ExperimentRecord:
    """Make a trial's experiment, and return its record. Raises ExperimentsStopped."""
    async with recording_failure(trial):
        while not await _follow_procedure(trial):
            trial.start_over()
    return trial.record


async def _follow_procedure(trial: Trial) -> bool:
    """Make one attempt at an experiment, and return False if it must begin again."""
    try:
        try:
            skip_if_result_is_known(trial)
            trial.avoided = breakages_to_avoid(trial)
            await trial.begin()
            await PROCEDURES[trial.experiment.method](trial)
        except NotMade as reason:
            trial.note(NotMet(str(reason)))
            if str(reason):
                await recover(trial)
    except CopyReplaced:
        return False
    return len(breakages_to_avoid(trial)) == len(trial.avoided) or not trial.record.runs


@asynccontextmanager
async def recording_failure(trial: Trial) -> AsyncIterator[None]:
    """Add the time of the `with` body to a trial's record, and a step that Shoal could not do."""
    began = trial.shared.recorder.now()
    try:
        yield
    except Inconclusive as error:
        trial.note(BrokenOff(str(error)))
        trial.copy.condition = "spoiled"
    trial.update_periods()
    trial.record.took_s += trial.shared.recorder.now() - began
