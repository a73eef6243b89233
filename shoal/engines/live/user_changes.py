"""Remembers what a scenario creates and changes through the Engine API of a live cluster, and undoes it."""

import asyncio
import re
from collections.abc import Awaitable, Callable

import msgspec

from shoal.system.machine import timeouts
from shoal.testbed.interface import Outcome
from shoal.testbed.snapshot import SwarmSnapshot

SPREAD_TRIES = 40
"""How often to poll until all nodes have seen the cleanup. Another user's fault may prevent that."""
POLL_S = 0.05
REMOVE_TRIES = 40
"""Attempts to remove a network. Its last endpoint must disappear from the store first."""
CREATING = {
    "/services/create": "services",
    "/secrets/create": "secrets",
    "/networks/create": "networks",
    "/containers/create": "containers",
}
_INGRESS = "/networks/ingress"
_NETWORK_SPEC = ("Name", "Driver", "Ingress", "IPAM", "Options", "Labels")
_NODE_UPDATE = re.compile(r"(/nodes/[^/]+)/update")

Request = Callable[[str, str, str, object], Awaitable[Outcome]]
"""Sends an Engine API request; the arguments are node name, method, path and body."""


class _UndoFailed(Exception):
    """A change to the cluster could not be undone. The message says why."""


class UndoableApiClient:
    """Sends a scenario's Engine API requests, and can undo their effects."""

    def __init__(self, request: Request) -> None:
        self._request = request
        self._made: dict[tuple[str, str, str], None] = {}
        """The node, resource kind (a value of CREATING) and id of each created object."""
        self._specs: dict[str, tuple[str, object]] = {}
        """Maps the API path of each updated node to the manager that got the request, and the old spec."""
        self._ingress: tuple[str, object] | None = None
        """If the cluster's ingress network was removed: the manager, and the body that creates it again."""

    async def send_request(self, node: str, method: str, path: str, body: object) -> Outcome:
        """Send an Engine API request to a node, and remember what it creates or changes, to undo it later."""
        route = path.partition("?")[0]
        if method == "POST" and (update := _NODE_UPDATE.fullmatch(route)) and update[1] not in self._specs:
            before = await self._request(node, "GET", update[1], None)
            if before.code == 200:
                self._specs[update[1]] = node, msgspec.json.decode(before.text)["Spec"]
        if (method, route) == ("DELETE", _INGRESS) and self._ingress is None:
            before = await self._request(node, "GET", _INGRESS, None)
            if before.code == 200:
                shown = msgspec.json.decode(before.text)
                self._ingress = node, {key: shown[key] for key in _NETWORK_SPEC}
        outcome = await self._request(node, method, path, body)
        if route in CREATING and outcome.code == 201:
            answer = msgspec.json.decode(outcome.text)
            self._made[node, CREATING[route], str(answer.get("Id") or answer["ID"])] = None
        return outcome

    def created_ids(self) -> set[str]:
        """Return the ids of the services, secrets, networks and containers that the scenario has created."""
        return {identity for _, _, identity in self._made}

    async def undo_all_changes(self) -> list[str]:
        """Restore node specs and remove created objects; return an error message for each failure."""
        problems = []
        for path in self._specs:
            try:
                await self._restore_node_spec(path)
            except _UndoFailed as error:
                problems.append(str(error))
        problems += await self._remove_all("services")
        await self._wait_for_services_to_stop()
        for kind in ("secrets", "containers", "networks"):
            problems += await self._remove_all(kind)
        if self._ingress is not None:
            manager, body = self._ingress
            if (await self._request(manager, "GET", _INGRESS, None)).code != 200:
                outcome = await self._request(manager, "POST", "/networks/create", body)
                if outcome.code != 201:
                    problems.append(f"the network ingress cannot be created again: {outcome.text.strip()}")
        return problems

    async def _restore_node_spec(self, path: str) -> None:
        """Restore the role, availability and labels of a node of the swarm. Raises _UndoFailed."""
        manager, spec = self._specs[path]
        outcome = await self._request(manager, "GET", path, None)
        if outcome.code == 200:
            current = msgspec.json.decode(outcome.text)
            if current["Spec"] == spec:
                return
            change = f"{path}/update?version={current['Version']['Index']}"
            outcome = await self._request(manager, "POST", change, spec)
        if outcome.code != 200:
            raise _UndoFailed(f"{path} is not as before: {outcome.text.strip()}")

    async def _wait_for_services_to_stop(self) -> None:
        """Wait until no task of a removed service is left."""
        removed = {identity: node for node, kind, identity in self._made if kind == "services"}
        deadline = timeouts.Deadline()
        while removed and not deadline.is_over():
            outcome = await self._request(next(iter(removed.values())), "GET", "/tasks", None)
            if outcome.code != 200:
                return
            if not any(task["ServiceID"] in removed for task in msgspec.json.decode(outcome.text)):
                return
            await asyncio.sleep(POLL_S)

    async def _remove_all(self, kind: str) -> list[str]:
        made = [(node, identity) for node, what, identity in self._made if what == kind]
        problems = []
        for node, identity in made:
            try:
                await self._remove_object(node, kind, identity)
            except _UndoFailed as error:
                problems.append(str(error))
        return problems

    async def _remove_object(self, node: str, kind: str, identity: str) -> None:
        outcome = Outcome(0, "")
        for _ in range(REMOVE_TRIES):
            outcome = await self._request(node, "DELETE", f"/{kind}/{identity}?force=1&v=1", None)
            if outcome.code in (200, 204, 404):
                return
            await asyncio.sleep(POLL_S)
        raise _UndoFailed(f"{node} does not remove {identity[:12]} of its {kind}: {outcome.text.strip()}")


async def wait_until_nodes_catch_up(take_snapshot: Callable[[], Awaitable[SwarmSnapshot]]) -> None:
    """Wait, for a limited time, until every node has caught up with the store's revision."""
    for _ in range(SPREAD_TRIES):
        snapshot = await take_snapshot()
        if all(node.revision >= snapshot.revision for node in snapshot.nodes.values()):
            return
        await asyncio.sleep(POLL_S)
