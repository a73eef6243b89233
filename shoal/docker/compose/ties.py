"""Finds the settings in a Compose project that work only if certain services run on the same host."""

import posixpath
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from shoal.docker.compose.deploy import Service
from shoal.docker.compose.names import Model, find_replica
from shoal.docker.compose.volumes import named_volumes
from shoal.node.containers.host_paths import emulated_host_path
from shoal.node.model.access import is_path_in_folders
from shoal.node.model.mount import DATA_LABEL, DOCKER_ROOT, RUN, SHARED_MEMORY, SOCKET

NAMESPACE_KEYS = ("network_mode", "pid", "ipc")
_BRIDGE = "com.docker.network.bridge."
_OTHER_GATEWAY = "DefaultGatewayIPv4"
_BRIDGE_DEFAULTS = {
    "enable_icc": ("true", "1"),
    "enable_ip_masquerade": ("true", "1"),
    "gateway_mode_ipv4": ("nat",),
    "host_binding_ipv4": ("0.0.0.0",),  # noqa: S104 - only compared
    "inhibit_ipv4": ("false", "0"),
}
"""The options of a bridge that an overlay lacks, each with the values that change nothing."""


@dataclass(frozen=True, slots=True)
class SameHostRequirement:
    """A group of services that work as intended only if they share a host."""

    services: tuple[str, ...]
    cause: str
    """A sentence that names the Compose key which requires the shared host."""
    effect: str = ""
    """What is different on several hosts; "" if they cannot start there."""
    needs_bridges: bool = False
    """Whether the networks must stay bridges, which requires all containers to be on a single host."""
    is_restriction: bool = False
    """Whether the key forbids something, which several hosts then allow."""

    @property
    def placement_advice(self) -> str:
        """The advice on how to place the services so that they work as intended."""
        names = "all containers" if self.needs_bridges else ", ".join(dict.fromkeys(self.services))
        return f"place {names} on one host"


def same_host_requirements(model: Model) -> Iterator[SameHostRequirement]:
    """Yield each group of a project's services that must share a host."""
    for name in model["services"]:
        for key, other in same_host_dependencies(model, name):
            yield SameHostRequirement((name, other), f"{name} names {other} in {key}")
        yield from _requirements_from_host_access(model, name)
        yield from _requirements_from_data_label(model, name)
    yield from _requirements_from_networks(model)
    yield from _requirements_from_volumes(model)


def same_host_dependencies(model: Model, name: str) -> Iterator[tuple[str, str]]:
    """Yield (Compose key, other service) for each service that must be on the host of service ``name``."""
    service = model["services"][name]
    references = [(key, service.get(key, "")) for key in NAMESPACE_KEYS]
    for source in service.get("volumes_from", ()):
        references.append(
            ("volumes_from", source if source.startswith("container:") else f"service:{source}")
        )
    if is_on_default_bridge(service):
        references += [("links", f"service:{link}") for link in service.get("links", ())]
    for key, reference in references:
        match reference.split(":"):
            case ["service", other, *_] if other in model["services"]:
                yield key, other
            case ["container", container, *_] if replica := find_replica(model, container):
                yield key, replica[0]


def is_on_default_bridge(service: Service) -> bool:
    """Return whether a service is in the network `bridge`, which has no name server."""
    return service.get("network_mode") in ("bridge", "default")


def _requirements_from_data_label(model: Model, name: str) -> Iterator[SameHostRequirement]:
    """Tie a service to those that mount its data folder, a part of it, or a folder around it."""
    services = model["services"]
    folders = [*filter(None, services[name].get("labels", {}).get(DATA_LABEL, "").split(":"))]
    if not folders:
        return
    for target, data in _bind_sources(services[name]).items():
        if not is_path_in_folders(target, *folders):
            continue
        for other, service in services.items():
            if other != name and any(
                is_path_in_folders(source, data) or is_path_in_folders(data, source)
                for source in _bind_sources(service).values()
            ):
                cause = f"{other} mounts the data folder of {name}"
                yield SameHostRequirement((name, other), cause, f"{other} does not see its changes")


def _bind_sources(service: Service) -> dict[str, str]:
    """Return the source of each bind mount, by its target."""
    return {
        mount["target"]: mount["source"] for mount in service.get("volumes", ()) if mount["type"] == "bind"
    }


