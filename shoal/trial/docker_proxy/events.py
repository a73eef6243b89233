"""Merges the events of all hosts with those of the handles, for `docker events` and `docker compose up`."""

import asyncio
import contextlib
import json
import time
from collections.abc import AsyncGenerator, Iterator, Mapping

from shoal.docker.api.forwarding import with_query
from shoal.docker.compose.names import CLIENT, NAME, PROJECT_LABEL
from shoal.node.api import filters
from shoal.node.api.docker_json.system import render_event
from shoal.node.api.http import JSON_TYPE, Answer, Request, Response, StreamingResponse, json_bytes
from shoal.node.api.router import route
from shoal.node.api.select import event_matches
from shoal.node.errors import Unavailable
from shoal.node.model.event import EngineEvent
from shoal.trial.docker_proxy.handles import ONE_OFF_LABEL, Handle
from shoal.trial.docker_proxy.state import EngineState

BACKLOG_MAX = 10_000
"""The stream of a client that is so many events behind ends."""

_Queue = asyncio.Queue[tuple[Handle | None, EngineEvent] | None]


class EventRoutes:
    """The route of events."""

    def __init__(self, state: EngineState) -> None:
        self._state = state
        self._queues: set[_Queue] = set()

    def emit(self, handle: Handle, action: str, **attributes: str) -> None:
        """Report what has happened to a handle, but not to its container."""
        attributes = {ONE_OFF_LABEL: "False", **attributes}
        event = EngineEvent(
            kind="container", action=action, actor="", attributes=attributes, time_ns=time.time_ns()
        )
        for queue in self._queues:
            queue.put_nowait((handle, event))

    @route("GET", "/events")
    async def events(self, request: Request) -> Answer:
        """Stream the events that match the filters."""
        project, wanted = self._state.project_name_in(request), filters.parse(request.query_value("filters"))
        queue, opened, sources = _Queue(), contextlib.ExitStack(), []
        self._queues.add(queue)
        opened.callback(self._queues.discard, queue)
        for host in self._state.hosts.sockets:
            with contextlib.suppress(Unavailable):  # a fault has killed it
                answer = await self._state.hosts.send(host, with_query(request, filters=""))
                if isinstance(answer, Response):
                    opened.close()
                    return answer
                assert isinstance(answer, StreamingResponse)
                opened.callback(answer.close)
                sources.append(asyncio.create_task(self._read_events(answer.pieces, queue)))
                opened.callback(sources[-1].cancel)
        asyncio.gather(*sources, return_exceptions=True).add_done_callback(lambda _: queue.put_nowait(None))

        async def pieces() -> AsyncGenerator[bytes]:
            while queue.qsize() < BACKLOG_MAX and (entry := await queue.get()) is not None:
                handle, event = entry
                shown = _of_handle(event, handle, project) if handle else event
                if event_matches(shown, wanted):
                    yield json_bytes(render_event(shown))

        return StreamingResponse(pieces(), {"Content-Type": JSON_TYPE}, opened.close)

    async def _read_events(self, pieces: AsyncGenerator[bytes], queue: _Queue) -> None:
        rest = b""
        async for piece in pieces:
            *lines, rest = (rest + piece).split(b"\n")
            for shown in map(json.loads, lines):
                actor = shown["Actor"]
                event = EngineEvent(
                    kind=shown["Type"],
                    action=shown["Action"],
                    actor=actor["ID"],
                    attributes=actor["Attributes"],
                    scope=shown["scope"],
                    time_ns=shown["timeNano"],
                )
                for handle in self._receivers(event.attributes):
                    if queue.qsize() <= BACKLOG_MAX:
                        queue.put_nowait((handle, event))

    def _receivers(self, attributes: Mapping[str, str]) -> Iterator[Handle | None]:
        """Yield the handles that show an event, or None if it is shown as it is."""
        name = attributes.get("name", "")
        if attributes.get(PROJECT_LABEL) == NAME:
            yield from self._state.run.handles.running_for(name)
        elif name != CLIENT:
            yield None


def _of_handle(event: EngineEvent, handle: Handle, project: str) -> EngineEvent:
    attributes = {**event.attributes, **handle.labels_in(project, event.attributes), "name": handle.name}
    return EngineEvent(
        kind=event.kind, action=event.action, actor=handle.id, attributes=attributes, time_ns=event.time_ns
    )
