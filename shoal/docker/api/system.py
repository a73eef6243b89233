"""The calls for a host as a whole, and what they return."""

from collections.abc import Mapping
from typing import Any

from msgspec import field

from shoal.docker.api.call import Call, Document, json_as, nothing


class ClusterInfo(Document, frozen=True):
    """The settings of a swarm."""

    data_path_port: int = 0


class SwarmInfo(Document, frozen=True):
    """A host's place in its swarm. Only a manager knows ``nodes``, ``managers`` and ``cluster``."""

    node_id: str = field(name="NodeID", default="")
    node_addr: str = ""
    local_node_state: str = ""
    control_available: bool = False
    nodes: int = 0
    managers: int = 0
    cluster: ClusterInfo | None = None


class Plugins(Document, frozen=True):
    """The drivers of a host."""

    network: tuple[str, ...] = ()


class Info(Document, frozen=True):
    """A host, as `docker info` shows it."""

    name: str = ""
    server_version: str = ""
    architecture: str = ""
    containers_running: int = 0
    runtimes: dict[str, Any] = field(default_factory=dict)
    plugins: Plugins = field(default_factory=Plugins)
    swarm: SwarmInfo = field(default_factory=SwarmInfo)


def ping() -> Call[bytes]:
    """Ask whether a host answers."""
    return Call("GET", "/_ping", bytes)


def info() -> Call[Info]:
    """Show a host."""
    return Call("GET", "/info", json_as(Info))


def events(filters: Mapping[str, object]) -> Call[None]:
    """Follow the events of a host. The response never ends, so only attached.follow() can send this."""
    return Call("GET", "/events", nothing).with_query(filters=filters)
