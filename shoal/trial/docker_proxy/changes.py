"""Stops, replaces and starts the containers of the project for the tests, and empties its volumes.

Many scripts begin or end with `docker compose down`. Carried out, that would repair after each run whatever a
fault has broken. So a stop of the whole project waits until the tests could notice it: until they start a
container, run a command, connect to a published port, or ask for an exit code. If they end instead, it is
left out. So is a `down` and `up` before their first use of the project, which Shoal has started for them.
Until the tests have first passed, no stop waits: see `pass_with_all_stops` in stage/fault_free.py.
"""

import asyncio
import json
import math
import re
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Collection, Iterable, Mapping
from contextlib import asynccontextmanager, closing, suppress
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any

from shoal.docker import api
from shoal.docker.api.call import typed
from shoal.docker.api.containers import Container
from shoal.docker.api.errors import EngineApiError
from shoal.docker.api.forwarding import json_of, request_for
from shoal.docker.compose.placed import without_keys
from shoal.docker.compose.replacement import create_request_body
from shoal.node.api.http import Request, Response
from shoal.node.errors import Failed, NodeError, Unavailable
from shoal.node.model.gaps import Gap
from shoal.trial.docker_proxy.command_lines import STARTING_VERBS, STOPPING_VERBS, read_client
from shoal.trial.docker_proxy.handles import Handle
from shoal.trial.docker_proxy.state import EngineState

GATE_FILE = "gate"
"""While a stop waits, the guard of the tests asks at this socket before they connect to a published port."""
POLL_S = 0.1
_ANONYMOUS_NAME = re.compile("[0-9a-f]{64}")
NOT_MODIFIED, CONFLICT = 304, 409


