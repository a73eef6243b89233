"""Decides how a Compose project becomes part of a scenario. shoal/engines/live/compose/ runs it.

The container of a service has the service's name, so steps can name it. Services on several hosts get overlay
networks. One more container, `client`, is in all networks: it has ping and wget, which many images lack.
"""

import dataclasses
import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from shoal.docker.compose import deploy
from shoal.docker.compose.host_services import service_definition_for_host, unsupported_log_driver
from shoal.docker.compose.idle import with_services_enabled
from shoal.docker.compose.names import (
    CLIENT,
    NAME,
    image_of,
    run_name,
)
from shoal.docker.compose.placed import ComposeProjectOnHosts
from shoal.docker.compose.problems import project_problems
from shoal.docker.compose.ties import SameHostRequirement, has_needless_host_ipc, same_host_requirements
from shoal.docker.compose.volumes import named_volumes, volume_with_prefixed_name
from shoal.scenario.schema.declared import node_names
from shoal.scenario.schema.model import Scenario
from shoal.scenario.validation.durability import watches_volumes
from shoal.scenario.validation.problems import Problem

_BASE = re.compile(r"""(?:\bFROM\s+(?:--\S+\s+)*|\bfrom=|\bARG\s+\w+=)"?([^\s,"]+)""", re.IGNORECASE)
"""Matches what may be an image name in a Dockerfile: after FROM, --from= or ARG name=."""


class DeployableComposeProject(ComposeProjectOnHosts):
    """A Compose project whose services are assigned to hosts.

    It generates the Compose file that the hosts run, and warnings about differences from plain Docker.
    """

    @classmethod
    def from_compose_model(cls, model: Mapping[str, Any], scenario: Scenario) -> DeployableComposeProject:
        """Create the project from its Compose configuration and a scenario's hosts and data folders."""
        model = _with_restarts_on_failure(
            with_services_enabled(model, scenario.idle), scenario.restart_on_failure
        )
        project = cls(
            model, scenario.place, nodes=node_names(scenario), data=scenario.data, idle=scenario.idle
        )
        return project.with_watched_volumes() if watches_volumes(scenario) else project

    def with_watched_volumes(self) -> DeployableComposeProject:
        """Return the project in which a power failure reaches each volume that belongs to the run and a host.

        It does not reach external volumes, which have the user's own files, nor a service with empty `data`.
        """
        services, shared = self.model["services"], self.shared_volumes()
        without_data = [name for name, folders in self.data.items() if not folders and name in services]
        left_out = {*shared, *(key for name in without_data for key in named_volumes(services[name]))}
        names = tuple(
            run_name(key)
            for key, volume in self.model.get("volumes", {}).items()
            if key not in left_out and not (volume.get("external") or volume.get("driver_opts"))
        )
        watched = {name: names for name in services if name not in without_data}
        return dataclasses.replace(self, watched_volumes=watched)

    def find_scenario_errors(self, scenario: Scenario) -> Iterator[Problem]:
        """Validate a scenario against this Compose project, and yield (path, message) for each error."""
        for key, names in {"idle": self.idle, "restart_on_failure": scenario.restart_on_failure}.items():
            for name in (name for name in names if name not in self.model["services"]):
                yield (key,), f'there is no service "{name}": name a service of the Compose project'
        yield from project_problems(self, scenario)

    def multi_host_notes(self, scenario: Scenario) -> Iterator[str]:
        """Yield a note for each Compose feature that behaves differently when services span several hosts."""
        for volume in self.shared_volumes():
            yield (
                f"the volume {volume} is shared storage: "
                f"{', '.join(self.services_mounting_volume(volume))} see the same "
                "files on different hosts, and neither a partition nor a lost host takes them away"
            )
        for tie in same_host_requirements(self.model):
            if tie.effect and len(_hosts_of_services_to_colocate(self, tie, scenario)) > 1:
                yield (
                    f"{tie.cause}, and on several hosts {tie.effect}: if that matters, {tie.placement_advice}"
                )

    def compatibility_warnings(self) -> Iterator[str]:
        """Yield a warning for each key of a service that is ignored, or acts differently than in Docker."""
        shared = self.shared_volumes()
        for name, service in self.services_in_dependency_order.items():
            hosts = sorted({*self.hosts_of(name)})
            if keys := deploy.ignored_keys(service):
                yield f"{name} is no swarm service here, so these keys have no effect: {', '.join(keys)}"
            if replaced := deploy.unsupported_constraints(service):
                yield f"{name} runs on {', '.join(hosts)}, as place says, instead of {', '.join(replaced)}"
            for volume in named_volumes(service):
                if len(hosts) > 1 and volume not in shared:
                    yield f"{name} runs on several hosts, and each has a volume {volume} of its own"
            if has_needless_host_ipc(self.model, name):
                yield f"{name} runs without ipc: host, since no other service would share that memory"
            if driver := unsupported_log_driver(service):
                yield f"{name} logs to json-file, because emulated hosts lack the log driver {driver}"
            if CLIENT not in self.services_in_dependency_order and CLIENT in (
                service.get("container_name"),
                service.get("hostname"),
            ):
                yield f"the name {CLIENT} resolves to both {name} and the container that Shoal adds"

    def services_to_build_on_host(self, node: str, dockerfiles: Mapping[str, str]) -> list[str]:
        """Return the Compose services whose images must be built on a host, with base images first."""
        makers = {
            tag.removesuffix(":latest"): name
            for name, service in self.services_in_dependency_order.items()
            if "build" in service
            for tag in (image_of(self.model, name), *service["build"].get("tags", ()))
        }

        def needed(image: str, seen: tuple[str, ...]) -> Iterator[str]:
            if (maker := makers.get(image.removesuffix(":latest"))) and maker not in seen:
                arguments = self.services_in_dependency_order[maker]["build"].get("args", {}).values()
                for base in (*_BASE.findall(dockerfiles.get(maker, "")), *filter(None, arguments)):
                    yield from needed(base, (*seen, maker))
                yield maker

        images = (
            image_of(self.model, name)
            for name in self.services_in_dependency_order
            if node in self.hosts_of(name)
        )
        return list(dict.fromkeys(maker for image in images for maker in needed(image, ())))

    def compose_file_for_hosts(self) -> dict[str, Any]:
        """Return the content of the Compose file that the emulated hosts run.

        Its networks are external and it has no `depends_on`, because Shoal handles both itself.
        """
        return {
            **self.model,
            "name": NAME,
            "services": {
                name: service_definition_for_host(self, name) for name in self.services_in_dependency_order
            },
            "networks": {
                key: {"name": run_name(key), "external": True} for key in self.model.get("networks", ())
            },
            "volumes": {
                key: volume_with_prefixed_name(key, volume)
                for key, volume in self.model.get("volumes", {}).items()
            },
        }


def _hosts_of_services_to_colocate(
    project: ComposeProjectOnHosts, tie: SameHostRequirement, scenario: Scenario
) -> set[str]:
    """Return the hosts of all containers that a same-host requirement applies to."""
    if tie.needs_bridges:
        return {*project.hosts_with_containers(scenario)}
    return {host for name in tie.services for host in project.hosts_of(name)}


def _with_restarts_on_failure(model: Mapping[str, Any], names: Collection[str]) -> Mapping[str, Any]:
    """Give these services `restart: on-failure`, unless they have a restart policy."""
    services = dict(model["services"])
    for name, service in model["services"].items():
        has_policy = service.get("restart", "no") != "no" or "restart_policy" in service.get("deploy", {})
        if name in names and not has_policy:
            services[name] = {**service, "restart": "on-failure"}
    return {**model, "services": services}
