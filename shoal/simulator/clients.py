"""Sends the requests of users to simulated nodes, which can be frozen or killed meanwhile."""

from __future__ import annotations

import asyncio
import traceback
from collections.abc import Coroutine
from typing import Any

import msgspec

from shoal.node.api.frames import text_of
from shoal.node.api.http import Hijack, Request, Response, Stream
from shoal.scenario.testbed import Outcome
from shoal.scenario.user import complaint
from shoal.simulator.world import World

TIMEOUT_S = 60.0
"""How long a user waits for the answer of a node."""


class EngineClients:
    """Sends requests, and gives up if the node dies or does not answer in time."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._waiting: dict[str, dict[asyncio.Task[Any], None]] = {}

    async def request(self, node: str, method: str, path: str, body: object = None) -> Outcome:
        """See Testbed.request."""
        return await self._as_client(node, self._request(node, method, path, body))

    async def _request(self, node: str, method: str, path: str, body: object) -> Outcome:
        content = b"" if body is None else msgspec.json.encode(body)
        headers = {"content-type": "application/json"} if content else {}
        agent = self._world.hosts[node].agent
        if agent is None:
            return Outcome(-1, f"{node} went down")  # between two requests of one command
        answer = await agent.app.handle(Request.of(method, path, headers, content))
        if isinstance(answer, Response):
            return Outcome(answer.status, answer.body.decode(errors="replace"))
        if isinstance(answer, Hijack):
            listener = _Listener()
            try:
                await answer.talk(listener)
            finally:
                answer.close()
            return Outcome(101, listener.text())
        answer.close()
        return Outcome(200, "")

    async def execute(
        self, node: str, container: str, command: tuple[str, ...], timeout_s: float = TIMEOUT_S
    ) -> Outcome:
        """See Testbed.execute."""
        return await self._as_client(node, self._execute(node, container, command), timeout_s)

    async def _execute(self, node: str, container: str, command: tuple[str, ...]) -> Outcome:
        spec = {"Cmd": command, "AttachStdout": True, "AttachStderr": True}
        made = await self._request(node, "POST", f"/containers/{container}/exec", spec)
        if made.code != 201:
            return Outcome(-1, complaint(made))
        identity = msgspec.json.decode(made.text)["Id"]
        output = await self._request(node, "POST", f"/exec/{identity}/start", {})
        ended = await self._request(node, "GET", f"/exec/{identity}/json", None)
        code = msgspec.json.decode(ended.text).get("ExitCode") if ended.code == 200 else None
        return Outcome(-1 if code is None else code, output.text)

    async def logs(self, node: str, container: str, lines: int) -> Outcome:
        """See Testbed.logs."""
        return await self._as_client(node, self._logs(node, container, lines))

    async def _logs(self, node: str, container: str, lines: int) -> Outcome:
        options = f"stdout=1&stderr=1&timestamps=1&tail={lines}"
        agent = self._world.hosts[node].agent
        assert agent is not None, "a client of a node that is down gets no task"
        answer = await agent.app.handle(Request.of("GET", f"/containers/{container}/logs?{options}", {}, b""))
        if not isinstance(answer, Stream):
            return Outcome(-1, f"{node} has no log of {container}")
        listener = _Listener()
        try:
            async for piece in answer.pieces:
                await listener.write(piece)
        finally:
            answer.close()
        return Outcome(0, listener.text())

    async def _as_client(
        self, node: str, work: Coroutine[Any, Any, Outcome], timeout_s: float = TIMEOUT_S
    ) -> Outcome:
        """Run a request as a task of the node, which can be frozen or killed meanwhile."""
        agent = self._world.hosts[node].agent
        if agent is None or not agent.answers:
            work.close()
            return Outcome(-1, f"{node} is down")
        task = self._world.inside(node, work)
        mine = self._waiting.setdefault(node, {})
        mine[task] = None
        try:
            await asyncio.wait([task], timeout=timeout_s)
        finally:
            mine.pop(task, None)
            if not task.done():
                task.cancel()
        if task.cancelled():
            return Outcome(-1, f"{node} went down")
        if not task.done():
            return Outcome(-1, f"{node} does not answer")
        if (error := task.exception()) is not None:
            return self._bug(node, error)
        return task.result()

    def _bug(self, node: str, error: BaseException) -> Outcome:
        """Log an unexpected error in the node as a bug, and return status 500, as a real node does."""
        where = "".join(traceback.format_exception(error)[-3:])
        self._world.log.emit(node, "node.bug", {"task": "request", "error": repr(error), "where": where})
        return Outcome(500, msgspec.json.encode({"message": f"a bug in the node: {error!r}"}).decode())

    def hang_up(self, node: str) -> None:
        """The node is down: give up all requests to it."""
        for task in list(self._waiting.pop(node, {})):
            task.cancel()


class _Listener:
    """The connection of a client that only reads."""

    def __init__(self) -> None:
        self._received = bytearray()

    async def read(self) -> bytes:
        """See node/api/http.py."""
        return b""

    async def write(self, data: bytes) -> None:
        """See node/api/http.py."""
        self._received += data

    async def gone(self) -> None:
        """The client never closes the connection."""
        await asyncio.get_running_loop().create_future()

    def text(self) -> str:
        """Return the output."""
        return text_of(self._received)
