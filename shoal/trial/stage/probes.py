"""Finds the user's tests, or what can stand in for them: health checks, and ports that speak HTTP."""

import asyncio

from shoal.docker.compose.idle import command_in_service
from shoal.docker.compose.names import CLIENT
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.deployment.commands import REFUSED
from shoal.scenario.schema.model import ExecStep
from shoal.scenario.schema.values import Seconds
from shoal.system.machine import timeouts
from shoal.testbed.interface import StepFailed
from shoal.trial.evidence.baseline import Tests
from shoal.trial.options import TryCommandOptions
from shoal.trial.plan.layout import PublishedPort, published_ports
from shoal.trial.stage.stage import ExperimentsStopped, Stage

_GET = (
    'reply=$(timeout 5 wget -S -O /dev/null "$0" 2>&1); echo "$reply"; '
    'case "$reply" in *HTTP/1.?" 5"*) exit 1;; *HTTP/1*) exit 0;; *) exit 1;; esac'
)
"""Passes with any status below 500: many APIs have no page at /."""
RETRY_S = 0.5


async def choose_tests(stage: Stage, options: TryCommandOptions) -> Tests:
    """Return the steps that run the user's tests, or else probes. Raises ExperimentsStopped."""
    project = stage.project
    if options.tester:
        try:
            command = await command_in_service(stage.run.testbed, project, options.tester, options.command)
        except StepFailed as error:
            raise ExperimentsStopped(str(error)) from None
        container = next(iter(project.containers_of(options.tester)))
        return {"": ExecStep(at=Seconds(), container=container, command=command)}
    if options.command:
        return {"": ExecStep(at=Seconds(), command=options.command, local=True, folder=options.folder)}
    return await _find_health_probes(stage, project, options.start_limit_s)


async def _find_health_probes(stage: Stage, project: DeployableComposeProject, within_s: float) -> Tests:
    """Return steps that stand in for missing tests: health checks, and HTTP GETs on published ports.

    Each port gets ``within_s`` seconds to open. Raises ExperimentsStopped if the project offers neither.
    """
    probes = {}
    for name, shown in (await stage.inspect_containers()).items():
        check = shown.config.health_check()
        if check is not None and shown.state.running:
            probes[f"health check of {name}"] = ExecStep(at=Seconds(), container=name, command=check.command)
    for step in await asyncio.gather(
        *(_http_probe(stage, port, within_s) for port in published_ports(project))
    ):
        if step is not None:
            probes[f"GET {step.command[-1]}"] = step
    if not probes:
        raise ExperimentsStopped(
            "the project has no health check, and no published port answers HTTP: "
            "name your tests after --, as in: -- pytest tests/"
        )
    return probes


async def _http_probe(stage: Stage, port: PublishedPort, within_s: float) -> ExecStep | None:
    command = "sh", "-c", _GET, f"http://{port.service}:{port.inside}/"
    deadline = timeouts.Deadline(within_s)
    while True:
        outcome = await stage.run.docker.execute(CLIENT, command)
        if "HTTP/1" in outcome.text:
            return ExecStep(at=Seconds(), container=CLIENT, command=command)
        if REFUSED not in outcome.text or deadline.is_over():
            return None
        await stage.sleep(RETRY_S)
