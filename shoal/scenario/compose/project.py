"""Decides how a Compose project becomes part of a scenario. shoal/cluster/testbed/compose.py runs it.

The container of a service has the service's name, so steps can name it. Services on several hosts get overlay
networks. One more container, `client`, is in all networks: it has ping and wget, which many images lack.
"""

from __future__ import annotations

import dataclasses
import graphlib
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any, TypeVar, cast

from msgspec import Struct
from msgspec.structs import replace

from shoal.scenario.compose import deploy
from shoal.scenario.compose.replicas import ALL, Replicas, steps_for, with_replicas
from shoal.scenario.docker.commands import PlacedContainer
from shoal.scenario.docker.container_body import FOREVER
from shoal.scenario.schema.containers import Folders, ScenarioContainer, ScenarioNetwork
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.programs import node_names
from shoal.scenario.validation import data_folders
from shoal.scenario.validation.problems import Problem, problems

NO_IPV6_ON_OVERLAYS = (
    "the network {} has enable_ipv6 and is an overlay, where IPv6 does not work, as in Docker: "
    "place all services on one host, or remove enable_ipv6"
)
NAME = "play"
"""The Compose project name of a run. It is not the user's, because its volumes are removed at the end."""
CLIENT = "client"
_BASE = re.compile(r"""(?:\bFROM\s+(?:--\S+\s+)*|\bfrom=|\bARG\s+\w+=)"?([^\s,"]+)""", re.IGNORECASE)
"""Matches what may be an image name in a Dockerfile: after FROM, --from= or ARG name=."""
_NAMING = ("container", "containers", "to", "source", "addresses", "runs_in")
"""The fields of a scenario that can name containers."""

Part = TypeVar("Part")


