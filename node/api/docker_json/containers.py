"""Builds the JSON of containers for `docker ps` and `docker inspect` (moby: api/types/container)."""

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from ...model import times
from ...model.container import ContainerRecord, Health
from ..timestamps import human_duration
from . import endpoints as endpoint_json
from . import volumes as volume_json
from .endpoints import Endpoints, NetworkId
from .host_config import container_config, effective_network_mode, exposed_ports, host_config

STORAGE_DRIVER = "simulated"
UNNETWORKED = ("host", "none")


@dataclass(frozen=True, slots=True)
class ContainerDetails:
    """A container's record, plus the other data needed to render its JSON."""

    container: ContainerRecord
    endpoints: Endpoints
    network_id: NetworkId
    image_bytes: int
    node: str
    """The host's name."""
    health: Health | None
    now: float
    """Seconds since 1970."""
    linked_names: Sequence[str] = ()
    """The names that other containers' links give to this container, such as "web/store"."""
    written_bytes: int = 0
    """The size of the files that the container's programs have written."""
    exposes_nothing: bool = False
    """Whether no port is shown, because all its networks are internal or use macvlan."""

    @property
    def names_including_link_aliases(self) -> list[str]:
        """The sorted names of the container: its own name, and any names that `--link` gives it.

        For example, "/db" is also called "/web/store" if the container web has `--link db:store`.
        """
        return sorted(f"/{name}" for name in (self.container.name, *self.linked_names))

    @property
    def is_running(self) -> bool:
        """Whether the container is running, paused or restarting. Docker counts all three as running."""
        return self.container.state.status in ("running", "paused", "restarting")


def status_text(container: ContainerRecord, now: float, health: Health | None = None) -> str:
    """Return the STATUS column of `docker ps`, such as "Up 2 minutes (healthy)"."""
    state = container.state
    up = human_duration(now - times.parse_rfc3339(state.started))
    checked = health.status.replace("starting", "health: starting") if health else ""
    ago = f"({state.exit_code}) {human_duration(now - times.parse_rfc3339(state.finished))} ago"
    texts = {
        "created": "Created",
        "running": f"Up {up} ({checked})" if checked else f"Up {up}",
        "paused": f"Up {up} (Paused)",
        "restarting": f"Restarting {ago}",
        "removing": "Removal In Progress",
        "exited": f"Exited {ago}",
        "dead": "Dead",
    }
    return texts[state.status]


def render_container_list_entry(shown: ContainerDetails, *, with_size: bool = False) -> dict[str, Any]:
    """Build one element of GET /containers/json."""
    container = shown.container
    size = {"SizeRootFs": shown.image_bytes + shown.written_bytes}
    if shown.written_bytes:
        size["SizeRw"] = shown.written_bytes
    return {
        "Id": container.id,
        "Names": shown.names_including_link_aliases,
        "Image": container.spec.image,
        "ImageID": container.image_id,
        "Command": _command_line(container.arguments),
        "Created": int(times.parse_rfc3339(container.created)),
        "Ports": ports_for_docker_ps(shown),
        **(size if with_size else {}),
        "Labels": container.spec.labels,
        "State": container.state.status,
        "Status": status_text(container, shown.now, shown.health),
        "HostConfig": {
            "NetworkMode": effective_network_mode(container),
            **({"Annotations": notes} if (notes := container.spec.host_config.get("Annotations")) else {}),
        },
        "NetworkSettings": {
            "Networks": endpoint_json.networks_for_docker_ps(container, shown.endpoints, shown.network_id)
        },
        "Mounts": volume_json.render_mounts(container),
    }


def _command_line(arguments: Sequence[str]) -> str:
    return " ".join(
        f"'{argument}'" if position and " " in argument else argument
        for position, argument in enumerate(arguments)
    )


def ports_for_docker_ps(shown: ContainerDetails) -> list[dict[str, Any]]:
    """List a container's ports for `docker ps`: first the published ports, then the other exposed ports."""
    published = shown.container.state.ports if shown.is_running else ()
    listed = [
        {
            "IP": port.host_address,
            "PrivatePort": port.container_port,
            "PublicPort": port.host_port,
            "Type": port.protocol,
        }
        for port in published
    ]
    names = {f"{port.container_port}/{port.protocol}" for port in published}
    return listed + [
        {"PrivatePort": int(port.partition("/")[0].partition("-")[0]), "Type": port.partition("/")[2]}
        for port in _active_exposed_ports(shown)
        if port not in names
    ]


