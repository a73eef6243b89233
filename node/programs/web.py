"""wget, and a small web server for the images nginx and traefik/whoami.

The server's default page shows the server, the client and the request. Each connection has its own task, and
`docker pause` freezes them all. A connection serves one request, unless that has `Connection: keep-alive`.
HTTP/1.1 alone is not enough, since programs in stored recordings may read until the connection ends.
"""

import asyncio
import re
from datetime import UTC, datetime
from email.utils import formatdate

from ..model.address import join_address_and_port
from ..runtime.signals import SIGINT, SIGQUIT, SIGTERM
from ..stack.sockets import BOTH
from ..stack.streams import TcpStream
from ..tasks import TaskScope
from .files import FILES_BYTES_MAX, NoSpaceLeftError
from .http_response import HEAD_BYTES_MAX, BadResponse, ResponseReader
from .options import UnsupportedUsage, read
from .process import Process
from .resolve import address_of

TCP_PORT = 80
BACKLOG = 511
CONNECTIONS_MAX = 1_024
KEPT_MAX = CONNECTIONS_MAX // 2
"""While more connections are open, none is kept, so that idle ones leave room for new clients."""
REQUEST_S = 60.0
"""The timeout for awaiting a request and writing its response."""
LINGER_S = 5.0
"""How long the client may take to close the connection."""
ROOT = "/usr/share/nginx/html"
_REQUEST = re.compile(r"(GET|HEAD|POST|PUT|PATCH|DELETE|OPTIONS) ([\x21-\x7e]+) HTTP/1\.[01]")
_LENGTH = re.compile(r"[0-9]{1,15}")
DOWNLOAD_S = 900.0
_URL = re.compile(r"(?:http://)?(\[[0-9a-fA-F:.]+\]|[^/:?#\s]+)(?::(\d{1,5}))?([/?][^#\s]*)?")


async def nginx(process: Process) -> int:
    """Serve the files in /usr/share/nginx/html over HTTP: `nginx [-g "daemon off;"]`."""
    read(process, "g:", most=0)
    return await _serve_http(process)


async def whoami(process: Process) -> int:
    """Run the web server of the image traefik/whoami, whose page shows the server, client and request."""
    read(process, most=0)
    return await _serve_http(process)


async def _serve_http(process: Process) -> int:
    """Serve HTTP on port 80 until SIGTERM, SIGINT or SIGQUIT. Raises OSError if the port is in use."""
    bugs: list[BaseException] = []
    process.userland.files.make_directory(ROOT)
    listener = process.sandbox.listen_tcp(BOTH, TCP_PORT, BACKLOG)
    for signal in (SIGQUIT, SIGTERM, SIGINT):
        process.signals.on(signal, listener.close)

    def stop_on_internal_error(name: str, error: BaseException) -> None:
        bugs.append(error)
        listener.close()

    scope, open_streams = TaskScope(stop_on_internal_error), set[TcpStream]()
    try:
        while True:
            try:
                stream = await listener.accept()
            except OSError:
                break  # a signal has closed it
            if len(open_streams) >= CONNECTIONS_MAX:
                stream.abort()
            else:
                open_streams.add(stream)
                scope.start(
                    process.run_pausable(_serve_connection, process, stream, open_streams),
                    f"connection from {stream.remote[0]}",
                )
    finally:
        listener.close()
        await scope.close()
    if bugs:
        raise bugs[0]
    return 0


async def _serve_connection(process: Process, stream: TcpStream, open_streams: set[TcpStream]) -> None:
    """Serve the requests of a connection, and write an access log line for each."""
    received = b""
    try:
        while True:
            async with asyncio.timeout(REQUEST_S):
                while b"\r\n\r\n" not in received and len(received) < HEAD_BYTES_MAX:
                    if not (data := await stream.read()):
                        return
                    received += data
                head, is_whole, received = received.partition(b"\r\n\r\n")
                lines = head.decode("latin-1").split("\r\n")
                body_bytes = _body_to_skip(lines) if is_whole and len(open_streams) <= KEPT_MAX else None
                await _respond(process, stream, lines, is_last=body_bytes is None)
                if body_bytes is None:
                    break
                while len(received) < body_bytes:
                    body_bytes -= len(received)
                    if not (received := await stream.read()):
                        return
                received = received[body_bytes:]
        async with asyncio.timeout(LINGER_S):
            while await stream.read():
                pass
    except OSError:
        return  # the client has gone or is too slow; TimeoutError is an OSError too
    finally:
        open_streams.discard(stream)
        stream.close()


