"""The calls for the services of a swarm and their tasks, and what they return."""

from collections.abc import Mapping
from typing import Any
from urllib.parse import quote

from msgspec import field

from shoal.docker.api.call import Body, Call, Document, json_as, nothing
from shoal.docker.api.swarm import Identified, Version, VersionedSpec


class ContainerSpec(Document, frozen=True):
    """What the tasks of a service run."""

    image: str = ""


class TaskTemplate(Document, frozen=True):
    """The settings of a service's tasks."""

    container_spec: ContainerSpec = field(default_factory=ContainerSpec)


class ServiceSpec(Document, frozen=True):
    """The settings of a service. ``mode`` has one key, such as "Replicated"."""

    name: str = ""
    labels: dict[str, str] | None = None
    mode: dict[str, Any] = field(default_factory=dict)
    task_template: TaskTemplate = field(default_factory=TaskTemplate)


class ServiceStatus(Document, frozen=True):
    """The numbers of a service's tasks."""

    running_tasks: int = 0
    desired_tasks: int = 0


class UpdateStatus(Document, frozen=True):
    """The state of a service's last update; "" if there was none."""

    state: str = ""


class Service(Identified, frozen=True):
    """A service, as `docker service ls` and `inspect` show it."""

    spec: ServiceSpec = field(default_factory=ServiceSpec)
    service_status: ServiceStatus = field(default_factory=ServiceStatus)
    update_status: UpdateStatus = field(default_factory=UpdateStatus)


class TaskStatus(Document, frozen=True):
    """How far a task has come."""

    state: str = ""
    error: str = field(name="Err", default="")


class Task(Identified, frozen=True):
    """A task, as `docker service ps` shows it."""

    service_id: str = field(name="ServiceID", default="")
    node_id: str = field(name="NodeID", default="")
    created_at: str = ""
    desired_state: str = ""
    status: TaskStatus = field(default_factory=TaskStatus)


def ls(*, status: bool = False, filters: Mapping[str, object] | None = None) -> Call[list[Service]]:
    """List the services. Only with ``status`` do they have the numbers of their tasks."""
    return Call("GET", "/services", json_as(list[Service])).with_query(status=status, filters=filters)


def inspect(name: str) -> Call[Service]:
    """Show a service."""
    return Call("GET", _path_of(name), json_as(Service))


def read_spec(name: str) -> Call[VersionedSpec]:
    """Read the whole spec of a service."""
    return Call("GET", _path_of(name), json_as(VersionedSpec))


def create(spec: Body) -> Call[None]:
    """Create a service."""
    return Call("POST", "/services/create", nothing, spec)


def update(name: str, spec: Body, version: Version, *, rolls_back: bool = False) -> Call[None]:
    """Replace the spec of a service: by ``spec``, or with ``rolls_back`` by its previous one."""
    call = Call("POST", f"{_path_of(name)}/update", nothing, spec)
    return call.with_query(version=version.index, rollback="previous" if rolls_back else None)


def remove(name: str) -> Call[None]:
    """Remove a service."""
    return Call("DELETE", _path_of(name), nothing)


def tasks(filters: Mapping[str, object] | None = None) -> Call[list[Task]]:
    """List the tasks."""
    return Call("GET", "/tasks", json_as(list[Task])).with_query(filters=filters)


def _path_of(name: str) -> str:
    return f"/services/{quote(name)}"
