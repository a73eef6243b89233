"""Connects a caller to a TCP port, as a program in a container would. Docker has no such route.

The ready clients of workloads use it. It gives no more access than `docker exec` does.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
from functools import partial
from typing import Any

from ...errors import InvalidParameter, Unavailable
from ...interfaces import AbortableConnection
from ...model.container import ContainerExit
from ...tasks import start_task
from ..backend import EngineApiBackend
from ..http import Answer, HijackResponse, RawClientConnection, Request
from ..router import route


class TunnelRoutes:
    """The route that opens a TCP connection from inside a container."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._programs = backend.programs

    @route("POST", "/containers/{name}/shoal-tunnel")
    async def open_tunnel(self, request: Request, name: str) -> Answer:
        """Connect to `port` of `host`, or of the container itself, and relay the bytes in both directions."""
        host, port = request.query_value("host"), request.query_int("port")
        if port is None or not 0 < port < 1 << 16:
            raise InvalidParameter("a tunnel needs a port from 1 to 65535")
        sandbox = self._programs.running_sandbox_of(name).sandbox
        exited = self._programs.wait_for_exit(name, "not-running")
        with contextlib.ExitStack() as opened:
            opened.callback(exited.cancel)
            try:
                server = await sandbox.open_tunnel(host, port)
            except OSError as error:
                reason = os.strerror(error.errno) if error.errno else str(error)
                raise Unavailable(f"cannot connect to port {port} of {host or name}: {reason}") from None
            opened.callback(server.close)
            talk = partial(_relay, server, exited)
            return HijackResponse("application/octet-stream", talk, opened.pop_all().close)


async def _relay(
    server: AbortableConnection, exited: asyncio.Future[ContainerExit], caller: RawClientConnection
) -> None:
    """Copy bytes until either side closes, or the container exits."""
    copying = [start_task(_copy(caller, server), "tunnel"), start_task(_copy(server, caller), "tunnel")]
    ends: list[asyncio.Future[Any]] = [*copying, exited]
    try:
        await asyncio.wait(ends, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for task in copying:
            task.cancel()
        await asyncio.wait(copying)


async def _copy(
    source: AbortableConnection | RawClientConnection, target: AbortableConnection | RawClientConnection
) -> None:
    with contextlib.suppress(OSError):  # the other side sees the end of its connection
        while data := await source.read():
            await target.write(data)