def _body_to_skip(lines: list[str]) -> int | None:
    """Return how many bytes lie between a request's head and the next request; None if it is the last."""
    fields = (line.lower().partition(":") for line in lines[1:])
    headers = {name: text.strip() for name, _, text in fields}
    if headers.get("connection") != "keep-alive" or "transfer-encoding" in headers:
        return None
    length = headers.get("content-length", "0")
    return int(length) if _REQUEST.fullmatch(lines[0]) and _LENGTH.fullmatch(length) else None


async def _respond(process: Process, stream: TcpStream, lines: list[str], *, is_last: bool) -> None:
    status, body = _build_response(process, stream, lines)
    shown = b"" if lines[0].startswith("HEAD ") else body
    date = formatdate(process.clock.wall(), usegmt=True)
    answer = (
        f"HTTP/1.1 {status}\r\nServer: shoal\r\nDate: {date}\r\nContent-Type: text/plain\r\n"
        f"Content-Length: {len(body)}\r\nConnection: {'close' if is_last else 'keep-alive'}\r\n\r\n"
    )
    await stream.write(answer.encode() + shown)
    if is_last:
        stream.finish()
    timestamp = datetime.fromtimestamp(process.clock.wall(), UTC)
    process.stdout.write(
        f'{stream.remote[0]} - - [{timestamp:%d/%b/%Y:%H:%M:%S} +0000] "{ascii(lines[0])[1:-1]}" '
        f"{status[:3]} {len(shown)}\n"
    )


def _build_response(process: Process, stream: TcpStream, lines: list[str]) -> tuple[str, bytes]:
    """Return the HTTP status and body for a request, given as its request line and header ``lines``.

    The body is the requested file. Without an index.html, "/" describes the server, client and request.
    """
    match = _REQUEST.fullmatch(lines[0])
    if match is None:
        return "400 Bad Request", b"400 Bad Request\n"
    path = process.path("/" + match[2].partition("?")[0])  # without any ".."
    files = process.userland.files
    content = files.read(f"{ROOT}{path.rstrip('/')}/index.html") or files.read(ROOT + path)
    if content is not None:
        return "200 OK", content
    if path != "/":
        return "404 Not Found", b"404 Not Found\n"
    text = (
        f"Server name: {process.userland.hostname}\n"
        f"Server address: {join_address_and_port(*stream.local)}\n"
        f"Client address: {join_address_and_port(*stream.remote)}\n\n"
    )
    return "200 OK", (text + "\n".join(lines) + "\n").encode("latin-1")


async def wget(process: Process) -> int:
    """Download a URL over HTTP: `wget [-q] [-O FILE] [-T SECONDS] URL`."""
    options = read(process, "qO:T:", least=1, most=1)
    match = _URL.fullmatch(options.words[0])
    if match is None or not 0 < int(match[2] or 80) < 65_536:
        raise UnsupportedUsage(f"the address {options.words[0]}")
    host, number, path = match[1], int(match[2] or 80), match[3] or "/"
    name = options.given.get("-O") or path.partition("?")[0].rpartition("/")[2] or "index.html"
    try:
        async with asyncio.timeout(options.number("-T", DOWNLOAD_S)):
            address = await address_of(process, host.strip("[]"))
            if "-q" not in options:
                process.stderr.write(f"Connecting to {host} ({join_address_and_port(address, number)})\n")
            try:
                stream = await process.sandbox.connect_tcp(address, number)
            except OSError as error:
                return process.fail(f"wget: can't connect to remote host ({address}): {error.strerror}")
            try:
                authority = host if number == 80 else f"{host}:{number}"
                request = f"GET {path} HTTP/1.0\r\nHost: {authority}\r\nUser-Agent: Wget\r\n\r\n"
                await stream.write(request.encode())
                response = ResponseReader(stream)
                await response.read_head()
                if response.status >= 300:
                    raise BadResponse(f"server returned error: {response.status_line}")
                await _save_body(process, response, name)
                return 0
            finally:
                stream.close()
    except TimeoutError:
        return process.fail("wget: download timed out")
    except BadResponse as error:
        return process.fail(f"wget: {error}")


async def _save_body(process: Process, response: ResponseReader, name: str) -> None:
    """Write an HTTP response body to the file ``name``, or to stdout if ``name`` is "-".

    If the response is truncated, the part that arrived is still written. Raises NoSpaceLeftError.
    """
    if name == "-":
        while piece := await response.read():
            process.stdout.write(piece)
            await process.stdout.drain()
        return
    kept = b""
    try:
        while piece := await response.read():
            if len(kept := kept + piece) > FILES_BYTES_MAX:
                raise NoSpaceLeftError
    except BadResponse:
        process.userland.files.write(process.path(name), kept)
        raise
    process.userland.files.write(process.path(name), kept)
