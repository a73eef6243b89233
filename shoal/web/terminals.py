"""Connects a terminal of the page with docker_prompt.py, through a pseudo terminal.

Binary messages are keys and output. A text is the size of the terminal: "[ROWS, COLUMNS]".
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import sys
import termios
from pathlib import Path
from typing import Annotated

import msgspec
from aiohttp import WSMsgType, web

from shoal.node.config import NodeConfig
from shoal.node.edge.oci.streams import read_pieces, write_input

TYPE_S = 10.0
"""A program that reads no keys for so long, while they pile up, loses its terminal."""
KEY_S = 0.3
_Count = Annotated[int, msgspec.Meta(ge=1, le=1000)]


async def serve_terminal(socket: web.WebSocketResponse, config: NodeConfig, container: str) -> None:
    """Serve the docker command of a host, or a shell in its container, until one side ends."""
    ours, theirs = os.openpty()
    os.set_blocking(ours, False)
    environment = {key: value for key, value in os.environ.items() if key != "DOCKER_CONTEXT"}
    environment |= {"DOCKER_HOST": f"unix://{config.socket_path}", "DOCKER_BUILDKIT": "0", "TERM": "xterm"}
    with open(ours, "rb"):  # noqa: ASYNC230 - it only closes it
        try:
            command = (
                sys.executable,
                "-I",
                Path(__file__).with_name("docker_prompt.py"),
                config.name,
                container,
            )
            process = await asyncio.create_subprocess_exec(
                *command, stdin=theirs, env=environment, start_new_session=True
            )
        finally:
            os.close(theirs)
        showing = asyncio.create_task(_show(ours, socket))
        try:
            with contextlib.suppress(OSError, msgspec.DecodeError):
                async for message in socket:
                    if message.type is WSMsgType.TEXT:
                        termios.tcsetwinsize(
                            ours, msgspec.json.decode(message.data, type=tuple[_Count, _Count])
                        )
                    elif message.type is WSMsgType.BINARY:
                        await asyncio.wait_for(write_input(ours, message.data), TYPE_S)
        finally:
            with contextlib.suppress(OSError):
                await _hang_up(ours, process)
            showing.cancel()
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await asyncio.gather(showing, process.wait(), return_exceptions=True)


async def _hang_up(terminal: int, process: asyncio.subprocess.Process) -> None:
    """Type Ctrl-C and Ctrl-D, because what `docker exec` has started outlives that command."""
    for key in b"\x03\x04" * 3:
        os.write(terminal, bytes([key]))
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(process.wait(), KEY_S)
            return


async def _show(terminal: int, socket: web.WebSocketResponse) -> None:
    with contextlib.suppress(OSError):  # the program has ended, or the page has gone
        async for piece in read_pieces(terminal):
            await socket.send_bytes(piece)
    await socket.close()
