"""Serves the routes of containers and execs, for the handles of the project and for the tests' own ones."""

import asyncio
import json
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping
from dataclasses import replace
from typing import Any

from shoal.docker import api
from shoal.docker.api.forwarding import json_of, with_body, with_query
from shoal.docker.compose.names import PROJECT_LABEL, SERVICE_LABEL
from shoal.node.api import filters
from shoal.node.api.http import (
    Answer,
    HijackResponse,
    Request,
    Response,
    StreamingResponse,
    json_bytes,
    json_response,
)
from shoal.node.api.router import route
from shoal.node.errors import Conflict, NotFound
from shoal.testbed.interface import Unsupported
from shoal.trial.docker_proxy.changes import ProjectChanger
from shoal.trial.docker_proxy.command_lines import read_client
from shoal.trial.docker_proxy.creation import ContainerCreator, environment_of_tests
from shoal.trial.docker_proxy.events import EventRoutes
from shoal.trial.docker_proxy.handles import NUMBER_LABEL, ONE_OFF_LABEL, is_of_shoal, new_id
from shoal.trial.docker_proxy.resources import real_name, with_shown_networks
from shoal.trial.docker_proxy.state import EngineState

EXECS_MAX = 10_000
"""Each exec is remembered until its run of the tests ends. Further ones are refused, with a note."""
_FILTERS_OF_HANDLES = ("id", "name", "label", "status")
_HOOK_LABEL = "com.docker.compose.hook"
"""Marks the container in which Compose runs a `pre_start` hook."""
_STREAMS = ("AttachStdout", "AttachStderr")


