"""Decides how a Compose project becomes part of a scenario. shoal/launch/compose.py runs it.

The container of a service has the service's name, so steps can name it. Services on several hosts get overlay
networks. One more container, `client`, is in all networks: it has ping and wget, which many images lack.
"""

from __future__ import annotations

import graphlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from msgspec.structs import replace

from shoal.scenario.container_body import FOREVER
from shoal.scenario.containers import ScenarioContainer, ScenarioNetwork
from shoal.scenario.model import RestartStep, Scenario
from shoal.scenario.validation import Problem, node_names, problems

NAME = "play"
"""Not the project's own name: its volumes are removed at the end."""
CLIENT = "client"


@dataclass(frozen=True, slots=True)
class Project:
    """``model`` is what `docker compose config` prints. ``place`` has the hosts of services."""

    model: Mapping[str, Any]
    place: Mapping[str, str]

    @property
    def services(self) -> dict[str, Any]:
        """All services, each after those that it depends on."""
        every = self.model.get("services", {})
        order = graphlib.TopologicalSorter({name: one.get("depends_on", ()) for name, one in every.items()})
        return {name: every[name] for name in order.static_order() if name in every}

    def node_of(self, service: str) -> str:
        """The host of a service."""
        return self.place.get(service, "node-1")

    def containers_of(self, service: str) -> dict[str, ScenarioContainer]:
        """The containers of a service by name: web, and for more replicas web-2, web-3 ..."""
        one = self.services[service]
        count = one.get("scale", one.get("deploy", {}).get("replicas", 1))
        container = ScenarioContainer(on=self.node_of(service), restart=one.get("restart", "no"))
        return {f"{service}-{number + 1}" if number else service: container for number in range(count)}

    def completed(self, scenario: Scenario) -> Scenario:
        """Add the networks and the client to a scenario."""
        hosts = {
            *map(self.node_of, (*self.services, CLIENT)),
            *(one.on for one in scenario.containers.values()),
        }
        networks = {
            f"{NAME}_{key}": _network(network, sorted(hosts))
            for key, network in self.model.get("networks", {}).items()
        }
        client = ScenarioContainer(
            on=self.node_of(CLIENT),
            image="alpine:built-in",
            command=FOREVER,
            networks=(*networks,),
            restart="always",
        )
        containers = {} if CLIENT in self.services else {CLIENT: client}
        return replace(
            scenario, networks=networks | scenario.networks, containers=containers | scenario.containers
        )

    def file(self) -> dict[str, Any]:
        """The Compose file for each host. The scenario makes the networks, and waits for dependencies."""
        services = {}
        for name, service in self.services.items():
            services[name] = {
                key: value
                for key, value in service.items()
                if key not in ("depends_on", "container_name", "profiles")
            }
            if "deploy" in service:  # Compose prints an empty placement, and then warns of it
                services[name]["deploy"] = {
                    key: value for key, value in service["deploy"].items() if value != {}
                }
            for key, options in service.get("networks", {}).items() if "container_name" in service else ():
                aliases = [*(options or {}).get("aliases", ()), service["container_name"]]
                services[name]["networks"] = {
                    **services[name]["networks"],
                    key: {**(options or {}), "aliases": aliases},
                }
        return {
            **self.model,
            "name": NAME,
            "services": services,
            "networks": {
                key: {"name": f"{NAME}_{key}", "external": True} for key in self.model.get("networks", ())
            },
            "volumes": {
                key: volume if volume.get("external") else {**volume, "name": f"{NAME}_{key}"}
                for key, volume in self.model.get("volumes", {}).items()
            },
        }

    def problems(self, scenario: Scenario) -> Iterator[Problem]:
        """Yield all problems of a scenario with this project."""
        for name, node in self.place.items():
            if name not in (*self.services, CLIENT):
                yield (
                    ("place", name),
                    f'there is no service "{name}": the project has {", ".join(self.services)}',
                )
            if node not in node_names(scenario):
                yield ("place", name), f'there is no node "{node}" in this scenario'
        for key, network in self.model.get("networks", {}).items():
            if network.get("enable_ipv6"):
                yield ("compose",), f"the network {key} has enable_ipv6, and IPv6 is not offered"
        homes: dict[str, str] = {}
        for name, service in self.services.items():
            if name in scenario.containers:
                yield ("containers", name), "the project has a service of this name"
            for volume in (
                one["source"]
                for one in service.get("volumes", ())
                if one["type"] == "volume" and "source" in one
            ):
                if self.node_of(other := homes.setdefault(volume, name)) != self.node_of(name):
                    yield ("place",), f"{other} and {name} share the volume {volume}: put them on one host"
        whole = self.completed(scenario)
        own = {name: one for service in self.services for name, one in self.containers_of(service).items()}
        for number, step in enumerate(scenario.timeline):
            if isinstance(step, RestartStep) and step.loses_files and step.container in own:
                yield ("timeline", number, "loses_files"), "this is not offered for the services of a project"
        if any(
            "lose-files" in chaos.kinds and own.keys() & set(chaos.containers) for chaos in scenario.chaos
        ):
            yield ("chaos",), "lose-files is not offered for the services of a project"
        yield from problems(replace(whole, compose="", place={}, containers=own | whole.containers))


def _network(network: Mapping[str, Any], hosts: list[str]) -> ScenarioNetwork:
    block, driver = (network.get("ipam", {}).get("config") or [{}])[0], network.get("driver", "bridge")
    if driver == "bridge" and len(hosts) > 1:
        driver = "overlay"
    return ScenarioNetwork(
        driver=driver,
        subnet=block.get("subnet", ""),
        range=block.get("ip_range", ""),
        gateway=block.get("gateway", ""),
        internal=network.get("internal", False),
        options=network.get("driver_opts", {}),
        on=() if driver == "overlay" else (*hosts,),
    )
