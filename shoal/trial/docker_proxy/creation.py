"""Creates a real container for the tests, on a host where it finds its volumes, networks and neighbors."""

import copy
import os
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from shoal.docker import api
from shoal.docker.api.forwarding import json_of, with_body
from shoal.docker.compose.binds import is_path_of_machine, path_in_copies
from shoal.docker.compose.host_services import HOST_SHM_BYTES
from shoal.docker.compose.names import SERVICE_LABEL
from shoal.node.api.http import Answer, Request
from shoal.node.errors import Forbidden
from shoal.node.model.ids import OUTSIDE_VALUE, OUTSIDE_VARIABLE
from shoal.node.model.mount import SOCKET
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy.copied_mounts import as_engine_mount, mounts_of_copies
from shoal.trial.docker_proxy.images import ImageRoutes
from shoal.trial.docker_proxy.resources import key_of, real_name
from shoal.trial.docker_proxy.state import EngineState

OWN_MAX = 1000
"""The most containers that one run of the tests can create."""
_NAMESPACE_KEYS = ("NetworkMode", "PidMode", "IpcMode")
_ON_EVERY_HOST = ("", "default", "bridge", "none")


def environment_of_tests(
    state: EngineState, own: Sequence[str], inherited: Sequence[str], container: str = ""
) -> list[str]:
    """Return the variables of a process of the tests, which would have ``inherited`` and then ``own``.

    It runs in the ``container`` of a service, or with "" in a container of the tests.
    """
    added = {**state.settings.variables_for([*inherited, *own], container), OUTSIDE_VARIABLE: OUTSIDE_VALUE}
    kept = [entry for entry in own if entry.partition("=")[0] not in added]
    return [*kept, *(f"{name}={value}" for name, value in added.items())]


