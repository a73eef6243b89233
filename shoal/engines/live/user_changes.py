"""Remembers what a scenario creates and changes through the Engine API of a live cluster, and undoes it."""

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from typing import Any

import msgspec

from shoal.docker import api
from shoal.docker.api import recognition
from shoal.docker.api.errors import EngineApiError
from shoal.node.model.output_events import Named
from shoal.system.machine import timeouts
from shoal.testbed.response import Response
from shoal.testbed.snapshot import SwarmSnapshot

SPREAD_TRIES = 40
"""How often to poll until all nodes have seen the cleanup. Another user's fault may prevent that."""
POLL_S = 0.05
REMOVE_TRIES = 40
"""Attempts to remove a network. Its last endpoint must disappear from the store first."""
_INGRESS = api.networks.inspect("ingress").whole()
_NETWORK_SPEC = ("Name", "Driver", "Ingress", "IPAM", "Options", "Labels")
_REMOVE: dict[recognition.Kind, Callable[[str], api.Call[None]]] = {
    "services": api.services.remove,
    "secrets": api.swarm.remove_secret,
    "networks": api.networks.remove,
    "containers": partial(api.containers.remove, force=True, volumes=True),
}

Request = Callable[[str, str, str, object], Awaitable[Response]]
"""Sends an Engine API request; the arguments are node name, method, path and body."""


class UndoableApiClient:
    """Sends a scenario's Engine API requests, and can undo their effects."""

    def __init__(self, request: Request) -> None:
        self._request = request
        self._made: dict[tuple[str, recognition.Kind, str], None] = {}
        """The node, kind and id of each created object."""
        self._ids: set[str] = set()
        self._specs: dict[str, tuple[str, dict[str, Any]]] = {}
        """Maps each updated node to the manager that got the request, and the old spec."""
        self._ingress: tuple[str, dict[str, Any]] | None = None
        """If the cluster's ingress network was removed: the manager, and the body that creates it again."""

    async def send_request(self, node: str, method: str, path: str, body: object) -> Response:
        """Send an Engine API request to a node, and remember what it creates or changes, to undo it later."""
        updated = recognition.updated_node(method, path)
        if updated and updated not in self._specs:
            with suppress(EngineApiError):
                self._specs[updated] = node, (await self._send(node, api.swarm.read_node_spec(updated))).spec
        if recognition.removes_ingress(method, path) and self._ingress is None:
            with suppress(EngineApiError):
                shown = await self._send(node, _INGRESS)
                self._ingress = node, {key: shown[key] for key in _NETWORK_SPEC}
        response = await self._request(node, method, path, body)
        if response.status == HTTPStatus.CREATED and (kind := recognition.created_kind(path)):
            answer = msgspec.json.decode(response.body)
            identity = str(answer.get("Id") or answer["ID"])
            self._made[node, kind, identity] = None
            self._ids.add(identity)
        return response

    async def _send[Result](self, node: str, call: api.Call[Result]) -> Result:
        """Send a call that is not to be undone. Raises EngineApiError."""
        return call.result_of(await self._request(node, call.method, call.path, call.body))

    def has_created(self, container: Named) -> bool:
        """Return whether the scenario has created a container, or the service whose task it is."""
        return container.container in self._ids or container.service_id in self._ids

    async def undo_all_changes(self) -> list[str]:
        """Restore node specs and remove created objects; return an error message for each failure."""
        problems = []
        for name in self._specs:
            try:
                await self._restore_node_spec(name)
            except EngineApiError as error:
                problems.append(f"the node {name} is not as before: {error}")
        problems += await self._remove_all("services")
        await self._wait_for_services_to_stop()
        for kind in ("secrets", "containers", "networks"):
            problems += await self._remove_all(kind)
        if self._ingress is not None:
            try:
                await self._restore_ingress(*self._ingress)
            except EngineApiError as error:
                problems.append(f"the network ingress cannot be created again: {error}")
        return problems

    async def _restore_node_spec(self, name: str) -> None:
        """Restore the role, availability and labels of a node of the swarm. Raises EngineApiError."""
        manager, spec = self._specs[name]
        current = await self._send(manager, api.swarm.read_node_spec(name))
        if current.spec != spec:
            await self._send(manager, api.swarm.update_node(name, spec, current.version))

    async def _restore_ingress(self, manager: str, body: dict[str, Any]) -> None:
        try:
            await self._send(manager, _INGRESS)
        except EngineApiError:
            await self._send(manager, api.networks.create(body))

    async def _wait_for_services_to_stop(self) -> None:
        """Wait until no task of a removed service is left."""
        removed = {identity: node for node, kind, identity in self._made if kind == "services"}
        deadline = timeouts.Deadline()
        while removed and not deadline.is_over():
            try:
                tasks = await self._send(next(iter(removed.values())), api.services.tasks())
            except EngineApiError:
                return
            if not any(task.service_id in removed for task in tasks):
                return
            await asyncio.sleep(POLL_S)

    async def _remove_all(self, kind: recognition.Kind) -> list[str]:
        made = [(node, identity) for node, what, identity in self._made if what == kind]
        problems = []
        for node, identity in made:
            try:
                await self._remove_object(node, _REMOVE[kind](identity))
            except EngineApiError as error:
                problems.append(f"{node} does not remove {identity[:12]} of its {kind}: {error}")
        return problems

    async def _remove_object(self, node: str, removal: api.Call[None]) -> None:
        """Repeat a removal until the object is gone. Raises EngineApiError."""
        for attempt in range(1, REMOVE_TRIES + 1):
            try:
                await self._send(node, removal)
            except EngineApiError as error:
                if error.status == HTTPStatus.NOT_FOUND:
                    return
                if attempt == REMOVE_TRIES:
                    raise
            else:
                return
            await asyncio.sleep(POLL_S)


async def wait_until_nodes_catch_up(take_snapshot: Callable[[], Awaitable[SwarmSnapshot]]) -> None:
    """Wait, for a limited time, until every node has caught up with the store's revision."""
    for _ in range(SPREAD_TRIES):
        snapshot = await take_snapshot()
        if all(node.revision >= snapshot.revision for node in snapshot.nodes.values()):
            return
        await asyncio.sleep(POLL_S)
