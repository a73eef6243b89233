"""Serves the routes of networks and volumes. Those of the project appear under Compose's names."""

import json
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, Literal

from shoal.docker import api
from shoal.docker.api.forwarding import json_of, with_body, with_query
from shoal.docker.compose.names import NAME, PROJECT_LABEL, run_name
from shoal.node.api import filters
from shoal.node.api.http import Answer, Request, Response, json_response
from shoal.node.api.router import route
from shoal.node.errors import Conflict, NotFound
from shoal.trial.docker_proxy.state import EngineState

type Kind = Literal["networks", "volumes"]
KEY_LABELS: dict[Kind, str] = {
    "networks": "com.docker.compose.network",
    "volumes": "com.docker.compose.volume",
}
NAMED_VOLUMES_SPARED = 1, 42
"""Since this version of the API, a prune removes named volumes only with the filter `all`."""


def names_of(state: EngineState, kind: Kind, key: str) -> list[str]:
    """Return the names by which the tests may know a network or a volume, the likeliest first."""
    model = state.settings.project.model
    made = [name for (other, name), aliased in state.run.aliases.items() if (other, aliased) == (kind, key)]
    written = (model.get(kind, {}).get(key) or {}).get("name", "")
    if written and written != f"{model['name']}_{key}":
        return [*made, written]
    return [*made, *(f"{project}_{key}" for project in reversed(state.run.handles.project_names))]


def key_of(state: EngineState, kind: Kind, name: str) -> str:
    """Return the key of the project's network or volume with a name; "" if the name is another one's."""
    project = state.settings.project
    keys = [
        key
        for key in project.model.get(kind, ())
        if kind == "networks" or project.services_mounting_volume(key)
    ]
    return next((key for key in keys if name in (run_name(key), *names_of(state, kind, key))), "")


def real_name(state: EngineState, kind: Kind, name: str) -> str:
    """Return the name under which the hosts know a network or a volume."""
    return run_name(key) if (key := key_of(state, kind, name)) else name


def with_shown_networks(state: EngineState, container: Mapping[str, Any]) -> dict[str, Any]:
    """Rename the networks in the JSON of a container."""
    settings = container.get("NetworkSettings") or {}
    networks = {
        names_of(state, "networks", key)[0] if (key := key_of(state, "networks", name)) else name: endpoint
        for name, endpoint in (settings.get("Networks") or {}).items()
    }
    return {**container, "NetworkSettings": {**settings, "Networks": networks}}