class ProjectChanger:
    """Makes the changes of the current run, one after the other. The methods raise NodeError."""

    def __init__(self, state: EngineState, gate: Path) -> None:
        self._state, self._hosts, self._gate_path = state, state.hosts, gate
        self._gate: asyncio.Server | None = None
        self._changing = asyncio.Lock()
        self.makes_all_stops = False
        self.has_stopped_project = False
        """Whether a stop of the whole project has happened because of `makes_all_stops`."""

    async def stop_with_project(self, container: str, request: Request) -> None:
        """Stop a container along with the whole project, or else remember that until the tests can notice."""
        changes, verb = self._state.run.changes, read_client(request.client_pid).verb
        # On a new machine, an initial `down` finds nothing, and `up` then makes what Shoal has made.
        only_clears_the_way = verb in ("down", "up") and not self._has_used_project()
        if self.makes_all_stops and not only_clears_the_way:
            self.has_stopped_project = changes.has_used_project = True
            await self.stop(container, request)
            return
        changes.waiting_stops[container] = request
        changes.waiting_since = min(changes.waiting_since, time.monotonic())
        changes.is_state_watched |= verb in ("stop", "kill")
        async with self._changing:
            self._gate = self._gate or await asyncio.start_unix_server(self._serve_gate, self._gate_path)

    async def _serve_gate(self, _: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(NodeError):  # it is recorded as a gap
            await self._catch_up()

    async def before_use(self) -> None:
        """Carry out the waiting changes, unless they only precede the tests' first use of the project."""
        changes = self._state.run.changes
        if not self._has_used_project():
            changes.forget_waiting()
            self._close_gate()
        changes.has_used_project = True
        await self._catch_up()

    def _has_used_project(self) -> bool:
        changes = self._state.run.changes
        return changes.has_used_project or self._state.settings.have_tests_called(changes.began)

    async def before_look(self, request: Request, handles: Iterable[Handle | None]) -> None:
        """Carry out the waiting changes, if the tests ask how one of these containers has ended."""
        changes = self._state.run.changes
        is_waiting = any(handle.container in changes.waiting_stops for handle in handles if handle)
        if not (changes.is_state_watched and is_waiting):
            return
        if read_client(request.client_pid).verb not in (*STOPPING_VERBS, *STARTING_VERBS):
            await self._catch_up()

    async def stop(self, container: str, request: Request) -> None:
        """Pass on a request that stops a container."""
        await self._change([container], partial(self._stop, container, request))

    async def signal(self, container: str, request: Request) -> None:
        """Pass on a signal, which the program may take as an order to reload or to end."""
        await self.before_use()
        await self.stop(container, request)

    async def start(self, container: str) -> None:
        """Start a container."""

        async def start() -> None:
            await self._send(container, request_for(api.containers.start(container)))
            self._state.run.changes.down.discard(container)

        await self._change([container], start)

    async def finish_removals(self) -> None:
        """Replace the containers that have really been stopped and then removed, and empty their volumes."""
        if self.makes_all_stops and not self._state.run.changes.waiting_stops:
            with suppress(NodeError):  # it is recorded as a gap
                await self._catch_up()

    @asynccontextmanager
    async def at_rest(self) -> AsyncIterator[None]:
        """Let the current change end, and allow no other during the `with` body."""
        async with self._changing:
            self._close_gate()
            yield

    def _close_gate(self) -> None:
        if self._gate:
            self._gate.close()
            self._gate = None

    async def _catch_up(self) -> None:
        changes = self._state.run.changes
        if changes.waiting_stops or changes.removed or changes.removed_volumes:
            await self._change([*changes.waiting_stops, *changes.removed], self._make_waiting_changes)

    async def _change(self, containers: Collection[str], change: Callable[[], Awaitable[None]]) -> None:
        """Make a change once no fault keeps its containers down, since it would end that fault early."""
        state, run = self._state, self._state.run
        while state.run is run and any(map(state.settings.is_held_down, containers)):  # noqa: ASYNC110
            await asyncio.sleep(POLL_S)

        async def change_alone() -> None:
            async with self._changing:
                if state.run is not run:
                    raise Unavailable("this run of the tests is over")
                await change()

        await asyncio.shield(change_alone())  # a client that leaves must not leave half a change

    async def _make_waiting_changes(self) -> None:
        changes = self._state.run.changes
        # They stay listed until they are done, so that other requests wait. More can arrive meanwhile.
        stops, removed, volumes = {**changes.waiting_stops}, {**changes.removed}, {*changes.removed_volumes}
        try:
            for container, request in stops.items():
                await self._stop(container, request)
            await self._replace(removed, volumes)
        except NodeError as error:
            what = f"Shoal could not stop or remove the project for your tests: {error}"
            self._state.settings.record_gap(Gap("trouble", what))
            raise
        finally:
            changes.waiting_stops = without_keys(changes.waiting_stops, *stops)
            changes.removed = without_keys(changes.removed, *removed)
            changes.removed_volumes -= volumes
            if not changes.waiting_stops:
                changes.waiting_since, changes.is_state_watched = math.inf, False
                self._close_gate()

    async def _replace(self, containers: Mapping[str, bool], volumes: Iterable[str]) -> None:
        """Replace containers by stopped ones, and empty volumes while those are gone."""
        bodies = {}
        try:
            for name, keeps in containers.items():
                bodies[name] = await self._remove(name, keeps_anonymous_volumes=keeps)
            for name in volumes:
                await self._empty_volume(name)
        finally:
            for name, body in bodies.items():
                await self._send(name, request_for(api.containers.create(body, name)))
                try:
                    await self._state.settings.copy_files(name)
                except EngineApiError as error:
                    raise Failed(str(error)) from None

    async def _stop(self, container: str, request: Request) -> None:
        began = time.monotonic()
        state = typed(await self._inspect(container), Container).state
        if state.running:
            self._note_down(container, began)
            await self._send(container, replace(request, pieces=None))
            state = typed(await self._inspect(container), Container).state
        for handle in self._state.run.handles.all:
            if handle.container == container and handle.status == "exited":
                handle.exit_code = state.exit_code

    def _note_down(self, container: str, at: float) -> None:
        changes = self._state.run.changes
        changes.down.add(container)
        changes.stopped_at.setdefault(container, at)
        changes.stops.append((container, at))
        self._state.working_states.pop(container, None)  # the tests must be able to wait for its next start

    async def _remove(self, container: str, *, keeps_anonymous_volumes: bool) -> dict[str, Any]:
        """Remove a container, and return the body of the request that creates it again."""
        shown = await self._inspect(container)
        body = create_request_body(shown)
        body["HostConfig"]["Mounts"] = _mounts_for_successor(shown, keeps_anonymous=keeps_anonymous_volumes)
        self._note_down(container, time.monotonic())
        removal = api.containers.remove(container, force=True, volumes=not keeps_anonymous_volumes)
        await self._send(container, request_for(removal))
        return body

    async def _empty_volume(self, name: str) -> None:
        by_host = await self._hosts.get_from_all(api.volumes.inspect(name))
        for host in by_host:
            await self._send_to_host(host, request_for(api.volumes.remove(name)))
        for host, shown in by_host.items():
            await self._send_to_host(host, request_for(api.volumes.create(name, shown.labels, shown.options)))

    async def _inspect(self, container: str) -> Any:
        """Return the whole `docker inspect` of a container."""
        return await self._send(container, request_for(api.containers.inspect(container)))

    async def _send(self, container: str, request: Request) -> Any:
        return await self._send_to_host(self._state.run.handles.hosts[container], request)

    async def _send_to_host(self, host: str, request: Request) -> Any:
        answer = await self._hosts.send(host, request)
        has_just_ended = request.path.endswith("/kill") and getattr(answer, "status", 0) == CONFLICT
        if isinstance(answer, Response) and answer.status > NOT_MODIFIED and not has_just_ended:
            raise Failed(json.loads(answer.body)["message"])
        return json_of(answer)


def _mounts_for_successor(shown: Any, *, keeps_anonymous: bool) -> list[dict[str, Any]]:
    """Return the `HostConfig.Mounts` of a container that replaces an inspected one."""
    anonymous = {
        mount["Destination"]: mount["Name"]
        for mount in shown["Mounts"]
        if mount["Type"] == "volume" and _ANONYMOUS_NAME.fullmatch(mount["Name"])
    }
    mounts = {mount["Target"]: mount for mount in shown["HostConfig"].get("Mounts") or ()}
    for target, name in anonymous.items():
        if keeps_anonymous or target in mounts:  # an earlier successor has got the volume by its name
            mounts[target] = {"Type": "volume", "Target": target, **mounts.get(target, {})}
            mounts[target]["Source"] = name if keeps_anonymous else ""
    return list(mounts.values())
