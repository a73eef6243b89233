"""Creates the networks, containers and services of a scenario before its timeline starts."""

import asyncio
import shlex
from collections.abc import Awaitable, Callable, Iterator, Mapping
from http import HTTPStatus

from shoal.docker.api.errors import EngineApiError
from shoal.docker.deployment.commands import COMMAND_S
from shoal.docker.deployment.failures import request_failure
from shoal.docker.deployment.swarm_client import SwarmClient
from shoal.docker.deployment.tracker import DockerClient
from shoal.node.errors import TimedOut
from shoal.scenario.schema.containers import ScenarioContainer
from shoal.scenario.schema.injections import has_call_faults
from shoal.scenario.schema.model import Scenario
from shoal.system.machine import timeouts
from shoal.testbed.failure_facts import INVALID_NETWORK, FailureFacts
from shoal.testbed.interface import StepFailed, Testbed, describe_error_and_record_timeout

POLL_S = 0.02
INGRESS = "ingress"
SERVICE_POLL_S = 0.2
"""The polling interval while waiting for a new service."""

StartProject = Callable[[DockerClient], Awaitable[None]]
"""Starts the services of a Compose project. Raises StepFailed."""


async def set_up(
    scenario: Scenario, testbed: Testbed, docker: DockerClient, project: StartProject | None = None
) -> None:
    """Create the networks, Compose project, containers and services. Raises StepFailed."""
    if has_call_faults(scenario):
        await testbed.follow_calls()
    await _create_networks(scenario, testbed, docker)
    if project:
        await project(docker)
    await _run_containers(scenario, docker)
    await _create_services(scenario, testbed)


async def run_setup_commands(scenario: Scenario, docker: DockerClient) -> None:
    """Run the commands of `setup` in their order. Raises StepFailed."""
    for setup in scenario.setup:
        timeout_s = setup.within if setup.within >= COMMAND_S else None
        for name in setup.containers:
            try:
                await docker.run_until_success(name, setup.command, setup.within, timeout_s, "within")
            except StepFailed as error:
                command = shlex.join(setup.command)
                raise StepFailed(
                    f"the setup command {command} fails in {name}: {error}", error.facts.during(command)
                ) from None


async def _create_networks(scenario: Scenario, testbed: Testbed, docker: DockerClient) -> None:
    for name, network in scenario.networks.items():
        everywhere = testbed.node_names() if network.driver != "overlay" else testbed.node_names()[:1]
        if network.ingress:  # there is always one
            await _remove_ingress(testbed.node_names()[0], docker)
        for node in network.on or everywhere:
            try:
                await docker.create_network(node, name, network)
            except EngineApiError as error:
                raise StepFailed(
                    f"network {name} cannot be created on {node}: {error}",
                    request_failure(error, INVALID_NETWORK).during(f"network {name}"),
                ) from None
    # Changes arrive in order: a node that knows the last network knows all of them.
    shared = [name for name, network in scenario.networks.items() if network.driver == "overlay"]
    if not shared:
        return
    deadline = timeouts.Deadline(what="the hosts to learn of the networks")
    for node in testbed.node_names():
        while not await docker.is_network_visible_on_node(node, shared[-1]):
            if deadline.is_over():
                timeout = TimedOut(f"{node} has not learned of network {shared[-1]}")
                raise StepFailed(
                    describe_error_and_record_timeout(timeout, testbed), FailureFacts.of_error(timeout)
                )
            await testbed.sleep_until(testbed.now() + POLL_S)


async def _remove_ingress(manager: str, docker: DockerClient) -> None:
    try:
        await docker.remove_network(manager, INGRESS)
    except EngineApiError as error:
        if error.status != HTTPStatus.NOT_FOUND:
            raise StepFailed(
                f"the network {INGRESS} must be replaced, but is in use: {error}",
                FailureFacts("ingress in use"),
            ) from None


async def _run_containers(scenario: Scenario, docker: DockerClient) -> None:
    async def run(name: str, container: ScenarioContainer) -> StepFailed | None:
        try:
            await docker.run_container(name, container)
        except EngineApiError as error:
            return StepFailed(
                f"container {name} cannot be run on {container.on}: {error}",
                request_failure(error).during(f"container {name}"),
            )
        return None

    for batch in _concurrent_start_batches(scenario.containers):
        # The whole batch ends first, so that the failure is the first in the file, and not the fastest.
        for failure in await asyncio.gather(*(run(name, container) for name, container in batch.items())):
            if failure is not None:
                raise failure


async def _create_services(scenario: Scenario, testbed: Testbed) -> None:
    """Create all services, and wait until their tasks run. Raises StepFailed."""
    swarm = SwarmClient(testbed, testbed.node_names())
    for name, service in scenario.services.items():
        try:
            await swarm.create_service(name, service)
        except EngineApiError as error:
            raise StepFailed(
                f"service {name} cannot be created: {error}", request_failure(error).during(f"service {name}")
            ) from None
    deadline = timeouts.Deadline(what="the services")
    for name in scenario.services:
        while True:
            try:
                await swarm.require_converged(name)
                break
            except StepFailed as error:
                if deadline.is_over():
                    reason = f"service {name} does not run after {timeouts.HANG_S:g} s: {error}"
                    raise StepFailed(reason, error.facts.during(f"service {name}")) from None
            await testbed.sleep_until(testbed.now() + SERVICE_POLL_S)


def _concurrent_start_batches(
    containers: Mapping[str, ScenarioContainer],
) -> Iterator[dict[str, ScenarioContainer]]:
    """Yield groups of containers that can start at the same time: no two share a node or a network.

    Containers of the same network or node start in the order of the file, because their addresses depend on
    it.
    """
    batch: dict[str, ScenarioContainer] = {}
    used: set[str] = set()
    for name, container in containers.items():
        needed = {container.on, *container.joined_networks}
        if used & needed:
            yield batch
            batch, used = {}, set()
        batch[name] = container
        used |= needed
    yield batch