def _port_map(shown: ContainerDetails) -> dict[str, list[dict[str, str]] | None]:
    """Map each exposed port to the host addresses and ports where it is published."""
    ports: dict[str, list[dict[str, str]] | None] = dict.fromkeys(_active_exposed_ports(shown))
    if not shown.is_running:
        return ports
    for port in shown.container.state.ports:
        name = f"{port.container_port}/{port.protocol}"
        holders = ports.get(name) or []
        ports[name] = [*holders, {"HostIp": port.host_address, "HostPort": str(port.host_port or "")}]
    return ports


def _active_exposed_ports(shown: ContainerDetails) -> list[str]:
    is_networked = shown.endpoints and effective_network_mode(shown.container) not in UNNETWORKED
    if not is_networked or shown.exposes_nothing:
        return []
    return exposed_ports(shown.container)


def render_container_inspect(shown: ContainerDetails, execs: Sequence[str] = ()) -> dict[str, Any]:
    """Build the response to GET /containers/{name}/json. ``execs`` holds the ids of its unfinished execs."""
    container = shown.container
    return {
        "Id": container.id,
        "Created": container.created,
        "Path": container.arguments[0] if container.arguments else "",
        "Args": list(container.arguments[1:]),
        "State": _state_json(shown),
        "Image": container.image_id,
        "ResolvConfPath": "",
        "HostnamePath": "",
        "HostsPath": "",
        "LogPath": "",
        "Name": f"/{container.name}",
        "RestartCount": container.state.restarts,
        "Driver": STORAGE_DRIVER,
        "Platform": "linux",
        "MountLabel": "",
        "ProcessLabel": "",
        "AppArmorProfile": "",
        "ExecIDs": list(execs) or None,
        "HostConfig": host_config(container),
        "GraphDriver": {"Data": None, "Name": STORAGE_DRIVER},
        "Mounts": volume_json.render_mounts(container),
        "Config": container_config(container, shown.node),
        "NetworkSettings": _network_settings(shown),
    }


def _state_json(shown: ContainerDetails) -> dict[str, Any]:
    state = shown.container.state
    return {
        "Status": state.status,
        "Running": shown.is_running,
        "Paused": state.status == "paused",
        "Restarting": state.status == "restarting",
        "OOMKilled": state.out_of_memory,
        "Dead": state.status == "dead",
        "Pid": state.pid,
        "ExitCode": state.exit_code,
        "Error": state.error or state.limitation,
        "StartedAt": state.started,
        "FinishedAt": state.finished,
        **({"Health": _health_json(shown.health)} if shown.health else {}),
    }


def _health_json(health: Health) -> dict[str, Any]:
    log = [
        {"Start": probe.started, "End": probe.ended, "ExitCode": probe.exit_code, "Output": probe.output}
        for probe in health.log
    ]
    return {"Status": health.status, "FailingStreak": health.failures, "Log": log}


def _network_settings(shown: ContainerDetails) -> dict[str, Any]:
    own = not effective_network_mode(shown.container).startswith("container:")
    sandbox = _sandbox_id(shown.container) if shown.is_running and own else ""
    in_host = effective_network_mode(shown.container) == "host"
    key = f"/var/run/docker/netns/{'default' if in_host else sandbox[:12]}"
    return {
        "Bridge": "",
        "SandboxID": sandbox,
        "SandboxKey": key if sandbox else "",
        "Ports": _port_map(shown),
        "HairpinMode": False,
        "LinkLocalIPv6Address": "",
        "LinkLocalIPv6PrefixLen": 0,
        "SecondaryIPAddresses": None,
        "SecondaryIPv6Addresses": None,
        **endpoint_json.default_bridge_fields(shown.endpoints),
        "Networks": endpoint_json.settings_by_network(shown.container, shown.endpoints, shown.network_id),
    }


def _sandbox_id(container: ContainerRecord) -> str:
    """Derive the SandboxID for `docker inspect`: 64 hex digits that change at each start, as in Docker."""
    return hashlib.sha256(f"{container.id} {container.state.started}".encode()).hexdigest()
