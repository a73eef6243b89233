"""Checks the assertions of a project's programs, and Shoal itself, before the project is removed."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import asynccontextmanager

from shoal.cluster.record import ClusterError
from shoal.runs.checks.assertions import ASSERTIONS_HOLD
from shoal.scenario.results.outcomes import SHOAL_IS_SOUND
from shoal.testbed.interface import Unsupported
from shoal.trial.judge.kinds import new_finding
from shoal.trial.judge.recorder import ResultRecorder
from shoal.trial.result import ExperimentResultRow
from shoal.trial.stage.copies import StartProject
from shoal.trial.stage.stage import ExperimentsStopped, Stage

Repeat = Callable[[Sequence[str]], None]
"""Has the first copy repeat the experiments with these names."""


@asynccontextmanager
async def checked_stage(
    start: StartProject, recorder: ResultRecorder, repeat: Repeat | None = None
) -> AsyncIterator[Stage]:
    """Start the project, and check it after the `with` body. Without that check, the run cannot pass.

    If the tests have a view, a failed assertion is no finding yet, and leads to ``repeat``.
    """
    async with start() as stage:
        try:
            try:
                yield stage
            except ExperimentsStopped:
                if stage.experiments:
                    await _check(stage, recorder, repeat)
                raise
            await _check(stage, recorder, repeat)
        except (ClusterError, Unsupported) as error:
            if stage.experiments:
                _add_own_trouble(str(error), recorder)
            raise


async def _check(stage: Stage, recorder: ResultRecorder, repeat: Repeat | None) -> None:
    checks = (await stage.run.check_and_build_result()).checks
    recorder.add_notes(*stage.run.lateness.notes)
    for outcome in checks:
        if outcome.check == ASSERTIONS_HOLD and outcome.state == "violated":
            service = stage.run.docker.containers[outcome.subject].service
            finding = new_finding("crash", service, outcome.detail, place=["assertion"])
            if repeat is None or not stage.has_view:
                recorder.add_finding(finding, stage.experiments)
            elif not recorder.known(finding.id):
                repeat(stage.experiments)
        elif outcome.check == SHOAL_IS_SOUND.check and outcome.state != "held" and not stage.is_doubted:
            _add_own_trouble(outcome.detail, recorder)


def _add_own_trouble(reason: str, recorder: ResultRecorder) -> None:
    recorder.add_row(
        ExperimentResultRow(service="Shoal", fault="its own trouble", effect="undecided", reasons=(reason,))
    )
