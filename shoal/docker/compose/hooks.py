"""Does for a container that Shoal stops, starts or replaces what Compose does beside the Engine API's call.

That is to run the hooks of its service, and to copy in the secrets and configs that are no files. The first
start is Compose's own. As on Docker, no hook runs for a kill, or when a restart policy starts a container.
"""

import asyncio
import io
import posixpath
import shlex
import tarfile
from collections import defaultdict
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager
from functools import partial
from http import HTTPStatus
from typing import Any

from shoal.docker import api
from shoal.docker.api.errors import CommandNotStarted, EngineApiError
from shoal.docker.compose.deploy import Service
from shoal.docker.compose.idle import unescaped
from shoal.docker.compose.names import Model
from shoal.docker.compose.placed import without_keys
from shoal.docker.deployment.commands import last_line
from shoal.docker.deployment.tracker import ContainerHooks, DockerClient, Verb
from shoal.testbed.interface import StepFailed, Testbed

type RunOnce = Callable[[str, str, Service], Awaitable[object]]
"""Runs a definition of a service to its end, given the host and the service's name. Raises StepFailed."""

_INHERITED = (
    "blkio_config", "configs", "ipc", "labels", "logging", "network_mode", "networks", "pid", "secrets",
    "use_api_socket", "volumes_from",
)  # fmt: skip
"""The keys that Shoal rewrites or places for a service, and that Compose copies into `pre_start`."""
_NOT_INHERITED = (
    "attach", "build", "command", "deploy", "develop", "expose", "external_links", "healthcheck", "links",
    "ports", "post_start", "pre_start", "pre_stop", "restart", "scale", "stdin_open", "tty", "volumes",
)  # fmt: skip
_SECRETS, _API_CREDENTIALS = "/run/secrets", "docker/config.json"


def without_inherited_keys(model: Model) -> Model:
    """Remove from each `pre_start` hook what it has from its service, so that it follows Shoal's changes."""
    services = dict(model["services"])
    for name, service in model["services"].items():
        if "pre_start" in service:
            inherited = {key: service[key] for key in (*_INHERITED, "image") if key in service}
            hooks = [
                {key: value for key, value in hook.items() if (key, value) not in inherited.items()}
                for hook in service["pre_start"]
            ]
            services[name] = {**service, "pre_start": hooks}
    return {**model, "services": services}


def copied_files(model: Model, service: Service) -> Iterator[str]:
    """Yield the paths of the files that Compose copies into a new container of a service."""
    for kind, folder in ("secrets", _SECRETS), ("configs", "/"):
        for used in service.get(kind, ()):
            if "file" not in model[kind][used["source"]]:
                yield posixpath.join(folder, used.get("target") or used["source"])
    if service.get("use_api_socket"):
        yield posixpath.join(_SECRETS, _API_CREDENTIALS)