class ResourceRoutes:
    """The routes of networks and volumes. The tests' own ones lie on the home host."""

    def __init__(self, state: EngineState) -> None:
        self._state, self._hosts = state, state.hosts

    def _as_shown(self, kind: Kind, real: Mapping[str, Any], name: str = "") -> dict[str, Any]:
        if not (key := key_of(self._state, kind, real["Name"])):
            return dict(real)
        name = name or names_of(self._state, kind, key)[0]
        projects = self._state.run.handles.project_names
        project = next((one for one in projects if name == f"{one}_{key}"), self._state.project_name)
        return {**real, "Name": name, "Labels": {PROJECT_LABEL: project, KEY_LABELS[kind]: key}}

    async def _find(self, kind: Kind, term: str) -> tuple[str, dict[str, Any]]:
        """Return a host that has a network or volume, and its JSON there. Raises NotFound."""
        name = real_name(self._state, kind, term)
        call = api.networks.inspect(name).whole() if kind == "networks" else api.volumes.inspect(name).whole()
        for host, real in (await self._hosts.get_from_all(call)).items():
            return host, real
        raise NotFound(f"network {term} not found" if kind == "networks" else f"get {term}: no such volume")

    async def _list(self, request: Request, kind: Kind) -> list[dict[str, Any]]:
        self._state.project_name_in(request)
        wanted, found = filters.parse(request.query_value("filters")), dict[str, Any]()
        passed = {name: values for name, values in wanted.items() if name not in ("label", "name")}
        for listed in await self._hosts.list_on_all(with_query(request, filters=json.dumps(passed))):
            resources = listed if kind == "networks" else listed["Volumes"]
            for real in resources:
                if (real.get("Labels") or {}).get(PROJECT_LABEL) != NAME or key_of(
                    self._state, kind, real["Name"]
                ):
                    found.setdefault(real["Name"], self._as_shown(kind, real))
        return [
            shown
            for shown in found.values()
            if filters.matches_labels(wanted, shown.get("Labels") or {})
            and filters.matches_pattern(wanted, "name", shown["Name"])
        ]

    @route("GET", "/networks", "/networks/")
    async def list_networks(self, request: Request) -> Answer:
        """List the networks of all hosts."""
        return json_response(await self._list(request, "networks"))

    @route("GET", "/volumes")
    async def list_volumes(self, request: Request) -> Answer:
        """List the volumes of all hosts."""
        return json_response({"Volumes": await self._list(request, "volumes"), "Warnings": None})

    @route("GET", "/networks/{name}", "/volumes/{name}")
    async def inspect(self, request: Request, term: str) -> Answer:
        """Show a network or a volume."""
        kind = _kind_of(request)
        _, real = await self._find(kind, term)
        if kind == "networks":
            real["Containers"] = await self._members_of(real["Name"])
        return json_response(self._as_shown(kind, real, term if key_of(self._state, kind, term) else ""))

    async def _members_of(self, network: str) -> dict[str, Any]:
        """Return the endpoints of the running handles and of the tests' own containers, by container id."""
        run, members = self._state.run, {}
        for real in (await self._hosts.get_from_all(api.networks.inspect(network).whole())).values():
            for identity, endpoint in (real.get("Containers") or {}).items():
                if identity in run.containers:
                    members[identity] = endpoint
                for handle in run.handles.running_for(endpoint["Name"]):
                    members[handle.id] = {**endpoint, "Name": handle.name}
        return members

    @route("POST", "/networks/create", "/volumes/create")
    async def create(self, request: Request) -> Answer:
        """Give a network or volume of the project a further name, or really create another one."""
        state, kind, body = self._state, _kind_of(request), request.json_body()
        name, declared = body.get("Name", ""), (body.get("Labels") or {}).get(KEY_LABELS[kind])
        if key := key_of(state, kind, run_name(declared) if declared else name):
            state.run.aliases[kind, name] = key
            _, real = await self._find(kind, name)
            created = {"Id": real.get("Id"), "Warning": ""}
            return json_response(created if kind == "networks" else self._as_shown(kind, real, name), 201)
        answer = await self._hosts.send(state.home, request)
        if kind == "networks" and (made := json_of(answer)):
            state.run.networks.append(made["Id"])
        return answer

    @route("DELETE", "/networks/{name}", "/volumes/{name}")
    async def remove(self, request: Request, term: str) -> Answer:
        """Remove a network or volume of the tests, or empty a volume of the project. Its networks stay."""
        kind = _kind_of(request)
        host, real = await self._find(kind, term)
        if not (key := key_of(self._state, kind, real["Name"])):
            return await self._hosts.send(host, request)
        if kind == "volumes" and not self._empty_if_unused(key):
            raise Conflict(f"remove {term}: volume is in use")
        return Response(204)

    @route("POST", "/volumes/prune")
    async def prune_volumes(self, request: Request) -> Answer:
        """Empty the unused volumes of the project, if the request includes named volumes."""
        wanted = filters.parse(request.query_value("filters"))
        deleted = []
        if request.version < NAMED_VOLUMES_SPARED or {"true", "1"} & set(wanted.get("all", ())):
            for shown in await self._list(with_query(request, filters=""), "volumes"):
                key = key_of(self._state, "volumes", shown["Name"])
                if key and filters.matches_labels(wanted, shown["Labels"]) and self._empty_if_unused(key):
                    deleted.append(shown["Name"])
        return json_response({"VolumesDeleted": deleted, "SpaceReclaimed": 0})

    def _empty_if_unused(self, key: str) -> bool:
        run, project = self._state.run, self._state.settings.project
        if any(handle.service in project.services_mounting_volume(key) for handle in run.handles.all):
            return False
        # The files of a volume with a device outlast it on Docker, too.
        if not (project.model["volumes"][key] or {}).get("driver_opts", {}).get("device"):
            run.changes.removed_volumes.add(run_name(key))
        return True

    @route("POST", "/networks/{name}/connect", "/networks/{name}/disconnect")
    async def connect(self, request: Request, term: str) -> Answer:
        """Connect a container of the tests to a network, or disconnect it."""
        state, body = self._state, request.json_body()
        _, network = await self._find("networks", term)
        container, verb = body.get("Container", ""), request.path.rpartition("/")[2]
        if handle := state.run.handles.find(container):
            joined = state.settings.project.model["services"][handle.service].get("networks", ())
            is_replaced = handle.status != "running" and key_of(state, "networks", network["Name"]) in joined
            if is_replaced or state.settings.declarations.wanted:
                return Response(200)  # Compose connects a new container to its further networks
            raise state.refusal(f"{verb} {handle.service}", "only Shoal's experiments change the project")
        for host in await self._hosts.get_from_all(api.containers.inspect(container)):
            path = f"/networks/{network['Name']}/{verb}"
            return await self._hosts.send(host, with_body(replace(request, path=path), body))
        raise NotFound(f"No such container: {container}")


def _kind_of(request: Request) -> Kind:
    return "networks" if request.path.startswith("/networks") else "volumes"
