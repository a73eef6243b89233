"""The calls for networks, and what they return."""

from typing import Literal
from urllib.parse import quote

from msgspec import field

from shoal.docker.api.call import Body, Call, Document, json_as, nothing


class Subnet(Document, frozen=True):
    """A block of addresses of a network."""

    gateway: str = ""


class Ipam(Document, frozen=True):
    """How a network assigns addresses."""

    config: tuple[Subnet, ...] | None = None


class Network(Document, frozen=True):
    """A network, as `docker network ls` and `inspect` show it."""

    id: str = ""
    name: str = ""
    driver: str = ""
    scope: str = ""
    ipam: Ipam = field(name="IPAM", default_factory=Ipam)


def ls() -> Call[list[Network]]:
    """List the networks."""
    return Call("GET", "/networks", json_as(list[Network]))


def inspect(name: str, *, scope: str = "") -> Call[Network]:
    """Show a network. A worker shows an overlay that it does not use only with the scope "swarm"."""
    return Call("GET", _path_of(name), json_as(Network)).with_query(scope=scope)


def create(body: Body) -> Call[None]:
    """Create a network."""
    return Call("POST", "/networks/create", nothing, body)


def remove(name: str) -> Call[None]:
    """Remove a network."""
    return Call("DELETE", _path_of(name), nothing)


def change_connection(name: str, action: Literal["connect", "disconnect"], container: str) -> Call[None]:
    """Connect a container to a network, or disconnect it."""
    return Call("POST", f"{_path_of(name)}/{action}", nothing, {"Container": container})


def _path_of(name: str) -> str:
    return f"/networks/{quote(name, safe='')}"
