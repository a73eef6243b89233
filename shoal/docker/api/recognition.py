"""Tells what a request means, for code that passes on the requests of others, such as those of a script."""

import re
from typing import Literal
from urllib.parse import unquote

type Kind = Literal["services", "secrets", "networks", "containers"]

_CREATED: dict[str, Kind] = {
    "/services/create": "services",
    "/secrets/create": "secrets",
    "/networks/create": "networks",
    "/containers/create": "containers",
}
_NODE_UPDATE = re.compile(r"/nodes/([^/]+)/update")
_MEMBERSHIP = re.compile(r"/swarm/(init|join|leave)|^DELETE (/v[\d.]+)?/nodes/")
_STORAGE = re.compile(r"^(/v[\d.]+)?/(volumes|images|secrets|configs)/")


def created_kind(path: str) -> Kind | None:
    """Return the kind of object that a request creates; None for any other request."""
    return _CREATED.get(path.partition("?")[0])


def updated_node(method: str, path: str) -> str | None:
    """Return the name or id of the node whose spec a request replaces; None for any other request."""
    update = _NODE_UPDATE.fullmatch(path.partition("?")[0])
    return unquote(update[1]) if update and method == "POST" else None


def removes_ingress(method: str, path: str) -> bool:
    """Return whether a request removes the network of the routing mesh."""
    return method == "DELETE" and path.partition("?")[0] == "/networks/ingress"


def changes_membership(method: str, path: str) -> bool:
    """Return whether a request adds a host to a swarm, or takes one out."""
    return _MEMBERSHIP.search(f"{method} {path}") is not None


def concerns_storage(path: str) -> bool:
    """Return whether a request is about stored things, and so changes no container, service or network."""
    return _STORAGE.search(path) is not None


def grace_of_stop_s(path: str) -> int | None:
    """Return the grace period that a request to stop a container names; None for any other request."""
    _, is_stop, grace = path.partition("/stop?t=")
    return int(grace) if is_stop and grace.isdecimal() else None
