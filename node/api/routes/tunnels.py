"""Lets a caller find the servers in a container, and connect as a program there would.

Docker has no such routes. The ready clients of workloads use them. They give no more access than
`docker exec` does.
"""

import asyncio
import contextlib
import os
from functools import partial
from typing import Any

import msgspec

from ...errors import InvalidParameter, Unavailable
from ...interfaces import AbortableConnection
from ...model.container import ContainerExit
from ...tasks import start_task
from ..backend import EngineApiBackend
from ..http import Answer, HijackResponse, RawClientConnection, Request, json_response
from ..router import route


class TunnelRoutes:
    """The routes that list the open ports and files of a container, and open a TCP connection from it."""

    def __init__(self, backend: EngineApiBackend) -> None:
        self._programs = backend.programs

    @route("GET", "/containers/{name}/shoal-processes")
    async def inspect_processes(self, request: Request, name: str) -> Answer:
        """List the container's processes, with their listening ports and the files that they write."""
        return json_response(msgspec.to_builtins(await self._programs.inspect_processes(name)))

    @route("GET", "/containers/{name}/shoal-unwatched")
    async def list_unwatched_files(self, request: Request, name: str) -> Answer:
        """List the files that the container has written where a power failure cannot undo it."""
        return json_response(msgspec.to_builtins(await self._programs.list_unwatched_files(name)))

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
