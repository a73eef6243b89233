"""Sends the requests of a scenario's traffic from a container, and times them. Docker has no such route.

Both sides write lines of JSON, and the node frames its own like the stdout of an exec. Each line of the node
is a list of TimedResults, and the first, empty one says that it is ready. The caller then writes a Series,
and later an EndOfSeries. The node hangs up after the last result, or when the container exits. This gives no
more access than `docker exec` does.
"""

import asyncio
import contextlib
import itertools
import math
import random
from collections.abc import AsyncGenerator
from functools import partial
from typing import Any

import msgspec

from shoal.system.decoding import prepared

from ...errors import NotFound
from ...interfaces import Clock
from ...model.container import ContainerRecord
from ...model.output import STDOUT, Output
from ...model.timed_request import NEEDS_COMMAND, PAUSED, EndOfSeries, RequestFailure, Series, TimedResult
from ...programs.open_loop import OpenLoop
from ...programs.timed_requests import TimedClient
from ...stack.client_sockets import NoSocket
from ...tasks import TaskScope, report_unexpected_exception
from ..backend import EngineApiBackend
from ..frames import encode_frame
from ..http import MULTIPLEXED_STREAM, OBJECT_BYTES_MAX, Answer, HijackResponse, RawClientConnection, Request
from ..router import route

NAME_FILES = ("/etc", "/etc/hosts", "/etc/resolv.conf")
BATCH_S = 0.01
"""The shortest time between two lines of results."""
UNREAD_MAX = 200_000
"""The node hangs up if so many results wait for the caller."""
EXIT_S = 0.5
"""A container that is exiting has no sockets. Its exit shows within this time."""


class TimedRequestRoutes:
    """The route that sends requests from inside a container."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._backend = backend

    @route("POST", "/containers/{name}/shoal-requests")
    async def send_requests(self, request: Request, name: str) -> Answer:
        """Send a series of requests until it ends, the caller hangs up, or the container exits."""
        session = _Session(self._backend, self._backend.containers.find(name))
        return HijackResponse(MULTIPLEXED_STREAM, session.talk, session.close)


class _ExactSleeper:
    """Implements Timekeeper with the timers of a node's clock, which are more exact than its sleep."""

    def __init__(self, clock: Clock, tick_s: float) -> None:
        self._clock, self._tick_s = clock, tick_s
        self._woken_for = -math.inf
        self.now = clock.now

    async def sleep_until(self, at: float) -> None:
        if at <= self.now():
            await self._clock.sleep(0)
            return
        self._woken_for = max(at, self._woken_for + self._tick_s)
        is_due = asyncio.Event()
        timer = self._clock.call_at(self._woken_for, is_due.set)
        try:
            await is_due.wait()
        finally:
            timer.cancel()


class _Session:
    """One series of requests, during one run of a container."""

    def __init__(self, backend: EngineApiBackend, container: ContainerRecord) -> None:
        self._containers, self._id = backend.containers, container.id
        running = backend.programs.running_sandbox_of(container.id)
        self._sockets = running.sandbox.client_sockets(lambda path: running.files.get(path, ""))
        self._exited = backend.programs.wait_for_exit(container.id, "not-running")
        self._tasks = TaskScope(report_unexpected_exception)
        self._clock = running.sandbox.clock
        self._is_over = asyncio.Event()
        self._results: list[TimedResult[RequestFailure]] = []
        self._has_results = asyncio.Event()
        self._has_own_names = any(mount.destination in NAME_FILES for mount in container.mounts)
        variables = (variable.partition("=") for variable in container.spec.environment)
        self._has_proxy = any(name == "http_proxy" and value for name, _, value in variables)

    async def talk(self, caller: RawClientConnection) -> None:
        await self._sockets.prepare()
        ends: list[asyncio.Future[Any]] = [
            self._tasks.start(self._take_orders(caller), "timed requests"),
            self._tasks.start(self._write_batches(caller), "results of timed requests"),
            self._tasks.start(self._is_over.wait(), "end of timed requests"),
            self._exited,
        ]
        try:
            await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
        finally:
            self._tasks.cancel()
            await self._tasks.close()
        with contextlib.suppress(OSError):
            await self._write_results(caller)

    def close(self) -> None:
        self._exited.cancel()
        self._sockets.close()

    async def _take_orders(self, caller: RawClientConnection) -> None:
        with contextlib.suppress(OSError, msgspec.DecodeError, StopAsyncIteration):
            async with contextlib.aclosing(_read_lines(caller)) as lines:
                series = msgspec.json.decode(await anext(lines), type=prepared(Series))
                rng = random.Random(f"{self._id}/{series.schedule.begins}")
                idle_max = series.schedule.open_max if series.keeps_connections else 0
                client = TimedClient(self._sockets, self._clock, rng, self._tasks, idle_max)
                send = partial(self._send, client, series)
                sleeper = _ExactSleeper(self._clock, series.tick_s)
                loop = OpenLoop(series.schedule, sleeper, send, self._add_result)
                running = self._tasks.start(loop.run(itertools.count(series.first), self._tasks), "series")
                running.add_done_callback(lambda _: self._is_over.set())
                with contextlib.closing(client):
                    async for line in lines:
                        loop.end_at(msgspec.json.decode(line, type=prepared(EndOfSeries)).at)

    async def _send(
        self, client: TimedClient, series: Series, server: int, timeout_s: float
    ) -> RequestFailure | None:
        request = series.requests[server]
        if self._has_own_names or (self._has_proxy and request.kind == "fetch" and not request.message):
            return NEEDS_COMMAND
        try:
            if self._containers.find(self._id).state.status == "paused":
                return PAUSED
            return await client.send(request, timeout_s)
        except NoSocket, NotFound:
            await self._clock.sleep(EXIT_S)
            return NEEDS_COMMAND

    def _add_result(self, result: TimedResult[RequestFailure]) -> None:
        self._results.append(result)
        self._has_results.set()
        if len(self._results) > UNREAD_MAX:
            self._is_over.set()

    async def _write_batches(self, caller: RawClientConnection) -> None:
        with contextlib.suppress(OSError):
            await self._write_results(caller)
            while await self._has_results.wait():
                await self._write_results(caller)
                await self._clock.sleep(BATCH_S)

    async def _write_results(self, caller: RawClientConnection) -> None:
        self._has_results.clear()
        results, self._results = self._results, []
        await caller.write(encode_frame(Output(STDOUT, msgspec.json.encode(results) + b"\n")))


async def _read_lines(caller: RawClientConnection) -> AsyncGenerator[bytes]:
    rest = b""
    while len(rest) <= OBJECT_BYTES_MAX and (data := await caller.read()):
        *lines, rest = (rest + data).split(b"\n")
        for line in lines:
            yield line
