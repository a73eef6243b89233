"""Builds the results of the runs that end before their timeline: a failed set-up, and a survey."""

from msgspec.structs import replace

from shoal.runs.deployment import DeploymentResult
from shoal.runs.run import Run
from shoal.runs.survey.inspection import survey_deployment
from shoal.scenario.results.output_excerpt import last_lines_of_each
from shoal.scenario.results.result import SET_UP, Result

LOG_LINES = 8
"""How many lines of each container show why a system has not started."""


async def result_of_failed_set_up(run: Run, deployment: DeploymentResult) -> Result:
    """Return the result of a run whose system has not started, with the end of each container's log."""
    run.stalls.check_machine_overload()
    run.log.fail_run("step", SET_UP, deployment.problem, deployment.facts)
    result = await run.check_and_build_result(is_cut=True)
    logs = last_lines_of_each((await run.testbed.read_container_output()).lines, LOG_LINES)
    return replace(result, has_failed_set_up=True, printed=logs)


async def result_of_survey(run: Run, deployment: DeploymentResult) -> Result:
    """Return a result that has only the stores of the deployment, and the end of each container's log.

    Other services may have failed to start, as long as the stores accept writes.
    """
    if deployment.problem and not any(placed.service for placed in run.docker.containers.values()):
        return await result_of_failed_set_up(run, deployment)
    survey = await survey_deployment(run.testbed, run.docker, run.log.log_progress)
    if deployment.problem and (not survey.stores or any(store.problem for store in survey.stores)):
        return await result_of_failed_set_up(run, deployment)
    logs = last_lines_of_each((await run.testbed.read_container_output()).lines, LOG_LINES)
    return Result(
        title=run.scenario.title, world=run.testbed.world, seed=run.seed, survey=survey, printed=logs
    )
