"""Runs the Compose project of a scenario on a live cluster, with the real Docker Compose."""

import asyncio
import json
import subprocess
import warnings
from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from shoal.cluster.folder_sync.client import FolderSync
from shoal.docker import api
from shoal.docker.api.errors import EngineApiError
from shoal.docker.compose.gaps import gaps_of_project
from shoal.docker.compose.hooks import ComposeHooks
from shoal.docker.compose.host_services import replica_definition_for_host
from shoal.docker.compose.names import NAME
from shoal.docker.compose.placed import without_keys
from shoal.docker.compose.program.project_files import (
    compose_command,
    run_command,
)
from shoal.docker.compose.program.variable_files import variables_for_files
from shoal.docker.compose.program.warnings import (
    latest_stand_in_warning,
    parse_compose_warnings,
    parse_engine_warnings,
)
from shoal.docker.compose.project import DeployableComposeProject
from shoal.docker.compose.readiness import ProjectStartFailed, ServiceUnhealthy, wait_for_container
from shoal.docker.compose.removal import remove_project
from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.failures import request_failure
from shoal.docker.deployment.set_up import StartProject
from shoal.docker.deployment.tracker import DockerClient
from shoal.docker.environment import docker_environment_for_socket
from shoal.engines.live.compose.copy_messages import finish_copies
from shoal.engines.live.compose.host_checks import reject_substituted_image, warn_if_subnets_overlap_gwbridge
from shoal.engines.live.compose.host_volumes import reject_existing_volumes, volumes_by_host
from shoal.engines.live.compose.private_copies import CopyPolicy, PrivateCopies
from shoal.engines.live.compose.waiting_program import idle_definition
from shoal.engines.live.images.wanted import read_dockerfiles
from shoal.engines.live.testbed import LiveTestbed
from shoal.node.model.mount import OUT_LABEL
from shoal.node.text import without_terminal_codes
from shoal.scenario.results.gaps import possible_cause
from shoal.scenario.schema.model import Scenario
from shoal.testbed.failure_facts import FailureFacts
from shoal.testbed.interface import Unsupported

OUTPUT_LINES = 30
"""How many lines of a failed command are shown."""
COMPLETED = "service_completed_successfully"


Log = Callable[[str], None]


class ComposeWarning(UserWarning):
    """A warning from Docker Compose, for example about an unset variable."""


class ComposeProgressLogger:
    """Forwards Docker Compose's progress messages and warnings to the callback ``log``.

    If ``log`` is None, progress is discarded, and warnings go to Python's `warnings` module.
    """

    def __init__(self, log: Log | None) -> None:
        self.log: Log = log or (lambda _: None)
        self._is_silent = log is None
        self._warned: set[str] = set()

    def warn_once(self, warning: str) -> None:
        """Report a warning only once, although Compose repeats it in each command."""
        if warning not in self._warned:
            self._warned.add(warning)
            text = f"Compose warns: {warning}"
            self.log(text)
            if self._is_silent:
                warnings.warn(text, ComposeWarning, stacklevel=1)


def _compose_command_reading_stdin() -> tuple[str, ...]:
    """Return the Compose command that reads its project from stdin, which keeps passwords out of files."""
    return *compose_command(), "--project-name", NAME, "--file", "-", "--progress", "plain"


def _log_output_tail(output: str, log: Log) -> None:
    for line in [line for line in output.splitlines() if line.strip()][-OUTPUT_LINES:]:
        log(f"  {line}")


def build_images(project: DeployableComposeProject, socket: Path, log: Log) -> None:
    """Build all images of a Compose project on the one host at ``socket``. Raises Unsupported."""
    dockerfiles, file = read_dockerfiles(project), json.dumps(project.compose_file_for_hosts())
    services = (
        service for node in project.nodes for service in project.services_to_build_on_host(node, dockerfiles)
    )
    for name in dict.fromkeys(services):
        log(f"Building {name}")
        done = run_command(
            *_compose_command_reading_stdin(),
            "build",
            name,
            input=file,
            env=docker_environment_for_socket(socket),
        )
        if done.returncode:
            _log_output_tail(output := without_terminal_codes(done.stdout + done.stderr), log)
            raise Unsupported(f"docker compose build {name} has failed: {last_line(output)}")


