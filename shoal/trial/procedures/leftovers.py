"""Makes the controls that tell damaged data from what an interrupted run of the tests leaves behind."""

from shoal.cluster.calls.entries import link_of
from shoal.node.calls.kinds import matches_kind
from shoal.scenario.schema import model
from shoal.scenario.schema.call_fault_steps import LoseReplyStep, LoseRequestStep
from shoal.trial.evidence.breakage import failure_signature
from shoal.trial.evidence.inner_requests import is_inner_request
from shoal.trial.evidence.runs import FaultedRun, UserTestsResult
from shoal.trial.evidence.sites import CallSite
from shoal.trial.plan.experiment import Method
from shoal.trial.procedures.trial import Trial
from shoal.trial.records import DamageControl

INTERRUPTIONS_MAX = 3


def is_known_leftover(trial: Trial, failed: UserTestsResult) -> bool:
    """Return whether the tests fail just as they did after an interruption that harmed no service."""
    return failure_signature(failed, trial.usual) in (trial.shared.leftover_failures or ())


async def interrupt_tests_harmlessly(trial: Trial) -> None:
    """Lose one of the tests' own last writes, such as a clean-up, and note how their next run fails.

    No service sees a fault, so that failure is the tests' own. The result serves all later experiments.
    """
    if trial.shared.leftover_failures is not None:
        return
    trial.shared.say("Checking whether the tests fail on their own leftovers")
    testers, signatures = trial.stage.testers, set()
    writes = [
        site
        for site in trial.usual.sites
        if site.is_write and site.link.caller in testers and not (site.parent or site.link.callee in testers)
    ]
    for site in writes[1:][-INTERRUPTIONS_MAX:]:
        control = await _interrupt_tests(trial, LoseRequestStep(**trial.scope_of(site)))
        if control is not None and control.later.problem:
            signatures.add(failure_signature(control.later, trial.usual))
    trial.shared.leftover_failures = signatures


async def make_damage_controls(trial: Trial, faulted: FaultedRun) -> list[DamageControl]:
    """Make the tests fail at the same request, once without any of its writes, and once with all of them.

    If the tests get over both, the fault has left a state that no whole request leaves. For a write in the
    background, the only control loses the write in place of its reply, or the other way round.
    Return nothing if a control misses its call.
    """
    run, _, hit = faulted
    request = run.tree.root_of(hit)
    steps: list[model.AnyStep] = []
    if is_inner_request(request):
        return []  # no fault reaches it
    if trial.site.is_awaited and request in run.requests:
        link, kind = trial.usual.key_of(request)
        before = [other for other in run.requests if other.began < request.began and link_of(other) == link]
        skip = sum(matches_kind(kind or "*", other.kind) for other in before)
        scope = trial.scope_of(
            CallSite(link=link, protocol=request.connection.protocol, kind=kind, skip=skip)
        )
        steps = [LoseRequestStep(times=1, **scope), LoseReplyStep(times=1, **scope)]
    elif hit not in run.requests:
        has_arrived = trial.experiment.method in (Method.LOSE_REPLY, Method.HOLD_REPLY)
        opposite = LoseRequestStep if has_arrived else LoseReplyStep
        steps = [opposite(times=1, **trial.scope_of(trial.site))]
    controls = []
    for step in steps:
        if (control := await _interrupt_tests(trial, step)) is None:
            return []
        controls.append(control)
    return controls


async def _interrupt_tests(trial: Trial, step: model.AnyStep) -> DamageControl | None:
    """Run the tests under a fault, and twice after it. Return None if the fault has hit no call."""
    copy = trial.copy
    await copy.make_ready()
    await copy.wait_for_turn()
    fault = await trial.inject(step)
    interrupted = await copy.run_tests()
    await trial.heal(fault)
    await copy.run_tests()
    later = await copy.run_tests()
    if later.problem:
        copy.condition = "spoiled"
    return DamageControl(interrupted, later) if interrupted.hits_of(fault) else None
