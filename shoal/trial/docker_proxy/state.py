"""Holds what the routes of the tests' engine share."""

import asyncio
import math
import os
import time
from collections import deque
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from shoal.docker import api
from shoal.docker.api.forwarding import Hosts
from shoal.docker.compose.names import PROJECT_LABEL
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.deployment.tracker import ContainerHooks
from shoal.engines.live.compose.private_copies import PrivateCopies
from shoal.engines.live.compose.runner import COMPLETED
from shoal.node import errors
from shoal.node.api import filters
from shoal.node.api.http import Request
from shoal.node.model.gaps import Gap
from shoal.trial.docker_proxy.declaration import Declarations
from shoal.trial.docker_proxy.execs import ServiceExecs
from shoal.trial.docker_proxy.handles import Handle, Handles, is_of_shoal

NOTES_MAX = 20
"""Notes go into the result, and a script can cause one with each command. Further ones are left out."""
STOPS_MAX = 1000
MOUNTED_PATHS_MAX = 1000
NAMES_MAX = 100
"""Some tests invent a project name for each command. The name that was used longest ago is forgotten."""


@dataclass(slots=True, kw_only=True)
class EngineSettings:
    """What the engine needs from the deployment of the project."""

    project: DeployableComposeProject
    deployed: DeployableComposeProject
    """The project with the private copies of its data in place of the user's folders."""
    private_copies: Callable[[], PrivateCopies | None] = lambda: None
    """Returns the copies of the latest start."""
    declarations: Declarations
    add_notes: Callable[..., None]
    take_image: Callable[[str, str], None]
    """Brings an image to a host, if the user's engine has it or if it is imitated there. It blocks."""
    variables_for: Callable[[Sequence[str], str], Mapping[str, str]] = lambda *_: {}
    """Returns further variables for a process of the tests, given its environment and service container."""
    mounts: Sequence[Mapping[str, Any]] = ()
    """Further mounts for the containers of the tests."""
    view_copies: Mapping[Path, Path] | None = None
    """For each folder of the user, the copy that tests in a view see there; None without a view."""
    record_gap: Callable[[Gap], None] = lambda _: None
    ignoring_reads: Callable[[], AbstractContextManager[None]] = nullcontext
    """Returns a context in which reading the user's files does not count as a look at a service's results."""
    is_held_down: Callable[[str], bool] = lambda _: False
    """Returns whether a fault keeps a container of the project, or its host, down or frozen."""
    copy_files: Callable[[str], Awaitable[None]] = ContainerHooks().copy_files
    """Gives a container that has been replaced its secrets and configs again. Raises EngineApiError."""
    find_written_mount: Callable[[float], str] = lambda _: ""
    """Names a mount of a service that has changed since a time (Unix seconds); "" if none has. It blocks."""
    have_tests_called: Callable[[float], bool] = lambda _: False
    """Returns whether the tests have called the project since a time on the event loop's clock."""


@dataclass(slots=True)
class Changes:
    """What the tests have stopped and removed in one run. Times are on the event loop's clock."""

    waiting_stops: dict[str, Request] = field(default_factory=dict)
    """The request for each container whose stop nobody has looked at yet."""
    waiting_since: float = math.inf
    is_state_watched: bool = False
    """Whether such a stop is one of `stop` or `kill`, after which tests may ask for exit codes and logs."""
    removed: dict[str, bool] = field(default_factory=dict)
    """The containers that wait to be replaced, and whether each keeps its anonymous volumes."""
    removed_volumes: set[str] = field(default_factory=set)
    stopped_at: dict[str, float] = field(default_factory=dict)
    """When each container has really been stopped for the first time."""
    stops: deque[tuple[str, float]] = field(default_factory=lambda: deque(maxlen=STOPS_MAX))
    """The latest real stops."""
    down: set[str] = field(default_factory=set)
    """The containers that have really been stopped or replaced, and not started since."""
    started: set[str] = field(default_factory=set)
    """The containers that the tests have asked to start."""
    latest_starter: int = 0
    """The process that has last asked for a start."""
    has_used_project: bool = False
    began: float = field(default_factory=time.monotonic)

    def forget_waiting(self) -> None:
        """Forget the stops and removals that have not happened."""
        self.waiting_stops, self.removed, self.removed_volumes = {}, {}, set()
        self.waiting_since, self.is_state_watched = math.inf, False


@dataclass(slots=True)
class TestRun:
    """What one run of the tests has done."""

    handles: Handles
    began: float = field(default_factory=time.time)
    """When the previous run has ended, in Unix seconds."""
    containers: dict[str, str] = field(default_factory=dict)
    """The host of each container that the tests have really created, by id."""
    awaited: dict[str, Mapping[str, Any]] = field(default_factory=dict)
    """The JSON of each container that the project will have after its next start, by id."""
    execs: dict[str, str] = field(default_factory=dict)
    """The host of each exec, by id."""
    service_execs: ServiceExecs = field(default_factory=ServiceExecs)
    """The execs that run tests in a container of the project."""
    changes: Changes = field(default_factory=Changes)
    is_over: asyncio.Event = field(default_factory=asyncio.Event)
    networks: list[str] = field(default_factory=list)
    """The ids of the networks that the tests have really created."""
    aliases: dict[tuple[str, str], str] = field(default_factory=dict)
    """The key in the Compose file, by "networks" or "volumes" and the name under which the tests made it."""


