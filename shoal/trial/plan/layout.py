"""Spreads a Compose project over emulated hosts, so that killing a host hits only one service if possible."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from shoal.docker.compose import deploy, placement
from shoal.docker.compose.names import CLIENT, NAME, Model
from shoal.docker.compose.project import DeployableComposeProject
from shoal.node.state.ipam import SERIAL_OPTION
from shoal.scenario.schema.model import Scenario
from shoal.trial.result import TESTS

HOSTS_MAX = 6
"""Each host is a process. Further services share hosts."""


class PublishedPort(NamedTuple):
    """A TCP port that a Compose service publishes.

    ``inside`` is the container's port. ``outside`` is the published port, or 0 if Docker picks a free port.
    """

    service: str
    inside: int
    outside: int


def scenario_for_compose_project(model: Model, files: Sequence[Path], hosts_max: int = HOSTS_MAX) -> Scenario:
    """Return a scenario that spreads a Compose project over hosts, and has no steps yet.

    If possible, node-1 is reserved for Shoal's helper container `client`. Only the project's own
    constraints can demand more than ``hosts_max`` hosts.
    """
    count = min(hosts_max, len(placement.colocation_groups(model)) + 1)
    for service in model["services"].values():
        count = max(count, int(deploy.first_permitted_host(service).removeprefix("node-")))
        if deploy.needs_several_hosts(service):
            count = max(count, deploy.replica_count(service))
    nodes = [f"node-{number + 1}" for number in range(count)]
    scenario = Scenario(
        title=model["name"],
        nodes=count,
        compose=tuple(map(str, files)) if files[1:] else str(files[0]),
        place=placement.spread_services(model, nodes[1:] or nodes),
    )
    # On an overlay, each restart would bring a new address. On the user's bridge it does not.
    networks = (
        DeployableComposeProject.from_compose_model(model, scenario)
        .add_networks_and_client_container(scenario)
        .networks
    )
    like_bridges = {}
    for key, written in model.get("networks", {}).items():
        network = networks.get(f"{NAME}_{key}")
        if network is not None and network.driver == "overlay" and written.get("driver") != "overlay":
            like_bridges[f"{NAME}_{key}"] = replace(
                network, ipam_options={SERIAL_OPTION: "false", **network.ipam_options}
            )
    return replace(scenario, networks=like_bridges)


def published_ports(project: DeployableComposeProject) -> Iterator[PublishedPort]:
    """Yield the TCP ports that the project publishes."""
    for name, service in project.services_in_dependency_order.items():
        for port in service.get("ports", ()):
            if port.get("protocol", "tcp") == "tcp" and project.hosts_of(name):
                outside = str(port.get("published", ""))
                yield PublishedPort(name, int(port["target"]), int(outside) if outside.isdecimal() else 0)


def services_by_container(project: DeployableComposeProject) -> dict[str, str]:
    """Map the name of each container in a Compose project to the name of its service.

    Each container is listed under both its name in Shoal and Compose's name for it, PROJECT-SERVICE-NUMBER.
    """
    services = {CLIENT: TESTS}
    for service in project.services_in_dependency_order:
        for number, name in enumerate(project.containers_of(service), start=1):
            services[name] = services[f"{NAME}-{service}-{number}"] = service
    return services
