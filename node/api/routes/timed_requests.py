"""Sends the requests of a scenario's traffic from a container, and times them. Docker has no such route.

The caller writes a TimedRequest on each line, as JSON. It gets a TimedResult for each, in the order in which
they end, and framed like the stdout of an exec. This gives no more access than `docker exec` does.
"""

import asyncio
import contextlib
import random
from typing import Any

import msgspec

from shoal.system.decoding import prepared

from ...model.container import ContainerRecord
from ...model.output import STDOUT, Output
from ...model.timed_request import TimedRequest, TimedResult
from ...programs.timed_requests import TimedClient
from ...tasks import TaskScope, report_unexpected_exception
from ..backend import EngineApiBackend
from ..frames import encode_frame
from ..http import MULTIPLEXED_STREAM, OBJECT_BYTES_MAX, Answer, HijackResponse, RawClientConnection, Request
from ..router import route

OPEN_MAX = 4096
"""How many requests of a caller may be under way. Further ones wait in its connection."""
NAME_FILES = ("/etc", "/etc/hosts", "/etc/resolv.conf")


class TimedRequestRoutes:
    """The route that sends requests from inside a container."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._backend = backend

    @route("POST", "/containers/{name}/shoal-requests")
    async def send_requests(self, request: Request, name: str) -> Answer:
        """Send requests until the caller hangs up, or the container exits."""
        session = _Session(self._backend, self._backend.containers.find(name))
        return HijackResponse(MULTIPLEXED_STREAM, session.talk, session.close)


class _Session:
    """The requests of one caller, during one run of a container."""

    def __init__(self, backend: EngineApiBackend, container: ContainerRecord) -> None:
        self._containers, self._id = backend.containers, container.id
        running = backend.programs.running_sandbox_of(container.id)
        self._sockets = running.sandbox.client_sockets(lambda path: running.files.get(path, ""))
        self._exited = backend.programs.wait_for_exit(container.id, "not-running")
        self._tasks = TaskScope(report_unexpected_exception)
        self._clock = running.sandbox.clock
        self._client = TimedClient(self._sockets, self._clock, random.Random(container.id), self._tasks)
        self._free = asyncio.Semaphore(OPEN_MAX)
        self._results: list[TimedResult] = []
        self._has_results = asyncio.Event()
        self._has_own_names = any(mount.destination in NAME_FILES for mount in container.mounts)
        variables = (variable.partition("=") for variable in container.spec.environment)
        self._has_proxy = any(name == "http_proxy" and value for name, _, value in variables)

    async def talk(self, caller: RawClientConnection) -> None:
        ends: list[asyncio.Future[Any]] = [
            self._tasks.start(self._start_requests(caller), "timed requests"),
            self._tasks.start(self._write_results(caller), "results of timed requests"),
            self._exited,
        ]
        try:
            await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        finally:
            self._tasks.cancel()
            await self._tasks.close()

    def close(self) -> None:
        self._exited.cancel()
        self._sockets.close()

    async def _start_requests(self, caller: RawClientConnection) -> None:
        await self._sockets.prepare()
        rest = b""
        with contextlib.suppress(OSError, msgspec.DecodeError):
            while len(rest) <= OBJECT_BYTES_MAX and (data := await caller.read()):
                *lines, rest = (rest + data).split(b"\n")
                for line in lines:
                    request = msgspec.json.decode(line, type=prepared(TimedRequest))
                    await self._free.acquire()
                    self._tasks.start(self._send(request), "timed request")
                    # One in each turn of the loop: a node that is behind starts late, and still times truly.
                    await self._clock.sleep(0)

    async def _send(self, request: TimedRequest) -> None:
        if self._has_own_names or (self._has_proxy and request.kind == "fetch" and not request.message):
            result = TimedResult(id=request.id, needs_command="always")
        elif self._containers.find(self._id).state.status != "running":
            result = TimedResult(id=request.id, needs_command="now")
        else:
            result = await self._client.send(request)
        self._results.append(result)
        self._has_results.set()

    async def _write_results(self, caller: RawClientConnection) -> None:
        encoder = msgspec.json.Encoder()
        with contextlib.suppress(OSError):
            while await self._has_results.wait():
                self._has_results.clear()
                results, self._results = self._results, []
                await caller.write(encode_frame(Output(STDOUT, encoder.encode_lines(results))))
                for _ in results:
                    self._free.release()
