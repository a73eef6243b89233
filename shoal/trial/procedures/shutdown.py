"""Stops a service gracefully while it serves a request, as a deployment does."""

from shoal.cluster.calls.entries import Call
from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import HoldReplyStep
from shoal.scenario.schema.values import Seconds
from shoal.trial.evidence.tree import CallTree
from shoal.trial.procedures.recovery import recover
from shoal.trial.procedures.trial import HANG_S, NotMade, Trial, in_background
from shoal.trial.records import OpenRequest, StoppedDuringRequest

HOLD_S = 0.7
"""How long the request stays open after the signal."""
POLL_S = 0.02


async def stop_during_request(trial: Trial) -> None:
    """Keep a request open by holding one of its calls, and stop the service. The control does not stop it."""
    service = trial.experiment.service
    stopped = await _keep_request_open(trial, stops=True)
    await trial.copy.wait_until_listening([service])
    await recover(trial)
    if stopped.request.outcome != "broken":
        return
    if earlier := trial.shared.passed_stop_controls.pop(trial.experiment, None):
        trial.record.fault_names |= earlier.fault_names
        trial.note(StoppedDuringRequest(stopped, earlier.all_of(StoppedDuringRequest)[-1].control))
        return
    await trial.begin()
    control = await _keep_request_open(trial, stops=False)
    trial.note(StoppedDuringRequest(stopped, control))
    if control.run.problem:
        await recover(trial)
    elif trial.stage.has_view and control.request.answered and trial.options.fail_on != "warnings":
        trial.shared.passed_stop_controls[trial.experiment] = trial.record


async def _keep_request_open(trial: Trial, *, stops: bool) -> OpenRequest:
    await trial.copy.wait_for_turn()
    stage, began = trial.stage, trial.stage.now()
    fault = await trial.inject(HoldReplyStep(times=1, **trial.scope_of(trial.site)))

    def open_request() -> Call | None:
        tree = CallTree(stage.calls.calls_between(began))
        parents = (tree.parent_of(call) for call in tree.calls if call.fault == fault)
        return next((parent for parent in parents if parent and parent.outcome == "pending"), None)

    async def release() -> None:
        await stage.sleep(HOLD_S)
        await trial.heal(fault)

    async with in_background(trial.run_tests()) as testing:
        await stage.wait_until(
            lambda: testing.done() or open_request(), trial.baseline.took_s + HANG_S, POLL_S
        )
        request = open_request()
        async with in_background(release()):
            if request is not None and stops:
                await trial.inject(
                    model.RestartStep(at=Seconds(), container=request.connection.callee_container)
                )
    if request is None:
        raise NotMade("no request stayed open for long enough")
    return OpenRequest(request, testing.result())
