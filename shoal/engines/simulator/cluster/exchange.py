"""Serves a real client's request inside a simulated node, and reports whether virtual time must advance."""

import asyncio
import re
from collections.abc import Callable
from contextlib import aclosing
from enum import Enum, IntEnum
from typing import Any

import msgspec

from shoal.node.agent import Agent
from shoal.node.api.http import Answer, HijackResponse, Request, Response, StreamingResponse
from shoal.node.errors import NodeError

WINDOW_BYTES = 256 << 10
"""The flow-control window: after this much unread output, a program blocks until its client reads."""
COMMAND_S = 0.1
"""Virtual time added after each write, so that the next command sees its effect on the other hosts."""
POLL_S = 1.0
"""Virtual time added after a read of services that are still converging, which the docker command polls."""
READS = ("GET", "HEAD")
_ATTACH = re.compile(r"/containers/([^/]+)/attach")
_UPDATING = re.compile(rb'"State":"(updating|rollback_started)"')
_AT_REST = {"running": ("running",), "complete": ("complete",)}
_ENDED = ("complete", "shutdown", "failed", "rejected", "orphaned")


class TimeAdvanceUrgency(IntEnum):
    """How urgently a client needs virtual time to advance."""

    NONE = 0
    STANDBY = 1
    """The client has opened a stream ahead of its next request, as `docker run` does before the start."""
    WATCH = 2
    """The client follows output, or can still type: `docker logs -f`, `docker exec -it`."""
    PROGRAM = 3
    """The client waits for a program to exit."""
    ANSWER = 4
    """The client waits for a response."""


class StreamControlSignal(Enum):
    """A flow-control signal from the simulation to a Docker client's connection.

    It says that the output buffer is full, that the client's input was consumed, or that the output has
    ended.
    """

    FULL = "the window is full: send Read"
    TAKEN = "the program has taken the input: send more"
    END = "nothing follows"


Output = Answer | bytes | StreamControlSignal
"""The output to a client.

A StreamingResponse or HijackResponse carries only the response head; the data follows as bytes.
"""


class ClientRequestHandler:
    """Serves one real client's Engine API request inside a simulated node.

    If the request hijacks the connection, as `docker attach` does, this object also acts as the connection.
    """

    def __init__(self, agent: Agent, request: Request, on_output: Callable[[Output], None]) -> None:
        self.agent = agent
        self.answer: Answer | None = None
        self.has_left = False
        self._request = request
        self._on_output = on_output
        self._input: asyncio.Queue[bytes] = asyncio.Queue()
        self._can_type = True
        self._unread_bytes = 0
        self._has_room = asyncio.Event()

    async def serve_request(self) -> float:
        """Serve the request to its end, and return by how many seconds virtual time should then advance.

        That delay lets the request take effect before the client sends its next request.
        """
        self.answer = answer = await self.agent.app.handle_request(self._request)
        self._on_output(answer)
        if isinstance(answer, Response):
            return _virtual_delay_after_request(self._request, answer)
        try:
            if self.has_left:
                return 0.0
            if isinstance(answer, HijackResponse):
                await answer.talk(self)
                return COMMAND_S
            async with aclosing(answer.pieces) as pieces:
                async for piece in pieces:
                    await self.write(piece)
            return 0.0
        finally:
            answer.close()

    @property
    def time_advance_urgency(self) -> TimeAdvanceUrgency:
        """How urgently this client needs virtual time to advance."""
        request = self._request
        if self.has_left or self._unread_bytes >= WINDOW_BYTES:
            return TimeAdvanceUrgency.NONE
        if isinstance(self.answer, HijackResponse):
            if self._is_attached_to_stopped_container():
                return TimeAdvanceUrgency.STANDBY
            return TimeAdvanceUrgency.WATCH if self._can_type else TimeAdvanceUrgency.PROGRAM
        if isinstance(self.answer, StreamingResponse):
            if request.path.endswith("/wait"):
                return (
                    TimeAdvanceUrgency.PROGRAM
                    if request.query_value("condition") in ("", "not-running")
                    else TimeAdvanceUrgency.STANDBY
                )
            if request.query_bool("follow") or request.path.endswith(("/events", "/stats")):
                return TimeAdvanceUrgency.WATCH
        return TimeAdvanceUrgency.ANSWER

    def _is_attached_to_stopped_container(self) -> bool:
        """Return whether the client is attached to a container that is not running yet."""
        if (found := _ATTACH.search(self._request.path)) is None:
            return False
        try:
            return self.agent.container_records.find(found[1]).state.status != "running"
        except NodeError:
            return False  # it was removed, and its last output is in flight

    def feed_input(self, data: bytes) -> None:
        """Queue input from the client; b"" is EOF."""
        self._can_type = bool(data)
        self._input.put_nowait(data)

    def acknowledge_output(self) -> None:
        """Record that the Docker client has read all output so far, so that blocked writes can continue."""
        self._unread_bytes = 0
        self._has_room.set()

    async def read(self) -> bytes:
        if not self._can_type and self._input.empty():
            return b""
        data = await self._input.get()
        self._on_output(StreamControlSignal.TAKEN)
        return data

    async def write(self, data: bytes) -> None:
        self._on_output(data)
        self._unread_bytes += len(data)
        if self._unread_bytes >= WINDOW_BYTES:
            self._has_room.clear()
            self._on_output(StreamControlSignal.FULL)
            await self._has_room.wait()

    async def wait_for_disconnect(self) -> None:
        """Wait for the client to disconnect. It never returns, because a disconnect cancels the task."""
        await asyncio.Event().wait()


def http_status_of(answer: Answer) -> int:
    """Return the HTTP status of an answer. A stream counts as 200."""
    return answer.status if isinstance(answer, Response) else 200


def response_shows_converging_service(request: Request, response: Response) -> bool:
    """Return whether this is a `docker service ls` response in which a service is updating or scaling."""
    if request.method != "GET" or response.status != 200 or not request.path.endswith("/services"):
        return False
    return bool(_UPDATING.search(response.body)) or any(
        map(_has_unmet_task_count, msgspec.json.decode(response.body))
    )


def _has_unmet_task_count(service: dict[str, Any]) -> bool:
    """Return whether a service has yet to reach its desired task count; False if it lists no counts."""
    if (counts := service.get("ServiceStatus")) is None:
        return False
    if (job := service["Spec"]["Mode"].get("ReplicatedJob")) is not None:
        return bool(counts["CompletedTasks"] < job.get("TotalCompletions", counts["DesiredTasks"]))
    if "JobStatus" in service:
        return bool(counts["DesiredTasks"])  # a global job counts the tasks that are not complete
    return bool(counts["RunningTasks"] != counts["DesiredTasks"])


def _virtual_delay_after_request(request: Request, response: Response) -> float:
    if request.method not in READS:
        return COMMAND_S
    if response.status == 200 and request.path.endswith("/tasks"):
        tasks = msgspec.json.decode(response.body)
        is_idle = all(task["Status"]["State"] in _AT_REST.get(task["DesiredState"], _ENDED) for task in tasks)
        return 0.0 if is_idle else POLL_S
    return POLL_S if "/services/" in request.path and _UPDATING.search(response.body) else 0.0
