"""Serves the Engine API over HTTP, on a unix socket and optionally on a TCP port.

    aiohttp --> Request --> app.handle_request --> Response | StreamingResponse | HijackResponse

When a client disconnects, its streams end. A request that creates, starts or removes something still runs
to its end. When the server stops, it ends streams and hijacked connections.
"""

import asyncio
import contextlib
import socket
import ssl
from collections.abc import AsyncIterator, Callable, Coroutine
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, Protocol
from weakref import WeakKeyDictionary

from aiohttp import WSMsgType, web

from shoal.system.machine import timeouts

from ...api.http import (
    Answer,
    HijackResponse,
    Request,
    Response,
    StreamingResponse,
    json_bytes,
    json_response,
)
from ...errors import Forbidden, InvalidParameter
from ...model.steps import MARK_HEADER
from ..sockets import unix_socket
from ..tls.authorization import authorize_engine_api_client
from ..tls.transport import TlsTransport
from ..trace_marks import mark_of_peer
from . import access_control
from .access_control import tls_server_context
from .hijack import AlreadySentResponse, hijack_connection

BODY_BYTES_MAX = 4 * 1024 * 1024
HEADER_LINE_BYTES_MAX = 32 * 1024
"""Limit for the request line, which contains the filters, and for each header."""
HEADERS_MAX = 100
CONNECTIONS_MAX = 512
BODY_S = 30.0
"""How long the body of a request may take to arrive."""
IDLE_S = 75.0
"""How long a connection without a request stays open."""
LINGER_S = 1.0
"""How long a refused body is still read, so that the client can read the reason."""
MESSAGE_BYTES_MAX = 64 * 1024
"""Limit for the messages of websockets."""
STOP_S = 1.5
"""How long running requests may take when the server stops."""


class Application(Protocol):
    """The part of EngineApiApp (node/api/app.py) that the server uses to answer Engine API requests."""

    def streams_request_body(self, request: Request) -> bool:
        """Whether the request's body should be streamed instead of read whole."""

    async def handle_request(self, request: Request) -> Answer:
        """Answer a request."""


