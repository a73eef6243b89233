"""nc: connects standard input and output to a TCP or UDP port; -l listens.

nc HOST PORT                         nc -l -p PORT        one connection
echo hello | nc -u -w 1 HOST PORT    nc -u -l -k PORT     -k: keep serving further clients
"""

from __future__ import annotations

import asyncio
import contextlib

from ..model.address import with_port
from ..stack.sockets import BOTH, UdpSocket
from ..stack.streams import TcpStream
from .options import MissingArgument, Options, Refusal, read, whole
from .process import Process
from .resolve import address_of

PORT_MAX = 65_535


async def netcat(process: Process) -> int:
    """nc [-u] [-z] [-v] [-w SECONDS] [-p OWN_PORT] HOST PORT, or nc -l [-u] [-k] [-p] PORT"""
    options = read(process, "uzvlkp:w:", most=2)
    idle_s = options.number("-w", 0.0) or None
    own = options.whole("-p", 0, PORT_MAX)
    if "-l" in options:
        own = own or whole("".join(options.words[-1:]), PORT_MAX, "the port")
        listen = _listen_udp if "-u" in options else _listen_tcp
        return await listen(process, own, idle_s, is_for_all="-k" in options)
    if len(options.words) != 2:
        raise MissingArgument
    to = await address_of(process, options.words[0]), whole(options.words[1], PORT_MAX, "the port")
    if "-u" in options:
        with contextlib.closing(process.sandbox.udp_socket()) as socket:
            if own:
                socket.bind(BOTH, own)
            socket.connect(*to)
            return await _datagrams(process, socket, idle_s)
    return await _call(process, to, options, idle_s)


async def _call(process: Process, to: tuple[str, int], options: Options, idle_s: float | None) -> int:
    if "-p" in options:
        raise Refusal("-p without -l or -u")
    host = options.words[0]
    try:
        async with asyncio.timeout(idle_s):
            stream = await process.sandbox.connect_tcp(*to)
    except TimeoutError:
        return process.fail("nc: timed out")
    except OSError as error:
        return process.fail(f"nc: {host} ({with_port(*to)}): {error.strerror}")
    if "-v" in options:
        process.stderr.write(f"{host} ({with_port(*to)}) open\n")
    if "-z" in options:
        stream.close()
        return 0
    return await _relay(process, stream, idle_s)


async def _listen_tcp(process: Process, own: int, idle_s: float | None, *, is_for_all: bool) -> int:
    with contextlib.closing(process.sandbox.listen_tcp(BOTH, own)) as listener:
        while True:
            stream = await listener.accept()
            if not is_for_all:
                listener.close()  # refuses all others
            code = await _relay(process, stream, idle_s)
            if not is_for_all:
                return code


async def _relay(process: Process, stream: TcpStream, idle_s: float | None) -> int:
    """Relay stdin and stdout until the peer closes, or is idle for ``idle_s``. Raises OSError."""
    sending = process.start(_pump, process, stream)
    try:
        while True:
            async with asyncio.timeout(idle_s):
                data = await stream.read()
            if not data:
                return 0
            process.stdout.write(data)
            await process.stdout.drain()
    except TimeoutError:
        return 0
    finally:
        sending.cancel()
        stream.close()


async def _pump(process: Process, stream: TcpStream) -> None:
    with contextlib.suppress(OSError):  # the reading side reports the error
        while data := await process.stdin.read():
            await stream.write(data)
        stream.finish()


async def _listen_udp(process: Process, own: int, idle_s: float | None, *, is_for_all: bool) -> int:
    """Print datagrams from all senders if ``is_for_all``; otherwise connect to the first sender."""
    with contextlib.closing(process.sandbox.udp_socket()) as socket:
        socket.bind(BOTH, own)
        while True:
            data, sender = await socket.receive()
            process.stdout.write(data)
            await process.stdout.drain()
            if not is_for_all:
                socket.connect(*sender)
                return await _datagrams(process, socket, idle_s)


async def _datagrams(process: Process, socket: UdpSocket, idle_s: float | None) -> int:
    """Send and receive until stdin is at EOF and nothing has arrived for ``idle_s``. Raises OSError."""

    async def pump() -> None:
        while data := await process.stdin.read_line():
            socket.send(data)

    sending = process.start(pump)
    try:
        while True:
            try:
                async with asyncio.timeout(idle_s):
                    data, _ = await socket.receive()
            except TimeoutError:
                if sending.done():
                    return 0
            else:
                process.stdout.write(data)
                await process.stdout.drain()
    finally:
        sending.cancel()