class ContainerRoutes:
    """The routes of containers and execs."""

    def __init__(
        self, state: EngineState, creator: ContainerCreator, events: EventRoutes, changer: ProjectChanger
    ) -> None:
        self._state, self._hosts, self._creator, self._events = state, state.hosts, creator, events
        self._changer, self._locate = changer, state.locate

    @route("GET", "/containers/json")
    async def list_containers(self, request: Request) -> Answer:
        """List the handles and the tests' own containers."""
        state, wanted = self._state, dict(filters.parse(request.query_value("filters")))
        project, entries = state.project_name_in(request), []
        await self._changer.before_look(request, state.run.handles.all)
        passed = {name: values for name, values in wanted.items() if name not in _FILTERS_OF_HANDLES}
        if "network" in passed:
            passed["network"] = tuple(real_name(state, "networks", name) for name in passed["network"])
        lists = await self._hosts.list_on_all(
            with_query(request, all="1", limit="0", filters=json.dumps(passed))
        )
        for real in (entry for listed in lists for entry in listed):
            if not is_of_shoal(real["Names"][0], real["Labels"]):
                entries.append(real)
            is_hidden = state.first_fault_at and real["Names"][0][1:] in state.working_states
            entries += [
                handle.as_listed(project, {**real, "State": "running"} if is_hidden else real)
                for handle in state.run.handles.all
                if f"/{handle.container}" in real["Names"]
            ]
        shows_all = request.query_bool("all") or "status" in wanted or (request.query_int("limit") or 0) > 0
        entries = [
            with_shown_networks(state, entry)
            for entry in sorted(entries, key=lambda entry: -entry["Created"])
            if (shows_all or entry["State"] in ("running", "paused", "restarting"))
            and _matches(entry, wanted)
        ]
        return json_response(entries[: max(request.query_int("limit") or 0, 0) or None])

    @route("POST", "/containers/create")
    async def create_container(self, request: Request) -> Answer:
        """Make a handle for a service of the project, and a real container for all else."""
        state, labels = self._state, request.json_body().get("Labels") or {}
        if {PROJECT_LABEL, SERVICE_LABEL} <= labels.keys() and _HOOK_LABEL not in labels:
            service, number = labels[SERVICE_LABEL], labels.get(NUMBER_LABEL, "")
            replica = int(number) if number.isdecimal() and labels.get(ONE_OFF_LABEL) != "True" else 0
            try:
                is_service = await state.settings.declarations.learn(labels, request.client_pid, replica)
            except Unsupported as error:
                raise state.refusal(f"create {service}", str(error)) from None
            state.learn_project_name(labels[PROJECT_LABEL])
            if is_service:
                state.settings.declarations.adopt_name(state.project_name)
            if replica and state.settings.declarations.wanted:
                return self._pretend_to_create(request.query_value("name"), labels)
            if is_service and replica:
                return self._create_handle(request.query_value("name"), service, replica, labels)
        await self._state.require_right_project()
        await self._changer.before_use()
        return await self._creator.create(request)

    def _pretend_to_create(self, name: str, labels: Mapping[str, str]) -> Answer:
        """Let Compose go on to its other services, so that one new start of the project is enough."""
        identity = new_id()
        shown = {"Id": identity, "Name": f"/{name}", "Config": {"Labels": labels}}
        self._state.run.awaited[identity] = {**shown, "State": {}, "NetworkSettings": {}}
        return json_response({"Id": identity, "Warnings": []}, 201)

    def _create_handle(self, name: str, service: str, replica: int, labels: Mapping[str, str]) -> Answer:
        handle = self._state.run.handles.add(service, replica, name)
        handle.labels, handle.status = labels, "created"
        self._events.emit(handle, "create")
        return json_response({"Id": handle.id, "Warnings": []}, 201)

    @route("GET", "/containers/{id}/json")
    async def inspect_container(self, request: Request, term: str) -> Answer:
        """Show a container."""
        if awaited := self._state.run.awaited.get(term):
            return json_response(awaited)
        handle, host, request = await self._locate(request, term)
        await self._changer.before_look(request, [handle])
        if (shown := json_of(answer := await self._hosts.send(host, request))) is None:
            return answer
        shown = with_shown_networks(self._state, shown)
        if handle:
            shown["State"] = self._state.hiding_faults(handle.container, shown["State"])
        return json_response(handle.as_inspected(self._state.project_name, shown) if handle else shown)

    @route("POST", "/containers/{id}/rename")
    async def rename_container(self, request: Request, term: str) -> Answer:
        """Rename a container of the tests, or a handle."""
        if term in self._state.run.awaited:
            return Response(204)
        handle, host, request = await self._locate(request, term)
        if handle is None:
            return await self._hosts.send(host, request)
        handle.name = request.query_value("name").removeprefix("/")
        return Response(204)

    @route("POST", "/containers/{id}/wait")
    async def wait_for_container(self, request: Request, term: str) -> Answer:
        """Wait until a container ends, or its handle is stopped."""
        handle, host, request = await self._locate(request, term)
        answer = await self._hosts.send(host, request)
        if handle is None or not isinstance(answer, StreamingResponse):
            return answer
        await self._changer.before_look(request, [handle])

        def result() -> bytes:
            return json_bytes({"StatusCode": handle.exit_code, "Error": None})

        return replace(answer, pieces=_pieces_until(handle.stopped, answer.pieces, result))

    @route("GET", "/containers/{id}/logs", "/containers/{id}/stats")
    async def follow_container(self, request: Request, term: str) -> Answer:
        """Pass on logs or statistics. Following them ends when the handle is stopped."""
        handle, host, request = await self._locate(request, term)
        await self._changer.before_look(request, [handle])
        if handle and handle.status != "running":
            request = with_query(request, follow="0", stream="0")
        is_log = handle is not None and request.path.endswith("/logs")
        answer = await (self._read_log if is_log else self._hosts.send)(host, request)
        if handle and handle.status == "running" and isinstance(answer, StreamingResponse):
            return replace(answer, pieces=_pieces_until(handle.stopped, answer.pieces))
        return answer

    async def _read_log(self, host: str, request: Request) -> Answer:
        """Return a service's log without the lines of earlier experiments, on which tests might fail."""
        hidden_from, hidden_until = self._state.first_fault_at, self._state.run.began
        has_range = any(
            request.query_value(name) not in ("", "0", "all") for name in ("since", "until", "tail")
        )
        if hidden_from is None or hidden_from >= hidden_until or has_range:
            return await self._hosts.send(host, request)
        early = await self._hosts.send(host, with_query(request, follow="0", until=f"{hidden_from:.6f}"))
        if not isinstance(early, StreamingResponse):
            return early
        first = b"".join([piece async for piece in early.pieces])
        early.close()
        late = await self._hosts.send(host, with_query(request, since=f"{hidden_until:.6f}"))
        return (
            replace(late, pieces=_preceded_by(first, late.pieces))
            if isinstance(late, StreamingResponse)
            else late
        )

    @route("POST", "/containers/{id}/attach")
    async def attach_to_container(self, request: Request, term: str) -> Answer:
        """Attach to a container, until it ends or its handle is stopped."""
        handle, host, request = await self._locate(request, term)
        if handle:  # Compose attaches before the start, which may replace the container
            await self._changer.before_use()
        answer = await self._hosts.hijack(host, request)
        if handle is None or not isinstance(answer, HijackResponse):
            return answer
        return replace(answer, talk=lambda client: _until(handle.stopped, answer.talk(client)))

    @route("PUT", "/containers/{id}/archive", streams=True)
    @route("HEAD", "/containers/{id}/archive")
    @route("GET", *(f"/containers/{{id}}/{what}" for what in ("archive", "top", "changes", "export")))
    @route("POST", "/containers/{id}/resize")
    async def pass_to_container(self, request: Request, term: str) -> Answer:
        """Pass a request on to a container's host."""
        handle, host, request = await self._locate(request, term)
        if handle:
            await self._changer.before_use()
        return await self._hosts.send(host, request)

    @route("POST", "/containers/{id}/exec")
    async def create_exec(self, request: Request, term: str) -> Answer:
        """Create an exec. It belongs to the tests, unless it is detached and so may be a server."""
        state, body = self._state, request.json_body()
        if state.run.handles.find(term) and read_client(request.client_pid).verb == "exec":
            state.settings.declarations.adopt_name(state.project_name)
        await state.require_right_project()
        handle, host, request = await self._locate(request, term)
        if handle and handle.status != "running":
            raise Conflict(f"container {handle.id} is not running")
        if max(len(state.run.execs), len(state.run.service_execs.all)) >= EXECS_MAX:
            raise state.refusal("create another exec", f"one run of the tests can have {EXECS_MAX}")
        await self._changer.before_use()
        command = None
        if handle and not body.get("Detach") and any(map(body.get, _STREAMS)):
            command = state.run.service_execs.begin(handle.service)
            shown = await self._hosts.get(host, api.containers.inspect(handle.container))
            inherited = shown.config.env if shown else ()
            body["Env"] = environment_of_tests(
                state, body.get("Env") or (), inherited or (), handle.container
            )
            state.containers_with_tests.add(handle.container)
        answer = await self._hosts.send(host, with_body(request, body))
        if created := json_of(answer):
            state.run.execs[created["Id"]] = host
            if command is not None:
                state.run.service_execs.by_id[created["Id"]] = command
        return answer

    @route("POST", "/exec/{id}/start", "/exec/{id}/resize")
    @route("GET", "/exec/{id}/json")
    async def pass_to_exec(self, request: Request, identity: str) -> Answer:
        """Pass a request on to the host of an exec."""
        if (host := self._state.run.execs.get(identity)) is None:
            raise NotFound(f"No such exec instance: {identity}")
        is_stream = request.path.endswith("/start") and not request.json_body().get("Detach")
        answer = await (self._hosts.hijack if is_stream else self._hosts.send)(host, request)
        shown = json_of(answer) if request.method == "GET" else None
        if shown and not shown["Running"] and shown["ExitCode"] is not None:
            await self._state.run.service_execs.end(identity)
        return answer