class HttpServer:
    """Serves the Engine API on a unix socket, and over TCP if an address is given."""

    def __init__(
        self,
        app: Application,
        path: Path,
        address: str = "",
        certificates: Path | None = None,
        *,
        names_clients: bool = False,
    ) -> None:
        """Prepare to serve ``app`` on the unix socket ``path``, and optionally on a TCP ``address``.

        The address is host:port. With a directory of ``certificates``, TCP uses TLS and requires a client
        certificate. With ``names_clients``, a request has the PID of its client.
        """
        self._certificates, self._names_clients = certificates, names_clients
        self._app = app
        self._path = path
        self._address = address
        self._listening: list[asyncio.Server] = []
        self._file: tuple[int, int] | None = None
        self._http: web.Server | None = None
        self._stopping = asyncio.Event()
        self._working: dict[asyncio.Task[Answer], None] = {}
        """Requests that are being answered, whether or not their client is still there."""
        self.is_traced: Callable[[], bool] = lambda: False
        """Says whether a tracer looks at the host, so that requests need the marks of their commands."""
        self._marks: WeakKeyDictionary[asyncio.Task[None], str] = WeakKeyDictionary()
        """The marks of the connections, by the task that serves each."""

    async def start(self) -> None:
        """Start to listen. Raises OSError, with a message that names the path or address."""
        listening = unix_socket.listen(self._path)
        self._file = unix_socket.file_identity(self._path)
        await self.serve(listening)

    async def serve(self, listening: socket.socket) -> None:
        """Start to serve the Engine API on the unix socket ``listening``, and over TCP if configured.

        The socket must already be listening. Its file is not deleted when the server stops.
        """
        self._http = web.Server(
            self._handle_request,
            handler_cancellation=True,
            access_log=None,
            logger=access_control.SILENT,
            tcp_keepalive=False,
            keepalive_timeout=IDLE_S,
            max_line_size=HEADER_LINE_BYTES_MAX,
            max_field_size=HEADER_LINE_BYTES_MAX,
            max_headers=HEADERS_MAX,
            lingering_time=LINGER_S,
            auto_decompress=False,
        )
        loop = asyncio.get_running_loop()
        self._listening.append(await loop.create_unix_server(self._accept_connection, sock=listening))
        if self._address:
            host, _, port = self._address.rpartition(":")
            accept: Callable[[], asyncio.Protocol] = self._accept_connection
            if self._certificates:
                accept = partial(
                    TlsTransport, tls_server_context(self._certificates, verifies_clients=True), accept
                )
            self._listening.append(await loop.create_server(accept, host, int(port)))

    def _accept_connection(self) -> asyncio.Protocol:
        """Return the asyncio protocol for a new connection; it answers 503 if too many are open."""
        assert self._http is not None
        if len(self._http.connections) >= CONNECTIONS_MAX:
            return _TooManyConnectionsProtocol()
        return self._http()

    async def stop(self) -> None:
        """Stop listening, end all streams, and wait a short time for other requests."""
        await self._close_connections()
        for task in list(self._working):
            task.cancel()
        if self._working:
            await asyncio.wait(list(self._working), timeout=STOP_S * timeouts.timeout_scale_factor())

    async def shut_down_gracefully(self) -> None:
        """Stop listening, end all streams, and wait without a timeout for running requests to finish.

        If this call is cancelled, the requests are cancelled too.
        """
        try:
            await self._close_connections()
            if self._working:
                await asyncio.wait(list(self._working))
        finally:
            for task in list(self._working):
                task.cancel()

    async def _close_connections(self) -> None:
        if self._http is None:
            return
        for listener in self._listening:
            listener.close()
        if self._file is not None and unix_socket.file_identity(self._path) == self._file:
            self._path.unlink(missing_ok=True)
        self._stopping.set()
        self._http.pre_shutdown()
        await self._http.shutdown(STOP_S * timeouts.timeout_scale_factor())

    # -- one request ------------------------------------------------------------------------------

    async def _handle_request(self, request: web.BaseRequest) -> web.StreamResponse:
        # Browsers cannot reach the unix socket, and its clients send any text as Host.
        name = self._address.rpartition(":")[0]
        try:
            if request.remote:
                access_control.check_origin(request.headers, name)
            _check_client_certificate(request)
        except Forbidden as error:
            return _error_response(403, str(error))
        asked = Request.from_request_target(request.method, request.raw_path, request.headers, b"")
        if self._names_clients and not request.remote and (connection := request.get_extra_info("socket")):
            asked = replace(asked, client_pid=unix_socket.peer_pid(connection))
        if self.is_traced() and (mark := self._find_mark(request)):
            asked = replace(asked, headers={**asked.headers, MARK_HEADER: mark})
        if self._app.streams_request_body(asked):
            return await self._respond_to_request(request, replace(asked, pieces=_body_chunks(request)))
        try:
            async with timeouts.timeout(BODY_S):
                body = await _read_body(request)
        except TimeoutError, web.RequestPayloadError:
            return _error_response(400, "the body of the request did not arrive, or not whole")
        if body is None:
            return _error_response(413, f"the body of the request has more than {BODY_BYTES_MAX} bytes")
        return await self._respond_to_request(request, replace(asked, body=body))

    def _find_mark(self, request: web.BaseRequest) -> str:
        if mark := request.headers.get(MARK_HEADER):
            self._marks[request.task] = mark
        elif request.task not in self._marks:
            connection = None if request.remote else request.get_extra_info("socket")
            self._marks[request.task] = mark_of_peer(connection) if connection else ""
        return self._marks[request.task]

    async def _respond_to_request(self, request: web.BaseRequest, asked: Request) -> web.StreamResponse:
        answer = await self._run_request_handler(asked)
        if isinstance(answer, Response):
            return web.Response(status=answer.status, body=answer.body, headers=answer.headers)
        try:
            if isinstance(answer, HijackResponse) and answer.websocket:
                websocket = await open_websocket(request)
                await self._run_until_stopped(_serve_websocket(websocket, answer))
                return websocket
            if isinstance(answer, HijackResponse):
                await self._run_until_stopped(hijack_connection(request, answer))
                return AlreadySentResponse()
            return await self._send_stream(request, answer)
        finally:
            answer.close()

    async def _run_request_handler(self, request: Request) -> Answer:
        """Run the Engine API's handler for a request, and return its response.

        The handler runs to its end even if the client disconnects.
        """
        loop = asyncio.get_running_loop()
        work = loop.create_task(self._app.handle_request(request))
        self._working[work] = None
        work.add_done_callback(lambda done: self._working.pop(done, None))
        try:
            await asyncio.wait((work,))
        except asyncio.CancelledError:
            work.add_done_callback(_discard_response)
            raise
        if work.cancelled():
            return json_response({"message": "the host stops"}, 503)
        if (error := work.exception()) is not None:
            place = f"{request.method} {request.path}"
            loop.call_exception_handler({"message": f"{place} failed", "exception": error})
            return json_response({"message": f"{place} met a bug in the host: {error!r}"}, 500)
        return work.result()

    async def _send_stream(self, request: web.BaseRequest, answer: StreamingResponse) -> web.StreamResponse:
        """Send the headers at once, then stream the body."""
        response = web.StreamResponse(headers=answer.headers)
        await response.prepare(request)
        await self._run_until_stopped(_write_chunks(response, answer))
        await response.write_eof()
        return response

    async def _run_until_stopped(self, work: Coroutine[Any, Any, None]) -> None:
        """Run the coroutine ``work``, and cancel it if the HTTP server stops first."""
        loop = asyncio.get_running_loop()
        working, stopping = loop.create_task(work), loop.create_task(self._stopping.wait())
        try:
            await asyncio.wait((working, stopping), return_when=asyncio.FIRST_COMPLETED)
        finally:
            stopping.cancel()
            working.cancel()
            await asyncio.wait((working,))
        if working.cancelled() or (error := working.exception()) is None:
            return
        if not isinstance(error, ConnectionError):
            loop.call_exception_handler({"message": "a stream broke off", "exception": error})