class ComposeHooks(ContainerHooks):
    """The hooks and copied files of the services that have been started. Failures raise EngineApiError."""

    def __init__(self, testbed: Testbed, docker: DockerClient, run_once: RunOnce) -> None:
        self._testbed, self._docker, self._run_once = testbed, docker, run_once
        self._services: dict[str, Service] = {}
        self._archives: dict[str, list[bytes]] = {}
        self._starting: defaultdict[str, asyncio.Lock] = defaultdict(asyncio.Lock)

    async def add_service(self, model: Model, name: str, service: Service, container: str) -> None:
        """Remember a service as the hosts run it, and the files that Compose has copied into a container."""
        self._services[name], self._archives[name] = service, []
        node = self._docker.containers[container].node
        for path in copied_files(model, service):
            if archive := await api.try_send(self._testbed, node, api.containers.archive(container, path)):
                self._archives[name].append(_with_whole_path(archive, path))

    async def copy_files(self, name: str) -> None:
        for archive in self._archives.get(self._docker.containers[name].service, ()):
            await self._docker.send_to_host_of(name, api.containers.extract(name, archive))

    @asynccontextmanager
    async def around(self, name: str, verb: Verb) -> AsyncIterator[None]:
        service = self._docker.containers[name].service
        has_hooks = not {"pre_start", "post_start", "pre_stop"}.isdisjoint(self._services.get(service, ()))
        if verb not in ("start", "stop", "restart") or not (has_hooks or self._archives.get(service)):
            yield
            return
        state = (await self._docker.inspect(name)).state
        if verb != "start" and state.status == "running":
            await self._run_pre_stop(name, service)
        if verb == "start" and state.status == "created":
            await self.copy_files(name)
            async with self._starting[service]:  # of replicas that start together, one runs the hooks
                await self._run_pre_start(name, service)
                yield
        else:
            yield
        if verb == "restart" or (verb == "start" and not state.running):
            await self._run_commands(name, service, "post_start")

    async def _run_pre_stop(self, name: str, service: str) -> None:
        try:
            await self._run_commands(name, service, "pre_stop")
        except CommandNotStarted as error:
            if error.status != HTTPStatus.CONFLICT:  # else the container has just ended
                raise

    async def _run_commands(self, name: str, service: str, key: str) -> None:
        request = partial(self._testbed.request, self._docker.containers[name].node)
        for hook in self._services[service].get(key, ()):
            command, values = unescaped(hook["command"]), hook.get("environment") or {}
            variables = unescaped([f"{word}={value}" for word, value in values.items() if value is not None])
            user, folder = unescaped([hook.get("user", ""), hook.get("working_dir", "")])
            options = {"User": user, "WorkingDir": folder, "Privileged": hook.get("privileged", False)}
            outcome = await api.execs.execute(request, name, command, variables, options=options)
            if outcome.code:
                reason = f"the {key} hook {shlex.join(command)} of {name} has the exit code {outcome.code}"
                said = f": {last_line(outcome.text)}" if outcome.text.strip() else ""
                raise EngineApiError(reason + said, HTTPStatus.INTERNAL_SERVER_ERROR)

    async def _run_pre_start(self, name: str, service: str) -> None:
        """Run the `pre_start` hooks for a new container, unless another replica runs."""
        definition = self._services[service]
        if not definition.get("pre_start") or await self._has_running_replica(service):
            return
        for hook in definition["pre_start"]:
            try:
                await self._run_once(
                    self._docker.containers[name].node, service, _service_of_hook(definition, hook, name)
                )
            except StepFailed as error:
                reason = f"a pre_start hook of {name} has failed: {error}"
                raise EngineApiError(reason, HTTPStatus.INTERNAL_SERVER_ERROR) from None

    async def _has_running_replica(self, service: str) -> bool:
        for name, placed in list(self._docker.containers.items()):
            is_candidate = placed.service == service and placed.node in self._docker.living
            if is_candidate and (shown := await self._docker.try_inspect(name)) and shown.state.running:
                return True
        return False


def _service_of_hook(service: Service, hook: Service, container: str) -> dict[str, Any]:
    """Return the definition of a service that runs a `pre_start` hook with the mounts of ``container``."""
    merged = {key: {**(service.get(key) or {}), **(hook.get(key) or {})} for key in ("environment", "labels")}
    own = {key: value for key, value in hook.items() if value is not None and key != "per_replica"}
    return {
        **without_keys(service, *_NOT_INHERITED),
        **own,
        **merged,
        "volumes_from": [f"container:{container}"],
    }


def _with_whole_path(archive: bytes, path: str) -> bytes:
    """Return the archive of one file so that it can be extracted at the root, which makes its folders."""
    renamed = io.BytesIO()
    with (
        tarfile.open(fileobj=io.BytesIO(archive)) as source,
        tarfile.open(fileobj=renamed, mode="w") as target,
    ):
        member = source.getmembers()[0]
        target.addfile(member.replace(name=path.lstrip("/")), source.extractfile(member))
    return renamed.getvalue()
