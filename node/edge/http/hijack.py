"""Turns an HTTP connection into a raw byte stream to a program's terminal, as `docker attach` needs.

After the response "101 UPGRADED", HijackedConnection replaces aiohttp's protocol on the connection. aiohttp
would close the connection when the client ends its input (half-close), although the program may still print.

Input that a client sends before the 101 response is lost, because aiohttp reads it as another request. No
known client does that.
"""

import asyncio
import contextlib
import select

from aiohttp import web

from ...api.http import HijackResponse
from . import send_queue

UNREAD_MAX = 64 * 1024
"""Bytes of client input to buffer; above this, reading pauses until the program catches up."""
HEAD_PAUSE_S = 0.01
"""Pause between the response headers and the first output: docker-py loses output that arrives with them."""
HEAD_PAUSE_ELSEWHERE_S = 0.1
"""The pause after the headers for a remote client, which may be slower.

A real engine takes about as long to start.
"""
LINGER_S = 2.0
"""How long a client may take to close after the last output. If this side closed at once while input is on
its way, the client would lose output that it has not read yet."""

_UPGRADED = "HTTP/1.1 101 UPGRADED\r\nContent-Type: {}\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n"
_PLAIN = "HTTP/1.1 200 OK\r\nContent-Type: {}\r\n\r\n"


class HijackedConnection(asyncio.Protocol):
    """A raw byte stream to a Docker client, on a connection that was taken over from the HTTP server.

    It implements RawClientConnection (node/api/http.py).
    """

    def __init__(self, transport: asyncio.Transport) -> None:
        self._transport = transport
        self._unread = bytearray()
        self._at_end = False
        self._readable = asyncio.Event()
        self._writable = asyncio.Event()
        self._gone = asyncio.Event()
        self._hangup: select.epoll | None = None
        self._writable.set()
        transport.set_protocol(self)
        transport.resume_reading()

    # -- called by the event loop -----------------------------------------------------------------

    def data_received(self, data: bytes) -> None:
        """Buffer data from the client, and pause reading if the buffer exceeds UNREAD_MAX bytes."""
        self._unread += data
        if len(self._unread) > UNREAD_MAX:
            self._transport.pause_reading()
        self._readable.set()

    def eof_received(self) -> bool:
        """Handle a half-close: the client sends no more, but may still read."""
        self._at_end = True
        self._readable.set()
        self._watch_hangup()
        return True

    def _watch_hangup(self) -> None:
        """Use epoll to detect when the client disconnects completely.

        asyncio no longer reports a disconnect once the client has closed its sending side.
        """
        if self._hangup is None and not self._gone.is_set():
            self._hangup = select.epoll()
            self._hangup.register(self._transport.get_extra_info("socket").fileno(), 0)  # hang-ups only
            asyncio.get_running_loop().add_reader(self._hangup.fileno(), self._mark_disconnected)

    def pause_writing(self) -> None:
        """Make ``write`` wait, because the client reads too slowly."""
        self._writable.clear()

    def resume_writing(self) -> None:
        """Unblock pending writes, because the client has caught up with reading."""
        self._writable.set()

    def connection_lost(self, exc: Exception | None) -> None:
        """Note that the connection is closed."""
        self._mark_disconnected()

    def _mark_disconnected(self) -> None:
        self._at_end = True
        for condition in (self._gone, self._readable, self._writable):
            condition.set()
        if self._hangup is not None:
            asyncio.get_running_loop().remove_reader(self._hangup.fileno())
            self._hangup.close()
            self._hangup = None

    # -- called by the conversation ---------------------------------------------------------------

    async def read(self) -> bytes:
        """Return the client's next bytes; b"" at EOF or after it has disconnected."""
        while not self._unread and not self._at_end:
            self._readable.clear()
            await self._readable.wait()
        data = bytes(self._unread)
        self._unread.clear()
        if not self._at_end:
            self._transport.resume_reading()
        return data

    async def write(self, data: bytes) -> None:
        """Send bytes to the client, and wait while the send buffer is full.

        Raises ConnectionResetError if the client has disconnected.
        """
        if not self._gone.is_set():
            self._transport.write(data)
            await self._writable.wait()
        if self._gone.is_set():
            raise ConnectionResetError("the client is gone")

    async def wait_for_disconnect(self) -> None:
        """Wait until the client has disconnected completely."""
        await self._gone.wait()

    async def finish(self) -> None:
        """Send EOF, and give the client time to read the output and close."""
        if self._gone.is_set():
            return
        self._transport.write_eof()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(LINGER_S):
                while await self.read():
                    pass  # late input is dropped

    def close(self) -> None:
        """Close the connection without waiting for the client."""
        self._transport.close()
        self._mark_disconnected()


class AlreadySentResponse(web.StreamResponse):
    """A placeholder to return to aiohttp when the response was already written directly to the socket."""

    def __init__(self) -> None:
        super().__init__()
        self.force_close()

    async def prepare(self, request: web.BaseRequest) -> None:
        """Do nothing, because the response headers were already sent on the raw connection."""

    async def write_eof(self, data: bytes = b"") -> None:
        """Do nothing, because the response was already completed on the raw connection."""


async def _wait_until_headers_read(client: object) -> None:
    """Wait until the client has read the HTTP response headers from its socket.

    If the kernel cannot tell, as for a client on another machine, wait for a fixed time instead.
    """
    await asyncio.sleep(HEAD_PAUSE_S)
    while left := send_queue.bytes_unread_by_client(client):  # noqa: ASYNC110 - there is no event for it
        await asyncio.sleep(HEAD_PAUSE_S)
    if left is None:
        await asyncio.sleep(HEAD_PAUSE_ELSEWHERE_S - HEAD_PAUSE_S)


async def hijack_connection(request: web.BaseRequest, answer: HijackResponse) -> None:
    """Turn an HTTP connection into a raw two-way stream, for `docker attach` or `docker exec`.

    This sends the response headers, runs the callback ``answer.talk`` on the stream, and then closes it.
    """
    handler, transport = request.protocol, request.transport
    if transport is None:
        return
    connection = HijackedConnection(transport)
    try:
        head = _UPGRADED if answer.upgrades else _PLAIN
        transport.write(head.format(answer.content_type).encode())
        await _wait_until_headers_read(transport.get_extra_info("socket"))
        await answer.talk(connection)
        await connection.finish()
    finally:
        connection.close()
        # aiohttp counts the connection as open until its own protocol gets connection_lost.
        asyncio.get_running_loop().call_soon(handler.connection_lost, None)