async def _read_body(request: web.BaseRequest) -> bytes | None:
    """Return the whole body, or None if it is too large. Raises RequestPayloadError."""
    body = bytearray()
    async for chunk in request.content.iter_any():
        body += chunk
        if len(body) > BODY_BYTES_MAX:
            return None
    return bytes(body)


async def _body_chunks(request: web.BaseRequest) -> AsyncIterator[bytes]:
    """Yield the body in chunks. Raises InvalidParameter if it stalls or is cut off."""
    while True:
        try:
            async with timeouts.timeout(BODY_S):
                piece = await request.content.readany()
        except TimeoutError, web.RequestPayloadError:
            raise InvalidParameter("the body of the request did not arrive, or not whole") from None
        if not piece:
            return
        yield piece


async def _write_chunks(response: web.StreamResponse, answer: StreamingResponse) -> None:
    async with contextlib.aclosing(answer.pieces) as pieces:
        async for piece in pieces:
            await response.write(piece)


async def _serve_websocket(socket: web.WebSocketResponse, answer: HijackResponse) -> None:
    await answer.talk(WebSocket(socket))
    await socket.close()


def _check_client_certificate(request: web.BaseRequest) -> None:
    """Raise Forbidden if a request comes over TLS with a certificate that may not use the Engine API."""
    connection = request.get_extra_info("ssl_object")
    if connection is not None:
        authorize_engine_api_client(
            ssl.DER_cert_to_PEM_cert(connection.getpeercert(binary_form=True)).encode()
        )


def _error_response(status: int, text: str) -> web.Response:
    """Build a JSON error response for a request that is rejected before any Engine API handler runs."""
    answer = json_response({"message": text}, status)
    response = web.Response(status=status, body=answer.body, headers=answer.headers)
    response.force_close()
    return response


def _discard_response(work: asyncio.Task[Answer]) -> None:
    """Clean up after a request handler that finished after its client had disconnected.

    The unsent response is closed. If the handler raised an exception, it is reported to the event loop.
    """
    if work.cancelled():
        return
    if (error := work.exception()) is not None:
        work.get_loop().call_exception_handler({"message": "a request failed", "exception": error})
    elif not isinstance(answer := work.result(), Response):
        answer.close()


class _TooManyConnectionsProtocol(asyncio.Protocol):
    """Responds with 503 because there are too many connections, and closes."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Send the 503 response at once, and close the connection a little later.

        Closing with unread input would reset the connection, and the client would lose the response.
        """
        body = json_bytes({"message": "too many connections to this host: close some and try again"})
        head = (
            "HTTP/1.1 503 Service Unavailable\r\nContent-Type: application/json\r\n"
            f"Connection: close\r\nContent-Length: {len(body)}\r\n\r\n"
        )
        assert isinstance(transport, asyncio.Transport)
        transport.write(head.encode() + body)
        transport.write_eof()
        asyncio.get_running_loop().call_later(LINGER_S, transport.close)


class WebSocket:
    """A WebSocket (RFC 6455) through which a client attaches to a container's input and output.

    It implements RawClientConnection (node/api/http.py). Unlike with TCP, the client cannot close only its
    sending side.
    """

    def __init__(self, socket: web.WebSocketResponse) -> None:
        self._socket = socket
        self._gone = asyncio.Event()

    async def read(self) -> bytes:
        """Return the client's next websocket message, or b"" once the client has disconnected."""
        while not self._gone.is_set():
            message = await self._socket.receive()
            if message.type not in (WSMsgType.BINARY, WSMsgType.TEXT):
                self._gone.set()
            elif message.data:
                return message.data.encode() if isinstance(message.data, str) else bytes(message.data)
        return b""

    async def write(self, data: bytes) -> None:
        """Send a binary message to the client. Raises ConnectionResetError if the client has disconnected."""
        if self._socket.closed:
            raise ConnectionResetError("the client is gone")
        await self._socket.send_bytes(data)

    async def wait_for_disconnect(self) -> None:
        """Wait until the client has disconnected."""
        await self._gone.wait()


async def open_websocket(request: web.BaseRequest) -> web.WebSocketResponse:
    """Accept a websocket. Raises HTTPBadRequest if the request does not ask for one."""
    socket = web.WebSocketResponse(max_msg_size=MESSAGE_BYTES_MAX)
    await socket.prepare(request)
    return socket
