"""Connects a terminal in the page to docker_prompt.py through a pty.

Binary WebSocket messages carry keystrokes and output. A text message sets the size: "[ROWS, COLUMNS]".
"""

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

from shoal.docker.environment import CLIENT_VARIABLES, environment_without_own_engine
from shoal.node.config import NodeConfig
from shoal.node.edge.oci.streams import read_pipe_chunks, write_input
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts

TYPE_S = 10.0
"""The timeout for writing input to a full pty. When it expires, the terminal is closed."""
KEY_S = 0.3
_Count = Annotated[int, msgspec.Meta(ge=1, le=1000)]


async def serve_terminal(
    socket: web.WebSocketResponse, config: NodeConfig, container: str, session: str
) -> None:
    """Connect a browser terminal's WebSocket to a shell in ``container``, until either side closes.

    If ``container`` is empty, the terminal gets a prompt for docker commands on the node instead. The marks
    of those commands begin with ``session`` (traces.py).
    """
    ours, theirs = os.openpty()
    os.set_blocking(ours, False)
    environment = environment_without_own_engine()
    environment |= {"DOCKER_HOST": f"unix://{config.socket_path}", **CLIENT_VARIABLES, "TERM": "xterm"}
    with open(ours, "rb"):  # noqa: ASYNC230 - only to close the descriptor
        try:
            command = (
                sys.executable,
                "-I",
                Path(__file__).with_name("docker_prompt.py"),
                config.name,
                container,
                session,
            )
            process = await asyncio.create_subprocess_exec(
                *command, stdin=theirs, env=environment, start_new_session=True
            )
        finally:
            os.close(theirs)
        showing = asyncio.create_task(_forward_output(ours, socket))
        try:
            with contextlib.suppress(OSError, msgspec.DecodeError):
                async for message in socket:
                    if message.type is WSMsgType.TEXT:
                        termios.tcsetwinsize(
                            ours, msgspec.json.decode(message.data, type=prepared(tuple[_Count, _Count]))
                        )
                    elif message.type is WSMsgType.BINARY:
                        await asyncio.wait_for(
                            write_input(ours, message.data), TYPE_S * timeouts.timeout_scale_factor()
                        )
        finally:
            with contextlib.suppress(OSError):
                await _end_terminal_program(ours, process)
            showing.cancel()
            with contextlib.suppress(ProcessLookupError):
                os.killpg(process.pid, signal.SIGKILL)
            await asyncio.gather(showing, process.wait(), return_exceptions=True)


async def _end_terminal_program(terminal: int, process: asyncio.subprocess.Process) -> None:
    """End the program in a terminal by typing Ctrl-C and Ctrl-D into its pty.

    Killing the `docker exec` client instead would leave the shell running inside the container.
    """
    for key in b"\x03\x04" * 3:
        os.write(terminal, bytes([key]))
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(process.wait(), KEY_S)
            return


async def _forward_output(terminal: int, socket: web.WebSocketResponse) -> None:
    with contextlib.suppress(OSError):  # the program has exited, or the page has disconnected
        async for piece in read_pipe_chunks(terminal):
            await socket.send_bytes(piece)
    await socket.close()
