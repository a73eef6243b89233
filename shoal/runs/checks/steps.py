"""Gives an outcome to each step that has not failed. The run has logged the others when they failed."""

from collections.abc import Iterator

from shoal.runs.checks.observations import RunObservations
from shoal.scenario.results.outcomes import STEP_SUCCEEDS, CheckOutcome, Claim
from shoal.scenario.schema import model


def check_steps(run: RunObservations) -> Iterator[CheckOutcome]:
    """Yield the outcomes of the steps, except those of optional steps and faults, which promise no result."""
    for step, done in zip(run.scenario.timeline, run.steps, strict=True):
        is_optional = isinstance(step, model.WaitStep | model.LifecycleStep) and step.optional
        if done.problem or done.is_skipped or is_optional or model.is_fault(step):
            continue
        claim = Claim(STEP_SUCCEEDS, done.what)
        if isinstance(step, model.ExecStep) and step.may_fail:
            yield claim.waived("`may_fail`", f'the result of "{done.what}"')
        else:
            yield claim.held()
    yield from run.expectations.unchecked.values()
