"""Deploys what a scenario needs before its timeline begins."""

from dataclasses import dataclass

from shoal.docker.deployment.set_up import StartProject, run_setup_commands, set_up
from shoal.docker.deployment.tracker import DockerClient
from shoal.runs.checks.convergence import SwarmRecoveryCheck
from shoal.runs.ready_clients.preparation import prepare_stores
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.sites import SITE_KEYS
from shoal.scenario.schema.values import Seconds
from shoal.scenario.validation.data_folders import has_data_folders
from shoal.testbed.failure_facts import NO_FACTS, FailureFacts
from shoal.testbed.interface import StepFailed, Testbed

DEPLOYED_KEYS = (
    "nodes",
    *SITE_KEYS,
    "compose",
    "place",
    "restart_on_failure",
    "data",
    "networks",
    "containers",
    "services",
    "setup",
    "settings",
)
"""The only keys of a scenario that starting a cluster and `deploy` may read, besides the ready clients."""


@dataclass(frozen=True, slots=True)
class DeploymentResult:
    """The result of starting a scenario's networks, containers and services.

    ``docker`` is the client that tracks the containers. ``problem`` is the error message, or "" on success.
    """

    docker: DockerClient
    problem: str
    facts: FailureFacts = NO_FACTS
    setup_began: float | None = None
    """The time of the testbed at which the commands of `setup` began, if there are any."""


def deployment_only_scenario(scenario: Scenario) -> Scenario:
    """Return a copy of a scenario with only the keys for deployment, and no timeline or checks."""
    keys = {key: getattr(scenario, key) for key in DEPLOYED_KEYS}
    if ready := tuple(spec.for_deployment() for spec in scenario.traffic if spec.system):
        keys |= {"traffic": ready, "lasts": Seconds(1.0)}  # a workload without time is not valid
        keys["may_stay_down"] = scenario.may_stay_down
    return Scenario(title="deployment", **keys)


async def deploy(
    scenario: Scenario, testbed: Testbed, docker: DockerClient, project: StartProject | None
) -> DeploymentResult:
    """Create the networks, containers and services, run `setup`, and prepare the ready clients."""
    docker.gives_out_folders = True
    try:
        await set_up(scenario, testbed, docker, project)
        await SwarmRecoveryCheck(testbed, docker).wait_for_propagation()
        # The volumes then hold the installed system, but not what `setup` writes, which may be test data.
        installs = docker.watches_volumes and not has_data_folders(scenario)
        if installs and scenario.setup:
            testbed.write_back_data_folders()
        setup_began = testbed.now() if scenario.setup else None
        await run_setup_commands(scenario, docker)
        await prepare_stores(scenario.traffic, testbed, docker)
        if installs and not scenario.setup:
            testbed.write_back_data_folders()
    except StepFailed as error:
        return DeploymentResult(docker, str(error), error.facts)
    return DeploymentResult(docker, "", setup_began=setup_began)