def _matches(entry: Mapping[str, Any], wanted: filters.Filters) -> bool:
    name = entry["Names"][0]
    return (
        filters.matches_labels(wanted, entry["Labels"] or {})
        and filters.matches_pattern(wanted, "name", name, name.removeprefix("/"))
        and filters.matches_prefix(wanted, "id", entry["Id"])
        and filters.matches_exactly(wanted, "status", entry["State"])
    )


async def _until[Value](stopped: asyncio.Event, work: Awaitable[Value]) -> Value | None:
    """Return the result of some work, or cancel it and return None once a handle is stopped."""
    working, waiting = asyncio.ensure_future(work), asyncio.ensure_future(stopped.wait())
    try:
        await asyncio.wait([working, waiting], return_when=asyncio.FIRST_COMPLETED)
    finally:
        working.cancel()
        waiting.cancel()
        await asyncio.wait([working, waiting])
    return None if working.cancelled() else working.result()


async def _pieces_until(
    stopped: asyncio.Event, pieces: AsyncGenerator[bytes], last: Callable[[], bytes] | None = None
) -> AsyncGenerator[bytes]:
    """Yield the pieces of a stream. If a handle is stopped before its end, finish with ``last``."""
    while piece := await _until(stopped, anext(pieces, b"")):
        yield piece
    if piece is None and last:
        yield last()


async def _preceded_by(first: bytes, pieces: AsyncGenerator[bytes]) -> AsyncGenerator[bytes]:
    if first:
        yield first
    async for piece in pieces:
        yield piece
