"""Holds what the routes of the tests' engine share."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from shoal.node import errors
from shoal.node.api import filters
from shoal.node.api.http import Request
from shoal.scenario.compose.names import PROJECT_LABEL
from shoal.scenario.compose.project import DeployableComposeProject
from shoal.trial.engine.declaration import Declarations
from shoal.trial.engine.execs import ServiceExecs
from shoal.trial.engine.handles import Handles
from shoal.trial.engine.hosts import Hosts

NOTES_MAX = 20
"""Notes go into the result, and a script can cause one with each command. Further ones are left out."""
NAMES_MAX = 100
"""Some tests invent a project name for each command. The name that was used longest ago is forgotten."""


@dataclass(slots=True, kw_only=True)
class EngineSettings:
    """What the engine needs from the deployment of the project."""

    project: DeployableComposeProject
    deployed: DeployableComposeProject
    """The project with the private copies of its data in place of the user's folders."""
    declarations: Declarations
    add_notes: Callable[..., None]
    take_image: Callable[[str, str], None]
    """Brings an image from the user's own engine to a host, if that engine has it. It blocks."""
    variables_for: Callable[[Sequence[str], str], Mapping[str, str]] = lambda *_: {}
    """Returns further variables for a process of the tests, given its environment and service container."""
    mounts: Sequence[Mapping[str, Any]] = ()
    """Further mounts for the containers of the tests."""
    view_copies: Mapping[Path, Path] | None = None
    """For each folder of the user, the copy that tests in a view see there; None without a view."""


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
        self.is_used = False
        self.first_fault_at: float | None = None
        """When the present containers have got their first fault, in Unix seconds."""
        self.working_states: dict[str, Mapping[str, Any]] = {}
        """The `State` with which the tests have last seen each container of the project work."""
        self.services_with_tests: set[str] = set()
        """The services in whose containers the tests have run a command."""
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
        is_done = real["Status"] == "exited" and not real["ExitCode"]
        return real if self.first_fault_at is None or is_done else self.working_states.get(container, real)

    def note(self, text: str) -> None:
        """Tell the user how a request has been served, in the result."""
        if len(self._notes) < NOTES_MAX:
            self._notes.add(text)
            self.settings.add_notes(text)

    def refusal(self, what: str, because: str) -> errors.NodeError:
        """Return the error for a request that cannot be served, and note it, since scripts hide errors."""
        self.note(f"Shoal has refused to {what} for your tests, because {because}")
        return errors.NotImplemented(f"Shoal refuses to {what}, because {because}")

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
