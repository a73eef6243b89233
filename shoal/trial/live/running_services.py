"""Starts, renews and removes the containers of a project, for one stage."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from functools import partial

from shoal.cluster.testbed.compose.runner import ComposeProjectRunner
from shoal.scenario.compose.idle import may_end
from shoal.scenario.docker.set_up import set_up
from shoal.scenario.play.run import Run
from shoal.scenario.worlds.testbed import StepFailed
from shoal.trial.live.tests_service import start_with_tests_service
from shoal.trial.options import TryCommandOptions
from shoal.trial.stage.stage import ExperimentsStopped
from shoal.trial.stage.start_logs import describe_containers


@dataclass(slots=True)
class RunningServices:
    """The services of a run. The methods raise ExperimentsStopped and Unsupported."""

    run: Run
    runner: ComposeProjectRunner
    new_runner: Callable[[], ComposeProjectRunner]
    """Returns a runner for another start, which builds nothing."""
    _postponed: list[str] = field(default_factory=list)

    async def start(self, options: TryCommandOptions | None) -> None:
        """Create the networks and start the services. Only the very first start gets the ``options``."""
        project = self.runner.project
        start = partial(start_with_tests_service, self.runner, options.tester if options else "")
        if options and options.has_local_tests:
            # The tests may start such a service themselves, and may first prepare what it needs.
            self._postponed = [name for name in project.model["services"] if may_end(project.model, name)]
            start = partial(self.runner.build_and_start_services, may_fail=self._postponed)
        async with self._explaining_failure():
            await set_up(self.run.scenario, self.run.testbed, self.run.docker, start)

    async def check_postponed(self) -> None:
        """Check the start of the services that the first run of the tests has not claimed."""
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
            await self.runner.build_and_start_services(self.run.docker)
        await self.run.recovery.wait_for_propagation()

    async def remove(self) -> list[str]:
        """Remove the containers and volumes, and return a message for each failure."""
        return await self.runner.compose_down()

    @asynccontextmanager
    async def _explaining_failure(self) -> AsyncIterator[None]:
        try:
            yield
        except StepFailed as error:
            logs = await describe_containers(self.run)
            raise ExperimentsStopped(f"the project does not start: {error}", logs=logs) from None
