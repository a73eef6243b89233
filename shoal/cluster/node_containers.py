"""Lists the containers of a cluster's nodes, and finds them by the names that users give."""

from collections.abc import Sequence

from shoal.cluster.record import NodeEntry
from shoal.docker import api
from shoal.docker.api.client import EngineClient
from shoal.docker.api.containers import ListedContainer
from shoal.docker.api.errors import EngineApiError

LISTING_S = 2.0
"""The timeout for listing containers."""


def list_node_containers(entry: NodeEntry, *, ended: bool = False) -> list[ListedContainer] | None:
    """List a node's containers, oldest first; None if the node does not respond.

    With ``ended``, include stopped containers.
    """
    if entry.why_not_running():
        return None
    try:
        listed = EngineClient(entry.config.socket_path, LISTING_S).send(api.containers.ps(ended=ended))
    except EngineApiError:
        return None
    return sorted(listed, key=lambda container: container.created)


def task_and_service_names(container: ListedContainer) -> tuple[str, ...]:
    """Return the names of the swarm task and service that a container runs, such as ("web.1", "web").

    If the task has no slot number, as in a global service, return only the service's name: ("web",). Return
    an empty tuple if the container does not belong to a service.
    """
    labels = container.labels
    service = labels.get("com.docker.swarm.service.name", "")
    if not service:
        return ()
    slot = labels["com.docker.swarm.task.name"].removeprefix(f"{service}.").partition(".")[0]
    return (f"{service}.{slot}", service) if slot.isdecimal() else (service,)


def resolve_container_names(name: str, listed: Sequence[ListedContainer]) -> tuple[str, ...]:
    """Return the names of the containers in ``listed`` that a container, task or service name refers to.

    If no container matches, return a tuple with just ``name``.
    """
    if any(container.name == name for container in listed):
        return (name,)
    return tuple(container.name for container in listed if name in task_and_service_names(container)) or (
        name,
    )
