"""Sends Engine API requests to simulated nodes, which may be frozen or killed during a request."""

import asyncio
import traceback
from collections.abc import Callable, Coroutine
from contextlib import closing, suppress
from functools import partial
from typing import Any

import msgspec

from shoal.docker import api
from shoal.docker.api.errors import CommandNotStarted, EngineApiError
from shoal.engines.simulator.task_owner import NO_NODE
from shoal.engines.simulator.world import World
from shoal.node.api.frames import demultiplex_text
from shoal.node.api.http import HijackResponse, Request
from shoal.node.api.http import Response as WholeResponse
from shoal.node.errors import NodeError
from shoal.testbed.channel import ExecStreams
from shoal.testbed.command_output import CommandOutput
from shoal.testbed.interface import Outcome
from shoal.testbed.response import Response

TIMEOUT_S = 60.0
"""The default timeout of a request."""
HIJACKED = 101


class SimulatedDockerClient:
    """Sends Engine API requests. A request fails if its node dies or the timeout expires."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._waiting: dict[str, dict[asyncio.Task[Any], None]] = {}

    async def request(self, node: str, method: str, path: str, body: object = None) -> Response:
        """Return a node's response. Raises EngineApiError if none comes."""
        sending = self._send_api_request(node, method, path, body, reads_streams=False)
        response = await self._run_on_node(node, sending)
        if response.status == HIJACKED:
            return Response(HIJACKED, demultiplex_text(response.body).encode())
        return response

    async def download(self, node: str, path: str, receive: Callable[[bytes], None]) -> Response:
        """Send a GET request, and pass the body of a success to ``receive``. Raises EngineApiError.

        It starts no task, which would change the order of the other events of this instant.
        """
        return await self._send_api_request(node, "GET", path, None, receive=receive)

    async def exec_in_container(
        self,
        node: str,
        container: str,
        command: tuple[str, ...],
        timeout_s: float = TIMEOUT_S,
        output: CommandOutput | None = None,
        environment: tuple[str, ...] = (),
    ) -> Outcome:
        send = partial(self._send_api_request, node, receive=output.receive if output else None)
        executing = api.execs.execute(send, container, command, environment, output=output)
        try:
            return await self._run_on_node(node, executing, timeout_s)
        except EngineApiError as error:
            return api.execs.outcome_of_error(error)

    async def start_interactive_exec(
        self, node: str, container: str, command: tuple[str, ...]
    ) -> ExecStreams:
        """Start a command as `docker exec -i` does. Raises EngineApiError."""
        identity = await api.execs.create_interactive(partial(self.request, node), container, command)
        return self._attach(node, api.execs.start(identity).path)

    def open_requests(self, node: str, container: str) -> ExecStreams:
        """Return a channel for requests that the node sends from a container. Raises CommandNotStarted."""
        return self._attach(node, f"{api.containers.path_of(container)}/shoal-requests")

    def _attach(self, node: str, path: str) -> ExecStreams:
        """Return a channel to a route that takes over its connection. It ends at once if that refuses."""
        if (agent := self._world.hosts[node].agent) is None:
            raise CommandNotStarted(f"{node} went down")

        async def run_exec_session() -> None:
            request = Request.from_request_target("POST", path, {"content-type": "application/json"}, b"{}")
            if isinstance(answer := await agent.app.handle_request(request), HijackResponse):
                with closing(answer), suppress(NodeError):  # the program has closed its stdin
                    await answer.talk(connection)

        def on_session_end(_: object) -> None:
            mine.pop(task, None)
            connection.channel.mark_ended()
            if not task.cancelled() and (error := task.exception()) is not None:
                self._report_node_exception(node, error)

        task, mine = (
            self._world.start_task_on_node(node, run_exec_session()),
            self._waiting.setdefault(node, {}),
        )
        connection, mine[task] = _InteractiveConnection(task.cancel), None
        task.add_done_callback(on_session_end, context=NO_NODE.context)
        return connection.channel

    async def tail_container_logs(self, node: str, container: str, lines: int) -> Outcome:
        """Fetch a container's last log lines, as `docker logs --timestamps --tail LINES` prints them.

        They are returned as the result of a command, whose exit code is 0 on success.
        """
        call = api.containers.logs(container, timestamps=True, tail=lines)
        sending = self._send_api_request(node, call.method, call.path, None)
        try:
            return Outcome(0, call.result_of(await self._run_on_node(node, sending)))
        except EngineApiError as error:
            return api.execs.outcome_of_error(error)

    async def _send_api_request(
        self,
        node: str,
        method: str,
        path: str,
        body: object,
        *,
        reads_streams: bool = True,
        receive: Callable[[bytes], None] | None = None,
    ) -> Response:
        content = b"" if body is None else msgspec.json.encode(body)
        headers = {"content-type": "application/json"} if content else {}
        agent = self._world.hosts[node].agent
        if agent is None:
            raise EngineApiError(f"{node} went down")  # between two requests of one command
        answer = await agent.app.handle_request(Request.from_request_target(method, path, headers, content))
        if isinstance(answer, WholeResponse):
            return Response(answer.status, answer.body)
        received = bytearray()
        receive = receive or received.extend
        with closing(answer):
            if isinstance(answer, HijackResponse):
                await answer.talk(_ReceiveOnlyConnection(receive))
                return Response(HIJACKED, bytes(received))
            if reads_streams:
                async for piece in answer.pieces:
                    receive(piece)
            return Response(200, bytes(received))

    async def _run_on_node[Result](
        self, node: str, work: Coroutine[Any, Any, Result], timeout_s: float = TIMEOUT_S
    ) -> Result:
        """Run the API request handler ``work`` in a task of a simulated node, and return its result.

        Raises EngineApiError, also if the node is down, is killed during the request, or does not answer
        within ``timeout_s``.
        """
        agent = self._world.hosts[node].agent
        if agent is None or not agent.answers:
            work.close()
            raise CommandNotStarted(f"{node} is down")
        task = self._world.start_task_on_node(node, work)
        mine = self._waiting.setdefault(node, {})
        mine[task] = None
        try:
            await asyncio.wait([task], timeout=timeout_s)
        finally:
            mine.pop(task, None)
            if not task.done():
                task.cancel()
        if task.cancelled():
            raise EngineApiError(f"{node} went down")
        if not task.done():
            raise EngineApiError(f"{node} does not answer")
        error = task.exception()
        if error is None or isinstance(error, EngineApiError):
            return task.result()
        self._report_node_exception(node, error)
        raise EngineApiError(f"a bug in the host: {error!r}", 500)  # the status that a real node sends

    def _report_node_exception(self, node: str, error: BaseException) -> None:
        """Log an unexpected error in the node as a bug."""
        where = "".join(traceback.format_exception(error)[-3:])
        self._world.log.emit(node, "node.bug", {"task": "request", "error": repr(error), "where": where})

    def cancel_requests_to(self, node: str) -> None:
        """Cancel all pending requests to a node that went down."""
        for task in list(self._waiting.pop(node, {})):
            task.cancel()


class _ReceiveOnlyConnection:
    """The raw stream of a Docker exec or attach, for a client that only collects the node's output."""

    def __init__(self, receive: Callable[[bytes], None]) -> None:
        self._receive = receive

    async def read(self) -> bytes:
        return b""

    async def write(self, data: bytes) -> None:
        self._receive(data)

    async def wait_for_disconnect(self) -> None:
        """Wait forever: this client never closes the connection."""
        await asyncio.get_running_loop().create_future()


class _InteractiveConnection(_ReceiveOnlyConnection):
    """The raw stream of a `docker exec -i` session. The client writes and reads through ``channel``."""

    def __init__(self, hang_up: Callable[[], object]) -> None:
        self._sent: asyncio.Queue[bytes] = asyncio.Queue()
        self.channel = ExecStreams(self._sent.put_nowait, hang_up)

    async def read(self) -> bytes:
        return await self._sent.get()

    async def write(self, data: bytes) -> None:
        self.channel.demultiplex_output(data)