class ContainerCreator:
    """Translates the names in the request for a container, and chooses its host."""

    def __init__(self, state: EngineState, images: ImageRoutes, own_socket: str) -> None:
        self._state, self._images, self._own_socket = state, images, own_socket

    async def create(self, request: Request) -> Answer:
        """Create the container, and remember it. Raises NodeError."""
        state, body = self._state, copy.deepcopy(request.json_body())
        if len(state.run.containers) >= OWN_MAX:
            raise state.refusal("create another container", f"one run of the tests can have {OWN_MAX}")
        options = body["HostConfig"] = body.get("HostConfig") or {}
        service = (body.get("Labels") or {}).get(SERVICE_LABEL, "")
        if options.get("PortBindings") or options.get("PublishAllPorts"):
            self._note_unmovable("publishes a port")
        copied_binds = await self._use_private_copies(body)
        places = [
            *await self._translate_volumes(options),
            *await self._translate_containers(options),
            *self._translate_networks(body),
        ]
        image = body.get("Image", "")
        host = await self._choose_host(places, service, await self._images.holders_of(image))
        await self._images.bring_to(host, image)
        shown = await state.hosts.get(host, api.images.inspect(image))
        inherited = shown.config.env if shown else ()
        body["Env"] = environment_of_tests(state, body.get("Env") or (), inherited or ())
        options["Mounts"] = [*options["Mounts"], *copied_binds, *state.settings.mounts]
        if options.get("IpcMode") == "host":
            options |= {"IpcMode": "", "ShmSize": HOST_SHM_BYTES}
            state.note("the containers of your tests get shared memory of their own for --ipc host")
        answer = await state.hosts.send(host, with_body(request, body))
        if created := json_of(answer):
            state.run.containers[created["Id"]] = host
        return answer

    async def _choose_host(self, places: Sequence[set[str]], service: str, holders: Mapping[str, str]) -> str:
        """Return a host that is in all ``places``. If there is none, ask for a project on one host."""
        state = self._state
        possible = set(state.hosts.sockets).intersection(*places)
        preferred = [*state.settings.project.hosts_of(service)[:1], *holders, *state.hosts.sockets]
        if service not in state.settings.project.services_in_dependency_order:
            preferred = [*holders, *state.hosts.sockets]
        if host := next((host for host in preferred if host in possible), ""):
            return host
        declarations = state.settings.declarations
        reason = "the tests start a container that must share a host with the project"
        try:
            if declarations.started.needs_one_host:
                raise Unsupported("it must share a host with services whose constraints keep them apart")
            declarations.ask_for(replace(declarations.latest, reason=reason, needs_one_host=True))
        except Unsupported as error:
            raise state.refusal("create a container", str(error)) from None
        raise await state.error_after_restart()

    async def _use_private_copies(self, body: dict[str, Any]) -> list[dict[str, Any]]:
        """Mount the private copies in place of the user's files, which must stay untouched.

        Returns the bind mounts among them, which the caller adds, because they need no translation.
        """
        options = body["HostConfig"]
        mounts = map(as_engine_mount, await mounts_of_copies(self._state, body, self._own_socket))
        copies = {mount["Target"]: mount for mount in mounts}
        options["Binds"] = [
            bind for bind in options.get("Binds") or () if not copies.keys() & bind.split(":")[1:2]
        ]
        kept = [mount for mount in options.get("Mounts") or () if mount.get("Target") not in copies]
        options["Mounts"] = [*kept, *(mount for mount in copies.values() if mount["Type"] == "volume")]
        return [mount for mount in copies.values() if mount["Type"] == "bind"]

    async def _translate_volumes(self, options: dict[str, Any]) -> list[set[str]]:
        """Rename the project's volumes, and return the hosts that have each volume."""
        state, names = self._state, []

        def translated(source: str) -> str:
            if source.startswith("/"):
                return SOCKET if source == self._own_socket else self._path_as_tests_see_it(source)
            names.append(real_name(state, "volumes", source))
            return names[-1]

        parts = (bind.partition(":") for bind in options["Binds"])
        options["Binds"] = [
            translated(source) + colon + rest if colon else source for source, colon, rest in parts
        ]
        for mount in options["Mounts"]:
            if mount.get("Source"):
                mount["Source"] = translated(mount["Source"])
        volumes = [await state.hosts.get_from_all(api.volumes.inspect(name).whole()) for name in names]
        declared = (
            ((mount.get("VolumeOptions") or {}).get("DriverConfig") or {}) for mount in options["Mounts"]
        )
        for volume in (*(shown for by_host in volumes for shown in by_host.values()), *declared):
            if is_path_of_machine(device := (volume.get("Options") or {}).get("device", "")):
                self._note_unmovable(f"mounts a volume of {device}")
        return [set(by_host) or {state.home} for by_host in volumes]

    def _note_unmovable(self, what: str) -> None:
        """Note that a container does what copies of the project would share. Raises Forbidden in a view."""
        if self._state.settings.view_copies is not None:
            raise Forbidden(f"the tests of a further copy cannot start a container that {what}")
        self._state.shared_by_containers = what

    def _path_as_tests_see_it(self, source: str) -> str:
        """Return the source of a bind mount. Tests in a view must get at no real file of the user."""
        state, copies = self._state, self._state.settings.view_copies
        if not is_path_of_machine(source):
            return source
        path = Path(os.path.realpath(source))
        if copies is None:
            state.note_mounted(source)
            return source
        copied = path_in_copies(path, copies)
        target = Path(
            os.path.realpath(copied or path)
        )  # the view can have a symlink that the real folder lacks
        if not any(map(target.is_relative_to, copies.values())):
            self._note_unmovable(f"mounts {source}")
        return str(target)

    async def _translate_containers(self, options: dict[str, Any]) -> list[set[str]]:
        """Replace the handles in references to other containers, and return the host of each container."""
        places = []

        async def translated(term: str) -> str:
            if handle := self._state.run.handles.find(term):
                places.append({handle.host})
                return handle.container
            if hosts := await self._state.hosts.get_from_all(api.containers.inspect(term)):
                places.append(set(hosts))
            return term

        for key in _NAMESPACE_KEYS:
            kind, _, term = (options.get(key) or "").partition(":")
            if kind == "container":
                options[key] = f"container:{await translated(term)}"
        parts = [source.partition(":") for source in options.get("VolumesFrom") or ()]
        options["VolumesFrom"] = [await translated(term) + colon + mode for term, colon, mode in parts]
        return places

    def _translate_networks(self, body: dict[str, Any]) -> Iterator[set[str]]:
        """Rename the project's networks, and yield the hosts on which each network serves its purpose."""
        state, options = self._state, body["HostConfig"]
        endpoints = (body.get("NetworkingConfig") or {}).get("EndpointsConfig") or {}
        mode = options.get("NetworkMode") or ""
        for name in {mode, *endpoints}:
            if name == "host":
                yield self._hosts_with_all_ports()
            elif not (
                name in _ON_EVERY_HOST or name.startswith("container:") or key_of(state, "networks", name)
            ):
                yield {state.home}
        if any(entry.endswith("host-gateway") for entry in options.get("ExtraHosts") or ()):
            yield self._hosts_with_all_ports()
        options["NetworkMode"] = real_name(state, "networks", mode)
        for endpoint in filter(None, endpoints.values()):
            endpoint["Links"] = self._translate_links(endpoint.get("Links"))
        options["Links"] = self._translate_links(options.get("Links"))
        renamed = {real_name(state, "networks", name): endpoint for name, endpoint in endpoints.items()}
        body["NetworkingConfig"] = {"EndpointsConfig": renamed}

    def _translate_links(self, links: Sequence[str] | None) -> list[str]:
        translated = []
        for term, _, alias in (link.partition(":") for link in links or ()):
            handle = self._state.run.handles.find(term)
            translated.append(f"{handle.container if handle else term}:{alias or term}")
        return translated

    def _hosts_with_all_ports(self) -> set[str]:
        """Return the hosts at whose own address all ports of the project are published."""
        project, hosts = self._state.settings.project, set(self._state.hosts.sockets)
        for name, service in project.services_in_dependency_order.items():
            if service.get("ports") and project.hosts_of(name):
                hosts &= set(project.hosts_of(name))
        return hosts
