"""Shows the containers of the project as Compose would have made them, and as the tests have left them."""

import asyncio
import secrets
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Literal

from shoal.docker.compose.names import CLIENT, NAME, PROJECT_LABEL, SERVICE_LABEL, container_name
from shoal.docker.compose.project import DeployableComposeProject
from shoal.node.errors import Conflict

NUMBER_LABEL, ONE_OFF_LABEL = "com.docker.compose.container-number", "com.docker.compose.oneoff"
HANDLES_MAX = 1000
"""A limit for a script that creates services in a loop. Further ones get an error."""


def new_id() -> str:
    """Return a random container id."""
    return secrets.token_hex(32)


def is_of_shoal(name: str, labels: Mapping[str, str] | None) -> bool:
    """Return whether Shoal has started a container, so that the tests see it only through a handle."""
    return name == f"/{CLIENT}" or (labels or {}).get(PROJECT_LABEL) == NAME


@dataclass(slots=True, eq=False, kw_only=True)
class Handle:
    """What the tests take for a container. It leads to ``container``, which outlasts it."""

    container: str
    host: str
    service: str
    number: int
    name: str
    labels: Mapping[str, str] | None = None
    """Those with which the tests have created it; None if they have found it running."""
    status: Literal["created", "running", "exited"] = "running"
    """While it is running, the tests see the state of the container, but not what a fault has done to it."""
    exit_code: int = 0
    id: str = field(default_factory=new_id)
    stopped: asyncio.Event = field(default_factory=asyncio.Event)

    def labels_in(self, project: str, real: Mapping[str, str]) -> dict[str, str]:
        """Return its labels for a client that knows the project by this name."""
        if self.labels is not None:
            return dict(self.labels)
        return {**real, PROJECT_LABEL: project, SERVICE_LABEL: self.service, NUMBER_LABEL: str(self.number)}

    def as_listed(self, project: str, real: Mapping[str, Any]) -> dict[str, Any]:
        """Turn its container's entry in `docker ps` into its own."""
        entry = {**real, "Id": self.id, "Names": [f"/{self.name}"]}
        entry["Labels"] = self.labels_in(project, real["Labels"])
        if self.status != "running":
            status = "Created" if self.status == "created" else f"Exited ({self.exit_code})"
            entry |= {"State": self.status, "Status": status, "Ports": []}
        return entry

    def as_inspected(self, project: str, real: Mapping[str, Any]) -> dict[str, Any]:
        """Turn its container's `docker inspect` into its own."""
        config = {**real["Config"], "Labels": self.labels_in(project, real["Config"]["Labels"])}
        shown = {**real, "Id": self.id, "Name": f"/{self.name}", "Config": config}
        if self.status != "running":
            ended = {"Status": self.status, "Running": False, "Restarting": False, "Pid": 0}
            shown["State"] = {**real["State"], **ended, "ExitCode": self.exit_code}
        return shown


class Handles:
    """The handles of one run of the tests. At first, each container of the project has a running handle."""

    def __init__(self, project: DeployableComposeProject) -> None:
        self._replicas = {
            (service, number): (name, container.on)
            for service in project.services_in_dependency_order
            for number, (name, container) in enumerate(project.containers_of(service).items(), start=1)
        }
        self.hosts = dict(self._replicas.values())
        """The host of each container, in the order of their dependencies."""
        self.all: list[Handle] = []
        self.project_names: dict[str, None] = {project.model["name"]: None}
        """The names by which the tests have called the project."""
        for service, number in self._replicas:
            self.add(service, number, container_name(project.model, service, number))

    def add(self, service: str, number: int, name: str) -> Handle:
        """Add a handle for a replica. Raises Conflict."""
        if len(self.all) >= HANDLES_MAX:
            raise Conflict(f"the tests have created the project's containers {HANDLES_MAX} times")
        container, host = self._replicas[service, number]
        self.all.append(Handle(container=container, host=host, service=service, number=number, name=name))
        return self.all[-1]

    def running_for(self, container: str) -> list[Handle]:
        """Return the running handles that lead to a container."""
        return [handle for handle in self.all if (handle.container, handle.status) == (container, "running")]

    def has_successor(self, handle: Handle) -> bool:
        """Return whether Compose has created another handle for the same container, to replace this one."""
        return any(other.container == handle.container and other is not handle for other in self.all)

    def find(self, term: str) -> Handle | None:
        """Find a handle by its name, or by the start of its id."""
        term = term.removeprefix("/")
        for handle in self.all:
            usual = [f"{project}-{handle.service}-{handle.number}" for project in self.project_names]
            if term == handle.name or (handle.labels is None and term in usual):
                return handle
        # A short name such as db is also hexadecimal, and would now and then be the start of a random id.
        return next((handle for handle in self.all if len(term) > 3 and handle.id.startswith(term)), None)
