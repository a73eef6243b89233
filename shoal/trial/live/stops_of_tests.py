"""Fits the tests' own stops and restarts of services between the experiments of one stage."""

import asyncio
import math
import time
from collections.abc import Collection, Iterator
from contextlib import suppress
from dataclasses import dataclass, replace

from shoal.cluster.calls.entries import is_troubled
from shoal.docker.api.errors import EngineApiError
from shoal.engines.live.compose.runner import COMPLETED
from shoal.node.model.gaps import Gap
from shoal.runs.checks.automatic.disturbances import ApiRequest
from shoal.scenario.schema.model import LifecycleStep
from shoal.testbed.interface import StepFailed
from shoal.trial.docker_proxy.state import Changes
from shoal.trial.evidence.runs import UserTestsResult
from shoal.trial.live.running_services import RunningServices
from shoal.trial.stage.stage import POLL_S, Stage


@dataclass(slots=True)
class StopsOfTests:
    """Tells the tests' engine about the stage, and the stage about what the tests have stopped."""

    stage: Stage
    services: RunningServices
    settle_s: float

    def is_held_down(self, container: str) -> bool:
        """Return whether a fault keeps a container, or its host, down or frozen."""
        executor, placed = self.stage.run.executor, self.stage.run.docker.containers.get(container)
        if placed and executor.record.is_node_unavailable(placed.node):
            return True
        return bool(executor.lifecycle.active_kills_and_pauses("", container))

    def have_tests_called(self, since: float) -> bool:
        """Return whether the tests may have called the project since a time on the event loop's clock."""
        stage, since = self.stage, self._on_clock_of_stage(since)
        services = stage.project.services_in_dependency_order.values()
        if any(service.get("network_mode") == "host" for service in services):
            return True  # the log lacks such calls
        return any(
            flow.caller in stage.testers and flow.opened >= since for flow in stage.calls.connections()
        )

    async def review(self, run: UserTestsResult, changes: Changes) -> UserTestsResult:
        """Record the stops of a run with their gaps, start what it has left stopped, and return the run."""
        requests = self.stage.run.automatic.script.requests
        for container, at in changes.stops:  # so that a caller's exit has its explanation
            requests.append(
                ApiRequest(self._on_clock_of_stage(at), f"the tests' stop of {container}", container)
            )
        self.stage.run.testbed.gaps().extend(self._gaps_of(run, changes))
        faults = self.stage.run.executor.record.faults.values()
        kills = (fault for fault in faults if isinstance(fault.step, LifecycleStep))
        has_had_kill = any(fault.ended is None or fault.ended >= run.began for fault in kills)
        await self._start_again(changes.down)
        return replace(
            run,
            first_stop_at=self._on_clock_of_stage(min(changes.stopped_at.values(), default=math.inf)),
            restarted_by_tests=frozenset(() if has_had_kill else changes.stopped_at),
        )

    def _gaps_of(self, run: UserTestsResult, changes: Changes) -> Iterator[Gap]:
        for request in run.requests:
            container = request.connection.callee_container
            if container in changes.waiting_stops and request.began > self._on_clock_of_stage(
                changes.waiting_since
            ):
                what = f"your tests call {request.connection.callee} after a stop that Shoal has left out"
                yield Gap("imitated", what, "name the service, as in docker compose stop SERVICE")
        for container, at in changes.stopped_at.items():
            service = self.stage.run.docker.containers[container].service
            if self._may_hide_harm(service, self._on_clock_of_stage(at), run):
                yield Gap(
                    "dropped",
                    f"your tests restart {service} before they show that it has recovered from a fault",
                    "leave out the tests that stop it, or end your script with docker compose down",
                )

    def _may_hide_harm(self, service: str, stopped_at: float, run: UserTestsResult) -> bool:
        """Return whether a restart may have repaired harm of a fault before any test could see it."""
        stage = self.stage
        proven_at = max((at for at in stage.passed_at if at < run.began), default=0.0)
        if not stage.run.executor.record.had_fault_since(proven_at):
            return False
        earlier = [request for request in run.requests if request.began < stopped_at]
        suspects = [request for request in earlier if run.problem and is_troubled(request)]
        if earlier and not suspects:
            return False
        is_caller = any(flow.caller == service and flow.callee for flow in stage.calls.connections())
        return is_caller or any(request.connection.callee == service for request in suspects or run.requests)

    async def _start_again(self, containers: Collection[str]) -> None:
        """Start containers in the order of `up`. If one does not come up, the next run shows it."""
        project, docker = self.stage.project, self.stage.run.docker
        for name, service in project.services_in_dependency_order.items():
            down = [
                one for one in project.containers_of(name) if one in containers and not self.is_held_down(one)
            ]
            if not down:
                continue
            for other, how in service.get("depends_on", {}).items():
                if how["condition"] == COMPLETED and other in project.services_in_dependency_order:
                    await self._wait_for(other, ends=True)
            for container in down:
                with suppress(EngineApiError):  # the wait below reports it
                    await docker.change_state(container, "start")
            await self._wait_for(name, ends=False)

    async def _wait_for(self, service: str, *, ends: bool) -> None:
        stage = self.stage
        ports = [
            flow.port for flow in stage.calls.connections() if flow.callee == service and flow.is_accepted
        ]
        with suppress(TimeoutError, StepFailed):
            async with asyncio.timeout(self.settle_s):
                await self.services.runner.wait_for_service(stage.run.docker, service, ends=ends)
                addresses = await stage.addresses()
                if ports and not ends:
                    for container in stage.project.containers_of(service):
                        for address in addresses.get(container, [])[:1]:
                            while not await stage.is_listening(address, ports[-1]):
                                await stage.sleep(POLL_S)

    def _on_clock_of_stage(self, at: float) -> float:
        return at - time.monotonic() + self.stage.now()
