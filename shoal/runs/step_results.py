"""Builds the results of steps, and reports them to the log of a run."""

from collections.abc import Iterable

from shoal.runs.background import is_background_step
from shoal.runs.checks.convergence import RecoveryTimes
from shoal.runs.checks.parties import SWARM
from shoal.runs.faults.record import Fault
from shoal.runs.log import RunLog
from shoal.scenario.results.outcomes import SWARM_RECOVERS
from shoal.scenario.results.result import StepResult
from shoal.scenario.schema import model
from shoal.scenario.schema.chaos_kinds import DRAWN_ID_PREFIX
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.step_keys import is_optional
from shoal.testbed.failure_facts import FailureFacts

NOT_DONE = "not done: "


def _is_routine_wait(step: model.AnyStep) -> bool:
    """Return whether a step is the recipe's wait before a fault, which is logged only if it times out."""
    return (
        isinstance(step, model.WaitStep) and step.until == model.WRITE and step.id.startswith(DRAWN_ID_PREFIX)
    )


def report_step_start(log: RunLog, step: model.AnyStep, active_faults: Iterable[Fault]) -> None:
    """Log a step as a progress line. A drawn `heal` names its faults, whose ids the user has never seen."""
    if isinstance(step, model.HealStep) and step.id.startswith(DRAWN_ID_PREFIX):
        for fault in active_faults:
            if step.ends_fault_of(fault.step):
                log.log_progress(f'heal "{describe_step(fault.step)}" early')
    elif not (isinstance(step, model.ExpectStep) or _is_routine_wait(step)):
        log.log_progress(describe_step(step))


def report_step_result(
    log: RunLog, step: model.AnyStep, done: StepResult, facts: FailureFacts, *, names_step: bool
) -> None:
    """Fail the run if a step has failed. Otherwise log its success or its warnings as a progress line."""
    if done.problem:
        text = f"{done.what}: {done.problem}" if names_step else done.problem
        log.fail_run("step", done.what, text, facts, None if is_background_step(step) else done.number)
    elif isinstance(step, model.ExpectStep | model.WaitStep) and not done.is_skipped:
        if not _is_routine_wait(step):
            log.log_progress(done.success_line)
    elif done.said and not isinstance(step, model.ExecStep):
        log.log_progress(done.said)  # what the fault does not reach, or why a drawn step was not done


def report_failed_undo(log: RunLog, fault: Fault, text: str, facts: FailureFacts) -> None:
    """Fail the run because a fault could not be undone. For an optional step, only log it."""
    if is_optional(fault.step):
        log.log_progress(f"{NOT_DONE}{text}")
    else:
        what = describe_step(fault.step)
        log.fail_run("step", what, f"{what}: {text}", facts.during("undo"), fault.number)


def report_swarm_recovery(log: RunLog, times: RecoveryTimes, within_s: float) -> None:
    """Log whether the swarm has recovered, or which of tables, names and containers was late first."""
    if times.everything is not None:
        log.add_outcome(SWARM_RECOVERS.held())
        return
    late = f"Shoal's swarm has not recovered {within_s:g} s after the last fault"
    log.fail_run("recovery", SWARM, f"{late}: {times.reason}", FailureFacts(times.first_late_part))


def build_step_result(
    number: int, step: model.AnyStep, began: float, ended: float, *, skipped: str
) -> StepResult:
    """Return a step's result without a problem. ``skipped`` says why the step was not done, or is ""."""
    return StepResult(
        number=number,
        kind=str(type(step).__struct_config__.tag),
        what=describe_step(step),
        began=began,
        ended=ended,
        said=skipped and f"{NOT_DONE}{skipped}",
        subject=step.target_name if isinstance(step, model.LifecycleStep) else "",
        is_skipped=bool(skipped),
    )
