"""Handles requests about the programs in containers: wait, attach, logs, resize, top, stats."""

import asyncio
import contextlib
from collections.abc import AsyncGenerator
from functools import partial
from typing import get_args

from ...containers.log_drivers import uses_json_file_driver
from ...errors import InvalidParameter, NotFound
from ...interfaces import Clock
from ...model.container import ContainerExit, WaitCondition
from ...model.output import STDERR, STDOUT, DockerAttachOptions, Output
from .. import log_details
from ..backend import ClosableAsyncStream, EngineApiBackend
from ..docker_json.stats import UsageSample, render_stats
from ..frames import LogStreamEncoder
from ..http import (
    JSON_TYPE,
    Answer,
    HijackResponse,
    Request,
    Response,
    StreamingResponse,
    json_bytes,
    json_response,
)
from ..log_options import parse_log_options, stream_content_type
from ..ps import process_table
from ..router import route
from ..session import AttachSessionOptions, parse_detach_keys, run_attach_session

CONDITIONS: dict[str, WaitCondition] = {name: name for name in get_args(WaitCondition)}
SAMPLES_S = 1.0
"""Time between two samples of `docker stats`."""


class ContainerProcessRoutes:
    """Routes for a container's main program: wait, attach, logs, resize, top and stats."""

    def __init__(self, backend: EngineApiBackend, clock: Clock) -> None:
        self._containers = backend.containers
        self._programs = backend.programs
        self._facts = backend.system.node_info
        self._clock = clock

    @route("POST", "/containers/{name}/wait")
    async def wait_for_exit(self, request: Request, name: str) -> Answer:
        """Handle `docker wait`: respond with a container's exit code once it has exited or been removed.

        The HTTP headers are sent at once, because `docker run` waits for them before it starts the container.
        """
        text = request.query_value("condition") or "not-running"
        condition = CONDITIONS.get(text)
        if condition is None:
            raise InvalidParameter(f'invalid condition: "{text}"')
        ending = self._programs.wait_for_exit(name, condition)
        return StreamingResponse(_stream_exit_status(ending), {"Content-Type": JSON_TYPE}, ending.cancel)

    @route("POST", "/containers/{name}/attach")
    async def attach(self, request: Request, name: str) -> Answer:
        """Connect the client to the container's terminal."""
        return self._attach_client(request, name, websocket=False)

    @route("GET", "/containers/{name}/attach/ws")
    async def attach_websocket(self, request: Request, name: str) -> Answer:
        """Attach a client, such as a browser, to a container's input and output over a WebSocket.

        The output is sent without the headers that normally tell stdout from stderr.
        """
        self._containers.find(name)
        if request.headers.get("upgrade", "").lower() != "websocket":
            raise InvalidParameter("not websocket protocol")
        return self._attach_client(request, name, websocket=True)

    def _attach_client(self, request: Request, name: str, *, websocket: bool) -> HijackResponse:
        keys = parse_detach_keys(request.query_value("detachKeys"))
        container = self._containers.find(name)
        spec = DockerAttachOptions(
            logs=request.query_bool("logs"),
            stream=request.query_bool("stream"),
            stdin=request.query_bool("stdin"),
            stdout=request.query_bool("stdout"),
            stderr=request.query_bool("stderr"),
        )
        tty = container.spec.tty
        streams = tuple(n for n, wanted in ((STDOUT, spec.stdout), (STDERR, spec.stderr)) if wanted)
        stdin = spec.stdin and spec.stream and container.spec.open_stdin
        terminal = self._programs.attach(name, spec)
        options = AttachSessionOptions(
            tty=tty, stdin=stdin, streams=streams, detach_keys=keys, framed=not websocket
        )
        talk = partial(run_attach_session, terminal=terminal, options=options)
        content_type = stream_content_type(request, tty=tty)
        return HijackResponse(
            content_type, talk, terminal.close, upgrades=request.has_upgrade_header, websocket=websocket
        )

    @route("GET", "/containers/{name}/logs")
    async def stream_container_logs(self, request: Request, name: str) -> Answer:
        """Handle `docker logs`: stream a container's log. With `--follow`, keep streaming new output."""
        spec, container = parse_log_options(request, self._clock.wall()), self._containers.find(name)
        tty = container.spec.tty
        details = request.query_bool("details")
        chosen = log_details.log_attributes(container.spec, container.id, container.name) if details else {}
        lines = LogStreamEncoder(
            tty=tty,
            timestamps=request.query_bool("timestamps"),
            details=details,
            attributes=log_details.encode_attributes(chosen),
            is_text=uses_json_file_driver(container.spec.host_config),
        )
        flow = self._programs.open_log_reader(container.id, spec)
        content_type = stream_content_type(request, tty=tty)
        return StreamingResponse(_encode_log(flow, lines), {"Content-Type": content_type}, flow.close)

    @route("POST", "/containers/{name}/resize")
    async def resize_terminal(self, request: Request, name: str) -> Answer:
        """Change the size of the container's terminal."""
        self._programs.resize_terminal(name, *terminal_size(request))
        return Response(200)

    @route("GET", "/containers/{name}/top")
    async def list_processes(self, request: Request, name: str) -> Answer:
        """List the container's processes as ps does."""
        rows = await self._programs.list_processes(name)
        titles, lines = process_table(rows, request.query_value("ps_args"), self._clock.wall())
        return json_response({"Processes": lines, "Titles": titles})

    @route("GET", "/containers/{name}/stats")
    async def container_stats(self, request: Request, name: str) -> Answer:
        """Return the container's resource usage, once or as a stream with one sample per second."""
        samples = self._stream_stats(self._containers.find(name).id)
        if request.query_bool("stream", default=True):
            return StreamingResponse(samples, {"Content-Type": JSON_TYPE})
        found = await anext(samples)
        if not request.query_bool("one-shot"):
            found = await anext(samples, found)  # rates need two samples, if it still exists
        await samples.aclose()
        return Response(200, found, {"Content-Type": JSON_TYPE})

    async def _stream_stats(self, identity: str) -> AsyncGenerator[bytes]:
        """Yield a stats sample every second, until the container is removed."""
        before = UsageSample()
        with contextlib.suppress(NotFound):
            while True:
                container = self._containers.find(identity)
                sample = UsageSample(self._clock.wall(), await self._programs.resource_usage(identity))
                yield json_bytes(render_stats(container, self._facts(), sample, before))
                before = sample
                await self._clock.sleep(SAMPLES_S)


def terminal_size(request: Request) -> tuple[int, int]:
    """Parse the terminal's height and width, in characters, from a resize request.

    Raises InvalidParameter.
    """
    sizes: list[int] = []
    for name, word in (("h", "height"), ("w", "width")):
        text = request.query_value(name)
        if not (text.isascii() and text.isdecimal()) or len(text) > 5:
            raise InvalidParameter(f'invalid resize {word} "{text}": invalid syntax')
        sizes.append(int(text))
    return sizes[0], sizes[1]


async def _stream_exit_status(ending: asyncio.Future[ContainerExit]) -> AsyncGenerator[bytes]:
    ended = await ending
    reason = {"Error": {"Message": ended.error}} if ended.error else {}
    yield json_bytes({**reason, "StatusCode": ended.exit_code})


async def _encode_log(flow: ClosableAsyncStream[Output], lines: LogStreamEncoder) -> AsyncGenerator[bytes]:
    async for output in flow:
        if data := lines.encode(output):
            yield data
    if rest := lines.flush_incomplete_characters():
        yield rest
