"""The calls for a swarm, its nodes and its secrets, and what they return."""

from base64 import b64encode
from typing import Any
from urllib.parse import quote

from msgspec import field

from shoal.docker.api.call import Body, Call, Document, json_as, nothing


class Version(Document, frozen=True):
    """Counts the changes of an object. An update names the version that it is based on."""

    index: int = 0


class VersionedSpec(Document, frozen=True):
    """The whole spec of a node or a service, to be changed and written back."""

    version: Version = field(default_factory=Version)
    spec: dict[str, Any] = field(default_factory=dict)


class Identified(Document, frozen=True):
    """An object of a swarm."""

    id: str = field(name="ID", default="")


class NodeDescription(Document, frozen=True):
    """What a node says about itself."""

    hostname: str = ""


class NodeStatus(Document, frozen=True):
    """Whether a node is "ready" or "down"."""

    state: str = ""


class Node(Identified, frozen=True):
    """A node, as `docker node ls` shows it."""

    description: NodeDescription = field(default_factory=NodeDescription)
    status: NodeStatus = field(default_factory=NodeStatus)


def inspect() -> Call[Identified]:
    """Show the swarm. Only a manager does."""
    return Call("GET", "/swarm", json_as(Identified))


def nodes() -> Call[list[Node]]:
    """List the nodes."""
    return Call("GET", "/nodes", json_as(list[Node]))


def read_node_spec(name: str) -> Call[VersionedSpec]:
    """Read the role, the availability and the labels of a node."""
    return Call("GET", f"/nodes/{quote(name)}", json_as(VersionedSpec))


def update_node(name: str, spec: Body, version: Version) -> Call[None]:
    """Replace the spec of a node."""
    return Call("POST", f"/nodes/{quote(name)}/update", nothing, spec).with_query(version=version.index)


def remove_node(name: str, *, force: bool = False) -> Call[None]:
    """Remove a node from the swarm: with ``force``, even if it is up."""
    return Call("DELETE", f"/nodes/{quote(name)}", nothing).with_query(force=force)


def create_secret(name: str, data: bytes) -> Call[Identified]:
    """Create a secret."""
    body = {"Name": name, "Data": b64encode(data).decode()}
    return Call("POST", "/secrets/create", json_as(Identified), body)


def inspect_secret(name: str) -> Call[Identified]:
    """Show a secret, without its data."""
    return Call("GET", f"/secrets/{quote(name)}", json_as(Identified))


def remove_secret(name: str) -> Call[None]:
    """Remove a secret."""
    return Call("DELETE", f"/secrets/{quote(name)}", nothing)