def _requirements_from_host_access(model: Model, name: str) -> Iterator[SameHostRequirement]:
    services = model["services"]
    service, everything = services[name], tuple(services)
    for source, path in _host_mounts(service).items():
        if path in (SOCKET, RUN) or is_path_in_folders(path, DOCKER_ROOT):
            what = "the Docker socket " if path == SOCKET else ""
            yield SameHostRequirement(
                everything, f"{name} mounts {what}{source}", "it sees only the containers of its host"
            )
    if service.get("use_api_socket"):
        yield SameHostRequirement(
            everything, f"{name} has use_api_socket", "it sees only the containers of its host"
        )
    if service.get("pid") == "host":
        yield SameHostRequirement(
            everything, f"{name} has pid: host", "it sees only the processes of its host"
        )
    if service.get("network_mode") == "host":
        effect = "it does not reach the project's networks, and localhost has only the ports of its host"
        yield SameHostRequirement(everything, f"{name} has network_mode: host", effect, needs_bridges=True)
    if "host-gateway" in str(service.get("extra_hosts")):
        servers = [other for other, settings in services.items() if _listens_on_host(settings)]
        effect = "it finds only the published ports of its own host there"
        yield SameHostRequirement((name, *servers), f"{name} has host-gateway in extra_hosts", effect)
    if _uses_host_shared_memory(service):
        sharing = tuple(other for other, settings in services.items() if _uses_host_shared_memory(settings))
        yield SameHostRequirement(
            sharing, f"{name} has ipc: host or the host's /dev/shm", "each host has its own"
        )
    if is_on_default_bridge(service):
        bridged = tuple(other for other, settings in services.items() if is_on_default_bridge(settings))
        yield SameHostRequirement(
            bridged, f"{name} has network_mode: bridge", "it reaches only the containers of its host"
        )


def _requirements_from_networks(model: Model) -> Iterator[SameHostRequirement]:
    services = model["services"]
    for key, network in model.get("networks", {}).items():
        driver = network.get("driver", "bridge")
        if driver in ("macvlan", "ipvlan"):
            members = tuple(name for name, service in services.items() if key in service.get("networks", ()))
            effect = "each host gives out its addresses by itself, and knows only its own names"
            yield SameHostRequirement(members, f"the network {key} has the driver {driver}", effect)
        elif network.get("enable_ipv6"):
            yield SameHostRequirement(
                tuple(services), f"the network {key} has enable_ipv6", needs_bridges=True
            )
        elif driver == "bridge":
            for change in _settings_of_bridges(network):
                yield SameHostRequirement(
                    tuple(services),
                    f"the network {key} {change}",
                    "that has no effect",
                    needs_bridges=True,
                    is_restriction=True,
                )


def _settings_of_bridges(network: Mapping[str, Any]) -> Iterator[str]:
    """Yield what a network does that only a bridge can."""
    options, blocks = network.get("driver_opts", {}), network.get("ipam", {}).get("config") or ()
    if any(_OTHER_GATEWAY in block.get("aux_addresses", ()) for block in blocks):
        yield f"has {_OTHER_GATEWAY} in aux_addresses"
    for name, defaults in _BRIDGE_DEFAULTS.items():
        value = str(options.get(_BRIDGE + name, defaults[0])).lower()
        if value not in defaults:
            yield f"turns {name} off" if value in ("false", "0") else f"sets {name}"


def _requirements_from_volumes(model: Model) -> Iterator[SameHostRequirement]:
    for key, volume in model.get("volumes", {}).items():
        users = tuple(name for name, service in model["services"].items() if key in named_volumes(service))
        if volume.get("driver_opts", {}).get("type") == "tmpfs" and len(users) > 1:
            cause, effect = f"the volume {key} has driver_opts for a tmpfs", "it is a folder without a size"
            yield SameHostRequirement(users, cause, effect, is_restriction=True)


def _host_mounts(service: Service) -> dict[str, str]:
    """Map the source of each bind mount of a Compose service to its path on the emulated host.

    A source that refers to a path on the user's real machine is mapped to "".
    """
    sources = [mount.get("source", "") for mount in service.get("volumes", ()) if mount["type"] == "bind"]
    return {source: emulated_host_path(posixpath.normpath(source)) for source in sources}


def _listens_on_host(service: Service) -> bool:
    return bool(service.get("ports")) or service.get("network_mode") == "host"


def has_needless_host_ipc(model: Model, name: str) -> bool:
    """Return whether a service has `ipc: host`, and no other service could share that memory."""
    others = (service for other, service in model["services"].items() if other != name)
    return model["services"][name].get("ipc") == "host" and not any(map(_uses_host_shared_memory, others))


def _uses_host_shared_memory(service: Service) -> bool:
    return service.get("ipc") == "host" or SHARED_MEMORY in _host_mounts(service).values()