class EngineState:
    """The hosts, the project, and the current run of the tests."""

    def __init__(self, hosts: Hosts, settings: EngineSettings) -> None:
        self.hosts, self.settings = hosts, settings
        self.run = TestRun(Handles(settings.project))
        self.home = next(iter(hosts.sockets))
        """The host of the tests' own containers, unless they must be elsewhere. No experiment hits it."""
        self.jobs = {
            container
            for service in settings.project.services_in_dependency_order.values()
            for other, how in service.get("depends_on", {}).items()
            if how["condition"] == COMPLETED and other in settings.project.services_in_dependency_order
            for container in settings.project.containers_of(other)
        }
        """The containers for whose end others wait."""
        self.is_used = False
        self.first_fault_at: float | None = None
        """When the present containers have got their first fault, in Unix seconds."""
        self.working_states: dict[str, Mapping[str, Any]] = {}
        """The `State` with which the tests have last seen each container of the project work."""
        self.containers_with_tests: set[str] = set()
        """The containers of the project in which the tests have run a command."""
        self.mounted_paths: set[Path] = set()
        """The paths of this machine that containers of the tests have mounted."""
        self.shared_by_containers = ""
        """What else a container of the tests has done that copies would share, such as "publishes a port"."""
        self._notes: set[str] = set()

    def hiding_faults(self, container: str, real: Mapping[str, Any]) -> Mapping[str, Any]:
        """Return the `State` that the tests see of a container of the project.

        If Compose saw a fault, it would wait for its end or give up, and no test would meet the fault.
        """
        if real["Status"] == "running" and real.get("Health", {}).get("Status", "healthy") == "healthy":
            self.working_states[container] = real
        is_done = container in self.jobs or (real["Status"] == "exited" and not real["ExitCode"])
        return real if self.first_fault_at is None or is_done else self.working_states.get(container, real)

    def note(self, text: str) -> None:
        """Tell the user how a request has been served, in the result."""
        if len(self._notes) < NOTES_MAX:
            self._notes.add(text)
            self.settings.add_notes(text)

    def note_mounted(self, path: str) -> None:
        """Remember that a container of the tests mounts a path of this machine."""
        if len(self.mounted_paths) < MOUNTED_PATHS_MAX:
            self.mounted_paths.add(Path(os.path.realpath(path)))

    def refusal(self, what: str, because: str, *, is_harmless: bool = False) -> errors.NodeError:
        """Return the error for a request that cannot be served.

        Scripts hide errors. So no run passes after it, unless the request ``is_harmless`` to leave out.
        """
        text = f"Shoal has refused to {what} for your tests, because {because}"
        self.note(text)
        if not is_harmless:
            self.settings.record_gap(Gap("dropped", text))
        return errors.NotImplemented(f"Shoal refuses to {what}, because {because}")

    async def require_right_project(self) -> None:
        """Hold the tests if they need another project than the running one. Raises Unavailable."""
        if self.settings.declarations.wanted:
            raise await self.error_after_restart()

    async def error_after_restart(self) -> errors.NodeError:
        """Keep a request waiting until Shoal has ended the tests, and then return its error.

        After an earlier error, a script could go on, and call whatever listens at the ports of its project.
        """
        await self.run.is_over.wait()
        return errors.Unavailable("Shoal starts the project again, as your tests need it")

    async def locate(self, request: Request, term: str) -> tuple[Handle | None, str, Request]:
        """Return the handle of a container if it has one, its host, and the request for that host."""
        if handle := self.run.handles.find(term):
            path = request.path.replace(f"/containers/{term}", f"/containers/{handle.container}", 1)
            return handle, handle.host, replace(request, path=path)
        if host := self.run.containers.get(term):
            return None, host, request
        for host, shown in (await self.hosts.get_from_all(api.containers.inspect(term))).items():
            if not is_of_shoal(shown.slashed_name, shown.config.labels):
                return None, host, request
        raise errors.NotFound(f"No such container: {term}")

    def project_name_in(self, request: Request) -> str:
        """Return the name of the project in a request's filters, and learn it; else the latest name."""
        for label in filters.parse(request.query_value("filters")).get("label", ()):
            key, _, name = label.partition("=")
            if key == PROJECT_LABEL and name:
                self.learn_project_name(name)
        return self.project_name

    def learn_project_name(self, name: str) -> None:
        """Note that the tests call the project by this name now."""
        names = self.run.handles.project_names
        names.pop(name, None)
        names[name] = None
        if len(names) > NAMES_MAX:
            del names[next(iter(names))]

    @property
    def project_name(self) -> str:
        """The name by which the tests have last called the project."""
        return next(reversed(self.run.handles.project_names))
