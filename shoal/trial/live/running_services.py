"""Starts, renews and removes the containers of a project, for one stage."""

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial

from shoal.docker.compose.idle import dependents_of
from shoal.docker.deployment.set_up import set_up
from shoal.docker.deployment.tracker import DockerClient
from shoal.engines.live.compose.runner import ComposeProjectRunner
from shoal.runs.run import Run
from shoal.testbed.interface import StepFailed
from shoal.trial.live.tests_service import start_with_tests_service
from shoal.trial.stage.stage import ExperimentsStopped
from shoal.trial.stage.start_logs import describe_containers


@dataclass(slots=True)
class RunningServices:
    """The services of a run. The methods raise ExperimentsStopped and Unsupported."""

    run: Run
    runner: ComposeProjectRunner
    new_runner: Callable[[], ComposeProjectRunner]
    """Returns a runner for another start, which builds nothing."""
    has_local_tests: bool
    _postponed: list[str] = field(default_factory=list)

    async def start(self, tester: str) -> None:
        """Create the networks and start the services. ``tester`` may turn out to be idle."""
        start = partial(start_with_tests_service, self.runner, tester)
        async with self._explaining_failure():
            await set_up(
                self.run.scenario,
                self.run.testbed,
                self.run.docker,
                self._start_all if self.has_local_tests else start,
            )

    async def _start_all(self, docker: DockerClient) -> None:
        """Let tests on this machine run even if a service fails that no other service needs.

        They may prepare what it lacks, and then start it themselves.
        """
        model = self.runner.project.model
        last = [name for name in model["services"] if self.has_local_tests and not dependents_of(model, name)]
        self._postponed = []
        await self.runner.build_and_start_services(docker, may_fail=last)
        for name in last:
            try:
                await self.runner.wait_for_service(docker, name, ends=False)
            except StepFailed:
                self._postponed.append(name)

    async def check_postponed(self) -> None:
        """Check the start of the services that had failed before the first run of the tests."""
        async with self._explaining_failure():
            for name in self._postponed:
                await self.runner.wait_for_service(self.run.docker, name, ends=False)

    async def renew(self) -> None:
        """Replace all containers and volumes."""
        containers = self.run.docker.containers
        for name in [name for name, placed in containers.items() if placed.service]:
            del containers[name]  # so that its end counts as no crash
        if problems := await self.remove():
            raise ExperimentsStopped(f"the project cannot get fresh data: {problems[0]}")
        self.runner = self.new_runner()
        async with self._explaining_failure():
            await self._start_all(self.run.docker)
        await self.run.recovery.wait_for_propagation()

    async def remove(self) -> list[str]:
        """Remove the containers and volumes, and return a message for each failure."""
        return await self.runner.compose_down()

    @asynccontextmanager
    async def _explaining_failure(self) -> AsyncIterator[None]:
        try:
            with self.runner.excusing_own_trouble():
                yield
        except StepFailed as error:
            logs = await describe_containers(self.run)
            raise ExperimentsStopped(f"the project does not start: {error}", logs=logs) from None
