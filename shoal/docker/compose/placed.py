"""Says which containers and networks a Compose project has in a scenario, and on which hosts."""

import dataclasses
import graphlib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from msgspec.structs import replace

from shoal.docker.compose import deploy
from shoal.docker.compose.names import (
    CLIENT,
    CONTAINER_FIELDS,
    NETWORK_FIELDS,
    container_name,
    network_name,
    replace_names_in_fields,
    run_name,
    short_replica_name,
)
from shoal.docker.compose.networks import networks_in_creation_order, networks_of
from shoal.docker.compose.ties import same_host_dependencies
from shoal.docker.compose.volumes import named_volumes
from shoal.docker.deployment.commands import TrackedContainer
from shoal.docker.deployment.container_body import FOREVER
from shoal.node.model.network import PREDEFINED_NAMES
from shoal.scenario.schema.containers import Folders, ScenarioContainer
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.replicas import ALL, Replicas
from shoal.scenario.schema.step_keys import name_of
from shoal.scenario.validation import data_folders


@dataclass(frozen=True)
class ComposeProjectOnHosts:
    """A Compose project together with the assignment of its services to hosts.

    ``model`` is the output of `docker compose config`. ``place`` maps service names to hosts.
    """

    model: Mapping[str, Any]
    place: Mapping[str, str | tuple[str, ...]]
    nodes: tuple[str, ...] = dataclasses.field(default=("node-1", "node-2", "node-3"), kw_only=True)
    data: Mapping[str, Folders] = dataclasses.field(default_factory=dict, kw_only=True)
    idle: tuple[str, ...] = dataclasses.field(default=(), kw_only=True)
    """The services whose containers wait instead of running their own program."""
    watched_volumes: Mapping[str, tuple[str, ...]] = dataclasses.field(default_factory=dict, kw_only=True)
    """The services whose anonymous volumes lose unsynced data, each with the named volumes that do, too."""

    @cached_property
    def services_in_dependency_order(self) -> dict[str, Any]:
        """All services, each after those that it depends on. Raises graphlib.CycleError."""
        every = self.model["services"]
        order = graphlib.TopologicalSorter[str]()
        for name, service in every.items():
            order.add(
                name,
                *service.get("depends_on", ()),
                *(other for _, other in same_host_dependencies(self.model, name)),
            )
        return {name: every[name] for name in order.static_order() if name in every}

    def hosts_of(self, service: str) -> list[str]:
        """Return the host of each replica of a service.

        The scenario's `place` key decides, or else the service's `deploy` settings in the Compose file.
        """
        every = self.model.get("services", {})
        homes = deploy.replica_hosts(
            every.get(service, {}), as_host_tuple(self.place.get(service, ())), self.nodes
        )
        for number in range(len(homes)):
            if (name := f"{service}-{number + 1}") in self.place and name not in every:
                homes[number] = next(iter(as_host_tuple(self.place[name])), homes[number])
        return homes

    def node_of(self, service: str) -> str:
        """Return the host of a service's first replica."""
        return next(iter(self.hosts_of(service)), self.nodes[0])

    def containers_of(self, service: str) -> dict[str, ScenarioContainer]:
        """Return a service's containers by name: web, and with more replicas web-2, web-3 ..."""
        restart = deploy.restart_policy(self.services_in_dependency_order[service])
        data = data_folders.data_folders_of_service(self.model["services"], self.data, service)
        return {
            short_replica_name(service, number + 1): ScenarioContainer(on=host, restart=restart, data=data)
            for number, host in enumerate(self.hosts_of(service))
        }

    def make_tracked_container(self, service: str, container: ScenarioContainer) -> TrackedContainer:
        """Build the record with which a run tracks a started container of a Compose service.

        The container is expected to keep running only with the restart policy `always` or `unless-stopped`.
        """
        networks = [run_name(key) for key in self.services_in_dependency_order[service].get("networks", ())]
        stays = container.restart in ("always", "unless-stopped")
        variables = self.services_in_dependency_order[service].get("environment") or {}
        spec = replace(container, environment={name: value or "" for name, value in variables.items()})
        return TrackedContainer(container.on, spec, networks, expected=stays, service=service)

    def add_networks_and_client_container(self, scenario: Scenario) -> Scenario:
        """Return the scenario with the Compose project's networks and Shoal's helper container `client`."""
        networks = networks_of(self.model, self.hosts_with_containers(scenario))
        client = ScenarioContainer(
            on=self.node_of(CLIENT),
            image="alpine:built-in",
            command=FOREVER,
            networks=(*networks,),
            restart="always",
        )
        containers = {} if CLIENT in self.services_in_dependency_order else {CLIENT: client}
        scenario = _translate_compose_names(self, scenario)
        return replace(
            scenario,
            networks=networks_in_creation_order(networks | scenario.networks),
            containers=containers | scenario.containers,
        )

    def hosts_with_containers(self, scenario: Scenario) -> list[str]:
        """Return the hosts that have a container of the project or of the scenario."""
        own = {host for name in (*self.services_in_dependency_order, CLIENT) for host in self.hosts_of(name)}
        return sorted(own | {container.on for container in scenario.containers.values()})

    def are_on_different_hosts(self, services: Iterable[str]) -> bool:
        """Return whether these services differ in the hosts that they run on."""
        return len({frozenset(hosts) for hosts in map(self.hosts_of, services) if hosts}) > 1

    def services_mounting_volume(self, volume: str) -> list[str]:
        """Return the Compose services that mount a named volume, in the order in which they start."""
        return [
            name
            for name, service in self.services_in_dependency_order.items()
            if volume in named_volumes(service) and self.hosts_of(name)
        ]

    def shared_volumes(self) -> list[str]:
        """Return the named volumes that services on different hosts share."""
        used = dict.fromkeys(
            volume
            for service in self.services_in_dependency_order.values()
            for volume in named_volumes(service)
        )
        return [
            volume for volume in used if self.are_on_different_hosts(self.services_mounting_volume(volume))
        ]