@dataclass(frozen=True, slots=True)
class Project:
    """A Compose project: ``model`` is from `docker compose config`; ``place`` is as in a scenario."""

    model: Mapping[str, Any]
    place: Mapping[str, str | tuple[str, ...]]
    nodes: tuple[str, ...] = dataclasses.field(default=("node-1", "node-2", "node-3"), kw_only=True)
    data: Mapping[str, Folders] = dataclasses.field(default_factory=dict, kw_only=True)

    @classmethod
    def of(cls, model: Mapping[str, Any], scenario: Scenario) -> Project:
        """Return the project as a scenario places it."""
        return cls(model, scenario.place, nodes=node_names(scenario), data=scenario.data)

    @property
    def services(self) -> dict[str, Any]:
        """All services, each after those that it depends on."""
        every = self.model.get("services", {})
        order = graphlib.TopologicalSorter({name: one.get("depends_on", ()) for name, one in every.items()})
        return {name: every[name] for name in order.static_order() if name in every}

    def hosts_of(self, service: str) -> list[str]:
        """Return the host of each replica of a service: as `place` says, or else as its `deploy` does."""
        every = self.model.get("services", {})
        homes = deploy.homes(every.get(service, {}), _listed(self.place.get(service, ())), self.nodes)
        for number in range(len(homes)):
            if (name := f"{service}-{number + 1}") in self.place and name not in every:
                homes[number] = next(iter(_listed(self.place[name])), homes[number])
        return homes

    def node_of(self, service: str) -> str:
        """Return the host of a service's first replica."""
        return next(iter(self.hosts_of(service)), self.nodes[0])

    def containers_of(self, service: str) -> dict[str, ScenarioContainer]:
        """Return a service's containers by name: web, and with more replicas web-2, web-3 ..."""
        restart = deploy.restart_policy(self.services[service])
        data = data_folders.folders_of(self.model["services"], self.data, service)
        return {
            f"{service}-{number + 1}" if number else _first(service): ScenarioContainer(
                on=host, restart=restart, data=data
            )
            for number, host in enumerate(self.hosts_of(service))
        }

    def placed(self, service: str, container: ScenarioContainer) -> PlacedContainer:
        """Return the record of a started container. Unless its restart policy keeps it up, it may exit."""
        networks = [f"{NAME}_{key}" for key in self.services[service].get("networks", ())]
        stays = container.restart in ("always", "unless-stopped")
        return PlacedContainer(container.on, container, networks, expected=stays, service=service)

    def completed(self, scenario: Scenario) -> Scenario:
        """Return the scenario with the project's networks and the `client` container added."""
        networks = {
            f"{NAME}_{key}": _network(network, _hosts(self, scenario))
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
        scenario = _renamed(scenario, {name: _first(name) for name in self.services if _first(name) != name})
        return replace(
            scenario, networks=networks | scenario.networks, containers=containers | scenario.containers
        )

    def warnings(self) -> Iterator[str]:
        """Yield a warning for each service with keys under `deploy` that have no effect on the run."""
        for name, service in self.services.items():
            hosts = sorted({*self.hosts_of(name)})
            if keys := deploy.without_effect(service):
                yield f"{name} is no swarm service here, so these keys have no effect: {', '.join(keys)}"
            if replaced := deploy.foreign_constraints(service):
                yield f"{name} runs on {', '.join(hosts)}, as place says, instead of {', '.join(replaced)}"
            for volume in _volumes(service) if len(hosts) > 1 else ():
                yield f"{name} runs on several hosts, and each has a volume {volume} of its own"

    def builds_on(self, node: str, dockerfiles: Mapping[str, str]) -> list[str]:
        """Return the services whose images a host must build, each after those that its Dockerfile uses."""
        makers = {
            tag.removesuffix(":latest"): name
            for name, service in self.services.items()
            if "build" in service
            for tag in (self._image_of(name), *service["build"].get("tags", ()))
        }

        def needed(image: str, seen: tuple[str, ...]) -> Iterator[str]:
            if (maker := makers.get(image.removesuffix(":latest"))) and maker not in seen:
                arguments = self.services[maker]["build"].get("args", {}).values()
                for base in (*_BASE.findall(dockerfiles.get(maker, "")), *filter(None, arguments)):
                    yield from needed(base, (*seen, maker))
                yield maker

        images = (self._image_of(name) for name in self.services if node in self.hosts_of(name))
        return list(dict.fromkeys(maker for image in images for maker in needed(image, ())))

    def _image_of(self, service: str) -> str:
        """Return a service's image name. A built one keeps its name, since other services may refer to it."""
        return str(self.services[service].get("image") or f"{self.model['name']}-{service}")

    def _links(self) -> Iterator[tuple[str, str, str]]:
        """Yield (network, alias, target service) for each `links` entry that has an alias."""
        every = self.services
        for service in every.values():
            for target, _, alias in (link.partition(":") for link in service.get("links", ())):
                for key in every.get(target, {}).get("networks", ()):
                    if alias not in ("", target) and key in service.get("networks", ()):
                        yield key, alias, target

    def _service(self, name: str) -> dict[str, Any]:
        own = self.services[name]
        service = _without(own, "depends_on", "container_name", "profiles", "links")
        if "build" in own:
            service |= {"image": self._image_of(name), "build": _without(own["build"], "cache_from")}
        if "deploy" in own:
            service["deploy"] = deploy.for_compose(own)
        for key, options in own.get("networks", {}).items():
            more = [alias for network, alias, target in self._links() if (network, target) == (key, name)]
            more += [own["container_name"]] if "container_name" in own else []
            if more:
                aliases = list(dict.fromkeys([*(options or {}).get("aliases", ()), *more]))
                service["networks"] = {**service["networks"], key: {**(options or {}), "aliases": aliases}}
        return data_folders.with_data(service, data_folders.folders_of(self.services, self.data, name))

    def file(self) -> dict[str, Any]:
        """Return the Compose file for the hosts. The scenario creates networks and waits for dependencies."""
        return {
            **self.model,
            "name": NAME,
            "services": {name: self._service(name) for name in self.services},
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
        for problem in self._place_problems():
            yield problem
            return  # all else depends on the hosts
        for key, network in self.model.get("networks", {}).items():
            if network.get("enable_ipv6") and _network(network, _hosts(self, scenario)).driver == "overlay":
                yield ("compose",), NO_IPV6_ON_OVERLAYS.format(key)
        yield from self._dependency_problems()
        homes: dict[str, str] = {}
        for name, service in self.services.items():
            if name in scenario.containers:
                yield ("containers", name), "the project has a service of this name"
            if "dockerfile_inline" in service.get("build", ()):  # Compose would build the file Dockerfile
                yield ("compose",), f"{name} has dockerfile_inline, which needs BuildKit: put it into a file"
            for volume in _volumes(service):
                if _are_apart(self, other := homes.setdefault(volume, name), name):
                    yield ("place",), f"{other} and {name} share the volume {volume}: put them on one host"
        replicas = replica_names(self)
        whole = self.completed(with_replicas(scenario, replicas))
        own = {name: one for service in self.services for name, one in self.containers_of(service).items()}
        yield from data_folders.wrong_services(self.services, self.data)
        whole = replace(whole, compose="", place={}, data={}, containers=own | whole.containers)
        in_file = [number for number, step in enumerate(scenario.timeline) for _ in steps_for(step, replicas)]
        for path, reason in problems(whole):
            match path:
                case ("timeline", int(number), *rest):
                    yield ("timeline", in_file[number], *rest), reason
                case _:
                    yield path, reason

    def _place_problems(self) -> Iterator[Problem]:
        every = self.services
        replicas = {f"{name}-{n + 1}" for name in every for n in range(len(self.hosts_of(name)))}
        for name, nodes in self.place.items():
            if name not in (*every, CLIENT, *replicas):
                known = ", ".join(
                    one for service in every for one in self.containers_of(service) or (service,)
                )
                yield ("place", name), f'there is no service "{name}": the project has {known}'
            if not nodes or (name not in every and len(_listed(nodes)) > 1):
                yield ("place", name), f"name {'a' if name in every else 'one'} host for {name}"
            for node in _listed(nodes):
                if node not in self.nodes:
                    yield ("place", name), f'there is no node "{node}" in this scenario'
        for name, service in every.items():
            placed = _listed(self.place.get(name, ()))
            for reason in deploy.problems(name, service, placed, self.hosts_of(name), self.nodes):
                yield ("place", name) if placed else ("compose",), reason

    def _dependency_problems(self) -> Iterator[Problem]:
        """Yield errors for namespaces or volumes shared across hosts, and for clashing link aliases."""
        for name, service in self.services.items():
            for key, other in _partners(service):
                if other in self.services and _are_apart(self, other, name):
                    yield ("place",), f"{name} names {other} in {key}: put them on one host"
        meant = {(key, name): name for name, one in self.services.items() for key in one.get("networks", ())}
        for key, alias, target in self._links():
            if (other := meant.setdefault((key, alias), target)) != target:
                yield ("compose",), f'"{alias}" means both {other} and {target}: give the link another name'


def replica_names(project: Project) -> Replicas:
    """Return the containers that each name such as `web-*` stands for."""
    return {
        name + ALL: tuple(project.containers_of(name)) for name in project.services if project.hosts_of(name)
    }


def portable_image_names(project: Project) -> dict[str, str]:
    """Return another name for each built image that is named after the project, and so after its folder."""
    made = project.file()["services"]
    return {
        made[name]["image"]: f"{NAME}-{name}"
        for name, service in project.services.items()
        if "image" not in service
    }


def portable(project: Project) -> dict[str, Any]:
    """Return the model for hosts that have all images, without the names that come from its folder."""
    made, renamed = project.file()["services"], portable_image_names(project)
    model = {**project.model, "name": NAME, "services": {}}
    for name, service in project.model["services"].items():
        image = made[name]["image"]
        model["services"][name] = _without(
            service, "build", "pull_policy", "develop", "env_file", "label_file"
        )
        model["services"][name]["image"] = renamed.get(image.removesuffix(":latest"), image)
    for kind in {"networks", "volumes", "secrets", "configs"} & model.keys():
        model[kind] = {
            key: entry if entry.get("external") else {**entry, "name": f"{NAME}_{key}"}
            for key, entry in model[kind].items()
        }
    return model


def _hosts(project: Project, scenario: Scenario) -> list[str]:
    """Return the hosts that have a container of the project or of the scenario."""
    own = {host for name in (*project.services, CLIENT) for host in project.hosts_of(name)}
    return sorted(own | {one.on for one in scenario.containers.values()})


def _are_apart(project: Project, one: str, other: str) -> bool:
    """Return whether one of two services has a host that the other lacks."""
    hosts = {*project.hosts_of(one)}, {*project.hosts_of(other)}
    return all(hosts) and hosts[0] != hosts[1]


def _listed(nodes: str | tuple[str, ...]) -> tuple[str, ...]:
    return (nodes,) if isinstance(nodes, str) else nodes


def _volumes(service: Mapping[str, Any]) -> list[str]:
    """Return the named volumes of a service."""
    return [
        one["source"] for one in service.get("volumes", ()) if one["type"] == "volume" and "source" in one
    ]


def _first(service: str) -> str:
    """Return the name of the first container of a service. Docker refuses names of one character."""
    return service if len(service) > 1 else f"{service}-1"


def _renamed(part: Part, names: Mapping[str, str], field: str = "") -> Part:
    """Return a part of a scenario with containers renamed. ``field`` is the part's key in its parent."""
    changed: Any = part
    match part:
        case Struct() if names:
            changed = replace(
                part, **{key: _renamed(getattr(part, key), names, key) for key in part.__struct_fields__}
            )
        case dict():
            changed = {key: _renamed(value, names) for key, value in part.items()}
        case tuple():
            changed = tuple(
                names.get(one, one) if isinstance(one, str) and field in _NAMING else _renamed(one, names)
                for one in part
            )
        case str() if field in _NAMING and field != "to":  # a single `to` is a name for DNS: the service's
            changed = names.get(part, part)
    return cast(Part, changed)


def _partners(service: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield (key, other service) for each service whose namespace or volumes this one shares."""
    for key in ("network_mode", "pid", "ipc"):
        if service.get(key, "").startswith("service:"):
            yield key, service[key].removeprefix("service:")
    for source in service.get("volumes_from", ()):
        yield "volumes_from", source.partition(":")[0]


def _without(mapping: Mapping[str, Any], *keys: str) -> dict[str, Any]:
    return {key: value for key, value in mapping.items() if key not in keys}


def _network(network: Mapping[str, Any], hosts: list[str]) -> ScenarioNetwork:
    blocks, driver = network.get("ipam", {}).get("config") or [], network.get("driver", "bridge")
    has_ipv6 = network.get("enable_ipv6", False)
    block: Mapping[str, str] = next((one for one in blocks if ":" not in one.get("subnet", "")), {})
    block6: Mapping[str, str] = next((one for one in blocks if has_ipv6 and ":" in one.get("subnet", "")), {})
    if driver == "bridge" and len(hosts) > 1:
        driver = "overlay"
    return ScenarioNetwork(
        driver=driver,
        subnet=block.get("subnet", ""),
        range=block.get("ip_range", ""),
        gateway=block.get("gateway", ""),
        enable_ipv4=network.get("enable_ipv4", True),
        enable_ipv6=has_ipv6,
        subnet6=block6.get("subnet", ""),
        range6=block6.get("ip_range", ""),
        gateway6=block6.get("gateway", ""),
        internal=network.get("internal", False),
        options=network.get("driver_opts", {}),
        on=() if driver == "overlay" else (*hosts,),
    )
