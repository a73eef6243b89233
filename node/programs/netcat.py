"""nc: connects standard input and output to a TCP or UDP port; -l listens.

Each row below shows a client command, the matching server command, and a note:

nc HOST PORT                         nc -l -p PORT        one connection
echo hello | nc -u -w 1 HOST PORT    nc -u -l -k PORT     -k: keep serving further clients
"""

import asyncio
import contextlib
from dataclasses import replace

from ..model.address import join_address_and_port
from ..stack.sockets import BOTH, UdpSocket
from ..stack.streams import TcpStream
from .options import MissingArgument, ParsedArguments, UnsupportedUsage, read, whole
from .process import Process
from .resolve import address_of
from .streams import Pipe, ProgramOutputStream
from .table import find_program_or_report_missing, run_stub_program

PORT_MAX = 65_535


async def netcat(process: Process) -> int:
    """Connect stdin and stdout to a TCP or UDP port, as a client or as a listener.

    Usage: nc [-u] [-z] [-v] [-w SECONDS] [-p OWN_PORT] HOST PORT [-e COMMAND], or nc -l [-u] [-k] [-p] PORT
    """
    words = process.arguments
    end = words.index("-e") if "-e" in words[:-1] else len(words)
    options, command = read(process.with_arguments(words[:end]), "uzvlkp:w:", most=2), words[end + 1 :]
    if command and ("-l" in options or "-u" in options or len(options.words) != 2):
        raise UnsupportedUsage("-e")
    idle_s = options.number("-w", 0.0) or None
    own = options.integer_option("-p", 0, PORT_MAX)
    if "-l" in options:
        own = own or whole("".join(options.words[-1:]), PORT_MAX, "the port")
        listen = _listen_udp if "-u" in options else _listen_tcp
        return await listen(process, own, idle_s, keeps_listening="-k" in options)
    if len(options.words) != 2:
        raise MissingArgument
    to = await address_of(process, options.words[0]), whole(options.words[1], PORT_MAX, "the port")
    if "-u" in options:
        with contextlib.closing(process.sandbox.udp_socket()) as socket:
            if own:
                socket.bind(BOTH, own)
            socket.connect(*to)
            return await _relay_datagrams(process, socket, idle_s)
    return await _run_tcp_client(process, to, options, idle_s, command)


async def _run_tcp_client(
    process: Process,
    to: tuple[str, int],
    options: ParsedArguments,
    idle_s: float | None,
    command: tuple[str, ...],
) -> int:
    host, own = options.words[0], options.integer_option("-p", 0, PORT_MAX)
    try:
        async with asyncio.timeout(idle_s):
            stream = await process.sandbox.connect_tcp(*to, source_port=own)
    except TimeoutError:
        return process.fail("nc: timed out")
    except OSError as error:
        return process.fail(f"nc: {host} ({join_address_and_port(*to)}): {error.strerror}")
    if "-v" in options:
        process.stderr.write(f"{host} ({join_address_and_port(*to)}) open\n")
    if "-z" in options:
        stream.close()
        return 0
    if command:
        with contextlib.closing(stream):
            return await _exec_on_connection(process.with_arguments(command), stream)
    return await _relay_stream(process, stream, idle_s)


async def _exec_on_connection(process: Process, stream: TcpStream) -> int:
    """Run a program with the connection as its stdin and stdout."""
    program = find_program_or_report_missing(process.arguments[0], process)
    if program is None:
        return process.fail(f"nc: can't execute '{process.arguments[0]}': No such file or directory", 127)
    received, to_send = Pipe(), Pipe()

    async def receive() -> None:
        with contextlib.suppress(OSError):  # the program sees a reset as the end of its input
            while data := await stream.read():
                received.write_nowait(data)
                await received.drain()
        received.close_write_end()

    receiving, sending = (
        process.start(receive),
        process.start(_send_stdin, replace(process, stdin=to_send), stream),
    )
    try:
        stdout = ProgramOutputStream(to_send.write_nowait, to_send.drain)
        code = await run_stub_program(program, replace(process, stdin=received, stdout=stdout))
        to_send.close_write_end()
        await sending
        return code
    finally:
        receiving.cancel()
        sending.cancel()


async def _listen_tcp(process: Process, own: int, idle_s: float | None, *, keeps_listening: bool) -> int:
    with contextlib.closing(process.sandbox.listen_tcp(BOTH, own)) as listener:
        while True:
            stream = await listener.accept()
            if not keeps_listening:
                listener.close()  # refuses all others
            code = await _relay_stream(process, stream, idle_s)
            if not keeps_listening:
                return code


async def _relay_stream(process: Process, stream: TcpStream, idle_s: float | None) -> int:
    """Copy stdin to a TCP connection, and the received data to stdout.

    Return exit code 0 when the peer closes, or sends nothing for ``idle_s`` seconds. Raises OSError.
    """
    sending = process.start(_send_stdin, process, stream)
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


async def _send_stdin(process: Process, stream: TcpStream) -> None:
    with contextlib.suppress(OSError):  # the reading side reports the error
        while data := await process.stdin.read():
            await stream.write(data)
        stream.finish()


async def _listen_udp(process: Process, own: int, idle_s: float | None, *, keeps_listening: bool) -> int:
    """Listen on UDP port ``own``, and print the datagrams that arrive (`nc -u -l`).

    With ``keeps_listening``, accept all senders. Otherwise, exchange data only with the first sender.
    """
    with contextlib.closing(process.sandbox.udp_socket()) as socket:
        socket.bind(BOTH, own)
        while True:
            data, sender = await socket.receive()
            process.stdout.write(data)
            await process.stdout.drain()
            if not keeps_listening:
                socket.connect(*sender)
                return await _relay_datagrams(process, socket, idle_s)


async def _relay_datagrams(process: Process, socket: UdpSocket, idle_s: float | None) -> int:
    """Send each line of stdin as a UDP datagram, and print the datagrams that arrive.

    Return exit code 0 once stdin is at EOF and nothing has arrived for ``idle_s`` seconds. Raises OSError.
    """

    async def send_stdin_lines() -> None:
        while data := await process.stdin.read_line():
            socket.send(data)

    sending = process.start(send_stdin_lines)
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