def replica_names(project: ComposeProjectOnHosts) -> Replicas:
    """Map the wildcard name of each Compose service, such as `web-*`, to the names of its containers."""
    return {
        name + ALL: tuple(project.containers_of(name))
        for name in project.services_in_dependency_order
        if project.hosts_of(name)
    }


def as_host_tuple(nodes: str | tuple[str, ...]) -> tuple[str, ...]:
    """Return a single host name, or a tuple of host names, as a tuple."""
    return (nodes,) if isinstance(nodes, str) else nodes


def without_keys(mapping: Mapping[str, Any], *keys: str) -> dict[str, Any]:
    """Return a copy of a mapping without these keys."""
    return {key: value for key, value in mapping.items() if key not in keys}


def _translate_compose_names(project: ComposeProjectOnHosts, scenario: Scenario) -> Scenario:
    """Translate Compose's names in a scenario, such as `shop-web-1`, into Shoal's names, such as `web`.

    This covers containers and networks. Names that the scenario defines itself are left unchanged.
    """
    containers = {name: short_replica_name(name, 1) for name in project.services_in_dependency_order}
    for service in project.services_in_dependency_order:
        for number, name in enumerate(project.containers_of(service), start=1):
            containers[name] = name
            containers.setdefault(container_name(project.model, service, number), name)
    networks = {network_name(project.model, key): run_name(key) for key in project.model.get("networks", ())}
    made = [name_of(step) for step in scenario.timeline]
    containers = without_keys(containers, CLIENT, *scenario.containers, *scenario.services, *made)
    networks = without_keys(networks, *PREDEFINED_NAMES, *scenario.networks, *made)
    return replace_names_in_fields(
        replace_names_in_fields(scenario, containers, CONTAINER_FIELDS), networks, NETWORK_FIELDS
    )
