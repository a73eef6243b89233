"""Streams the progress of a long-running request as JSON lines (moby: pkg/jsonmessage).

An error before the first line becomes an ordinary error response; a later one becomes the last line. The work
is cancelled when the client disconnects.
"""

import asyncio
from collections import deque
from collections.abc import AsyncGenerator, Awaitable, Callable
from typing import Any

from ..builder.running import CommandFailed
from ..errors import NodeError
from ..images.content import ReportProgress
from ..tasks import start_task
from .http import JSON_TYPE, StreamingResponse, json_bytes

WAITING_MAX = 256
"""How many lines are buffered for a slow client before the work blocks."""


def error_as_progress_json(error: NodeError) -> dict[str, Any]:
    """Return the JSON line that reports an error, and makes the docker CLI fail."""
    code = {"code": error.code} if isinstance(error, CommandFailed) else {}
    return {"errorDetail": {**code, "message": str(error)}, "error": str(error)}


async def stream_progress(work: Callable[[ReportProgress], Awaitable[object]]) -> StreamingResponse:
    """Start ``work`` in the background, and return a response that streams its progress as JSON lines.

    If ``work`` fails before it has reported any progress, this function raises the error instead.
    """
    lines: asyncio.Queue[dict[str, Any] | Exception | None] = asyncio.Queue(WAITING_MAX)

    async def run() -> None:
        try:
            await work(lines.put)
        except Exception as error:  # noqa: BLE001 - the reader raises it
            await lines.put(error)
        else:
            await lines.put(None)

    async def encode_progress_lines(line: dict[str, Any] | Exception | None) -> AsyncGenerator[bytes]:
        while isinstance(line, dict):
            yield json_bytes(line)
            line = await lines.get()
        if isinstance(line, NodeError):
            yield json_bytes(error_as_progress_json(line))
        elif line is not None:
            yield json_bytes(error_as_progress_json(NodeError(f"this met a bug in the host: {line!r}")))
            raise line

    working = start_task(run(), "progress")
    try:
        if isinstance(first := await lines.get(), Exception):
            raise first
    except asyncio.CancelledError:
        working.cancel()
        raise
    return StreamingResponse(encode_progress_lines(first), {"Content-Type": JSON_TYPE}, working.cancel)


def with_build_output_suppressed(
    build: Callable[[ReportProgress], Awaitable[str]],
) -> Callable[[ReportProgress], Awaitable[None]]:
    """Wrap a build for `--quiet`: report only the image id, or on failure the last lines of output."""
    held: deque[dict[str, Any]] = deque(maxlen=WAITING_MAX)

    async def work(report_progress: ReportProgress) -> None:
        async def buffer_line(line: dict[str, Any]) -> None:
            if not held:
                await report_progress({"aux": {}})  # start the stream, so a disconnect cancels us
            held.append(line)

        try:
            identity = await build(buffer_line)
        except NodeError:
            for line in held:
                await report_progress(line)
            raise
        await report_progress({"aux": {"ID": identity}})
        await report_progress({"stream": f"{identity}\n"})

    return work