class ComposeProjectRunner:
    """Starts a Compose project on a live cluster, and removes the project afterwards.

    The removal deletes the project's volumes, but keeps its images. The callback ``log`` receives progress
    messages, and the callback ``warn`` receives warnings. Without ``builds``, it uses the earlier images.
    The private copies end with the removal, and ``add_closing_note`` learns where they lie. With a
    ``policy``, the caller ends them.
    """

    def __init__(  # noqa: PLR0913 - most are optional
        self,
        project: DeployableComposeProject,
        testbed: LiveTestbed,
        log: Callable[[str], None],
        warn: Callable[[str], None] = lambda _: None,
        *,
        builds: bool = True,
        add_closing_note: Log = lambda _: None,
        policy: CopyPolicy | None = None,
    ) -> None:
        self._owns_copies = policy is None
        self._policy = policy or CopyPolicy(FolderSync())
        self._builds, self._add_closing_note = builds, add_closing_note
        self.project, self._testbed, self._log, self._warn = project, testbed, log, warn
        self._file = project.compose_file_for_hosts()
        self._volumes: dict[str, dict[str, Any]] = {}
        """The section `volumes` of the file for each host."""
        self._used: list[str] = []
        self._ownerless_copies: list[str] = []
        self.notes: list[str] = []
        """For the result: which of the user's folders are copied, and which are real."""
        self.copy_notes: list[str] = []
        """Those of the notes that a script must see: no closing note will repeat them."""
        self.copies: PrivateCopies | None = None
        testbed.project = NAME

    def _compose_file_for(self, node: str, services: Mapping[str, Any] | None = None) -> str:
        """Return the Compose file for a host, as JSON. ``services`` overrides service definitions by name."""
        services = self._file["services"] | dict(services or {})
        return json.dumps(self._file | {"services": services, "volumes": self._volumes[node]})

    def start_for(self, scenario: Scenario) -> StartProject:
        """Return the function that starts the project of a scenario.

        Ready clients wait until their store accepts a write. So unless `setup` comes first, their servers may
        be unhealthy, and the services that may stay down need not come up.
        """
        ready = [traffic for traffic in scenario.traffic if traffic.system]
        if scenario.setup or not ready:
            return self.build_and_start_services
        servers = {name for traffic in ready if len(traffic.targets) != 1 for name in traffic.routes}
        excused = () if isinstance(scenario.may_stay_down, bool) else scenario.may_stay_down
        return partial(self._start_for_ready_clients, servers, excused)

    async def _start_for_ready_clients(
        self, servers: Collection[str], excused: Collection[str], docker: DockerClient
    ) -> None:
        project, listed = self.project, {*servers, *excused}
        services = [
            service
            for service in project.services_in_dependency_order
            if not listed.isdisjoint((service, *project.containers_of(service)))
        ]
        await self.build_and_start_services(docker, may_fail=services)
        for service in services:
            for name in project.containers_of(service):
                with self.excusing_own_trouble():
                    try:
                        await wait_for_container(docker, name, self._log, ends=False, is_patient=False)
                    except ProjectStartFailed as error:
                        if not (isinstance(error, ServiceUnhealthy) or name in excused or service in excused):
                            raise
                        self._warn(str(error))

    async def build_and_start_services(
        self, docker: DockerClient, may_fail: str | Collection[str] = ""
    ) -> None:
        """Build and start all services, and wait until all but those in ``may_fail`` are healthy.

        Raises StepFailed and Unsupported.
        """
        project = self.project
        for warning in project.compatibility_warnings():
            self._warn(warning)
        self._testbed.gaps().extend(gaps_of_project(project))
        with self.excusing_own_trouble():
            await self._prepare_hosts()
            docker.hooks = ComposeHooks(self._testbed, docker, self._run_once)
            unchecked = {may_fail} if isinstance(may_fail, str) else {*may_fail}
            for name, service in project.services_in_dependency_order.items():
                for other, how in service.get("depends_on", {}).items():
                    if not await self._wait_for_dependency(docker, other, how):
                        unchecked.add(other)
                for node in dict.fromkeys(project.hosts_of(name)):
                    await self._start_service(docker, name, node)
            for name in project.services_in_dependency_order:
                if name not in unchecked:
                    await self.wait_for_service(docker, name, ends=False)

    async def _wait_for_dependency(self, docker: DockerClient, service: str, how: Mapping[str, Any]) -> bool:
        """Wait for a condition of `depends_on`; False if it has failed, but is not required."""
        if service in self.project.services_in_dependency_order and how["condition"] != "service_started":
            try:
                await self.wait_for_service(docker, service, ends=how["condition"] == COMPLETED)
            except ProjectStartFailed as error:
                if how.get("required", True):
                    raise
                self._warn(f"{error}, but it is not required")
                return False
        return True

    @contextmanager
    def excusing_own_trouble(self) -> Iterator[None]:
        """Turn a failed start into Unsupported if Shoal may have caused it."""
        try:
            yield
        except ProjectStartFailed as error:
            if gap := possible_cause(self._testbed.gaps()):  # the project may be right
                raise Unsupported(str(gap)) from None
            if self._ownerless_copies:
                raise Unsupported(f"{error}. The cause may be that {self._ownerless_copies[0]}") from None
            raise

    async def _prepare_hosts(self) -> None:
        """Build the images, and make the private copies."""
        testbed, dockerfiles = self._testbed, read_dockerfiles(self.project)
        self._volumes = await volumes_by_host(self.project, testbed, self._warn)
        for node in self._volumes:
            await warn_if_subnets_overlap_gwbridge(testbed, self.project.model, node, self._warn)
            if self._builds:
                for name in self.project.services_to_build_on_host(node, dockerfiles):
                    self._log(f"Building {name} on {node}")
                    await self._run_compose(node, "build", name)
        self.copies = copies = PrivateCopies(self.project, testbed, self._policy)
        await copies.make()
        self.project = copies.project_with_copies(self.project.idle)
        self._file = self.project.compose_file_for_hosts()
        self._ownerless_copies = [*copies.describe_ownerless_copies()]
        # The first call has given the warnings.
        self._volumes = await volumes_by_host(self.project, testbed, lambda _: None)
        for node, volumes in self._volumes.items():
            volumes.update(copies.volumes.kept_volumes(node))
            await reject_existing_volumes(testbed, node, volumes)
            self._used.append(node)
            await copies.volumes.fill_volumes(node, volumes)
        if testbed.mounts_real_files:
            self.copy_notes = [*copies.volumes.notes, *self._ownerless_copies]
            self.notes = [*copies.describe_copies(), *copies.describe_real_mounts()]
        for note in self.notes:
            self._log(f"note: {note}")

    async def _run_compose(
        self, node: str, *arguments: str, services: Mapping[str, Any] | None = None
    ) -> str:
        """Run Compose against a host, and return its output."""
        environment = docker_environment_for_socket(self._testbed.configs[node].socket_path)
        process = await asyncio.create_subprocess_exec(
            *_compose_command_reading_stdin(),
            *arguments,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            env=environment | variables_for_files(self.project.model),
        )
        try:
            output, _ = await process.communicate(self._compose_file_for(node, services).encode())
        finally:
            if process.returncode is None:
                process.terminate()
                await process.wait()
        text = without_terminal_codes(output.decode(errors="replace"))
        # The output of a build holds the warnings of its own programs, such as pip.
        if arguments[0] != "build":
            for warning in parse_compose_warnings(text):
                self._warn(warning)
        if process.returncode:
            _log_output_tail(text, self._log)
            raise ProjectStartFailed(
                f"docker compose {arguments[0]} {arguments[-1]} has failed on {node}: {last_line(text)}",
                FailureFacts(f"compose {arguments[0]} {arguments[-1]}"),
            )
        return text

    async def _run_once(self, node: str, service: str, definition: Mapping[str, Any]) -> None:
        options = ("--rm", "--no-deps", "--no-TTY", "--interactive=false", "--quiet-pull")
        await self._run_compose(node, "run", *options, service, services={service: definition})

    async def _start_service(self, docker: DockerClient, service: str, node: str) -> None:
        """Start the replicas of a service that belong on one host."""
        replicas = self.project.containers_of(service)
        here = {name: container for name, container in replicas.items() if container.on == node}
        self._log(f"Starting {service} on {node}")
        for count, name in enumerate(here, start=1):
            # Each replica has a name of its own, so each needs its own file. The last call starts them all.
            replica = replica_definition_for_host(self.project, service, [*replicas].index(name) + 1)
            replica = idle_definition(replica) if service in self.project.idle else replica
            if count < len(here) or node != self.project.node_of(service):
                replica = without_keys(replica, "pre_start")  # it runs once for the service
            if docker.gives_out_folders:
                replica["labels"] = {**replica["labels"], OUT_LABEL: ""}
            options = ["--no-deps", "--quiet-pull", f"--scale={service}={count}"]
            options += ["--detach" if count == len(here) else "--no-start"]
            if count > 1:
                options.append("--no-recreate")
            output = await self._run_compose(node, "up", *options, service, services={service: replica})
            for warning in parse_engine_warnings(output, service):
                # `image: nginx` is no mistake, so it must not fail a script that treats warnings as errors.
                if warning == latest_stand_in_warning(service, replica["image"]):
                    self._log(warning)
                else:
                    self._warn(warning)
        for number, (name, container) in enumerate(here.items(), start=1):
            try:
                await api.send(self._testbed, node, api.containers.rename(f"{NAME}-{service}-{number}", name))
            except EngineApiError as error:
                raise ProjectStartFailed(
                    f"the container of {service} cannot get the name {name}: {error}", request_failure(error)
                ) from None
            docker.containers[name] = self.project.make_tracked_container(service, container)
            await reject_substituted_image(self._testbed, docker, name, node)
        if isinstance(docker.hooks, ComposeHooks):
            definition = self._file["services"][service]
            definition = idle_definition(definition) if service in self.project.idle else definition
            await docker.hooks.add_service(self.project.model, service, definition, next(iter(here)))

    async def wait_for_service(self, docker: DockerClient, service: str, *, ends: bool) -> None:
        """Wait until a service is ready, or with ``ends`` until it has ended. Raises StepFailed."""
        for name in self.project.containers_of(service):
            await wait_for_container(
                docker, name, self._log, ends=ends, is_patient=self._testbed.is_disposable
            )

    async def make_idle(self, docker: DockerClient, service: str) -> None:
        """Replace the containers of a service by ones that only wait. Raises StepFailed, Unsupported."""
        assert self.copies is not None
        self.project = self.copies.project_with_copies((*self.project.idle, service))
        self._file = self.project.compose_file_for_hosts()
        for name in self.project.containers_of(service):
            try:
                await docker.remove_container(name)
            except EngineApiError as error:
                raise ProjectStartFailed(str(error), request_failure(error)) from None
        for node in dict.fromkeys(self.project.hosts_of(service)):
            await self._start_service(docker, service, node)

    async def compose_down(self) -> list[str]:
        """Remove the project, as `docker compose down --volumes` does; return a message for each failure."""
        problems = []
        if hooked := [name for name, service in self._file["services"].items() if service.get("pre_stop")]:
            for node in self._used:
                try:  # only Compose runs these hooks
                    await self._run_compose(node, "stop", "--timeout", "0", *hooked)
                except ProjectStartFailed as error:
                    problems.append(str(error))
        volumes = {node: self._volumes[node] for node in self._used}
        try:
            return problems + await remove_project(self._testbed, self._file["services"], volumes)
        finally:
            if self._owns_copies and self._testbed.mounts_real_files:
                for note in await asyncio.to_thread(finish_copies, self._policy.sync):
                    self._log(f"note: {note}")
                    self._add_closing_note(note)
