"""The live page's HTTP server. It requires the secret token from the URL, and rejects cross-origin requests.

Opening /?token=TOKEN sets a cookie, and the page then removes the token from the address bar. The cookie is
enough to load / and /xterm.mjs. The WebSockets /journal and /terminal need both the cookie and the token.

The cookie alone is not trusted, because a browser sends it to every port of 127.0.0.1, even one that a
container publishes. The page keeps the token in its tab's storage, which pages on other ports cannot read.
"""

import asyncio
import contextlib
import hmac
import secrets
import socket
from dataclasses import dataclass, field
from typing import Annotated

import msgspec
from aiohttp import WSMsgType, web

from shoal.cluster.record import ClusterError
from shoal.node.edge.http.access_control import SILENT
from shoal.node.errors import NodeError
from shoal.system.decoding import prepared
from shoal.web import document
from shoal.web.journal import Record
from shoal.web.sources import PageDataSource
from shoal.web.terminals import serve_terminal

SOCKETS_MAX = 64
WAITING_MAX = 5_000
"""The limit on records queued for one page. A page that falls further behind gets the whole journal again."""
MESSAGE_BYTES_MAX = 65_536
SEND_S = 0.1
HEARTBEAT_S = 30.0
NEEDS_TOKEN = "Open the whole address that Shoal has printed, with its token. `shoal web` prints a new one."  # noqa: S105
READ_ONLY = "this page is read-only"


class BrowserTabMessage(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """A WebSocket message from a browser tab that shows the live page.

    It says whether the tab is visible, which network's packets it displays, whether it plots the durations
    of calls, and which command to run, if any.
    """

    is_visible: bool = False
    watched: Annotated[str, msgspec.Meta(max_length=256)] = ""
    times_calls: bool = False
    command: str = ""


@dataclass(eq=False, slots=True)
class _ConnectedPage:
    socket: web.WebSocketResponse
    request: BrowserTabMessage = field(default_factory=BrowserTabMessage)
    waiting: list[Record] | None = None
    """Records not sent yet; None if the page needs the whole journal."""


class LivePageServer:
    """Serves the live page over HTTP, and its event stream and terminals over WebSockets."""

    def __init__(self, source: PageDataSource, token: str, *, is_read_only: bool) -> None:
        self._source, self._token, self._is_read_only = source, token, is_read_only
        self._cookie_name, self._cookie = f"shoal-{secrets.token_hex(3)}", secrets.token_urlsafe(12)
        self._pages: list[_ConnectedPage] = []
        self._sockets = 0
        self._changed = asyncio.Event()
        source.journal.listeners.append(self._on_record)

    async def serve(self, listening: socket.socket) -> None:
        """Serve the live page on a listening socket until cancelled. Raises ClusterError.

        The cluster's nodes are polled only while the page is visible in some browser tab.
        """
        runner = web.ServerRunner(
            web.Server(self._handle_request, access_log=None, logger=SILENT), shutdown_timeout=0.1
        )
        await runner.setup()
        await web.SockSite(runner, listening).start()
        following: asyncio.Task[None] | None = None
        try:
            while following is None or not following.done():
                self._changed.clear()
                visible = [page.request for page in self._pages if page.request.is_visible]
                self._source.watched = {request.watched for request in visible if request.watched}
                self._source.times_calls = any(request.times_calls for request in visible)
                if visible and following is None:
                    following = asyncio.create_task(self._source.keep_journal_updated())
                    following.add_done_callback(lambda _: self._changed.set())
                elif following is not None and not visible:
                    following.cancel()
                    await asyncio.wait([following])
                    following = None
                await self._changed.wait()
            following.result()
        finally:
            await runner.cleanup()

    def _check_access(self, request: web.BaseRequest) -> None:
        """Raise PermissionError unless the request has a valid host, origin, method and credentials."""
        host, origin = request.headers.get("Host", ""), request.headers.get("Origin")
        if host.partition(":")[0] not in ("127.0.0.1", "localhost"):
            raise PermissionError("Call this page by the address that Shoal has printed.")
        if origin != f"http://{host}" and (origin is not None or "Upgrade" in request.headers):
            raise PermissionError("Other web pages are not answered.")
        has_token = _matches_secret(request.query.get("token", ""), self._token)
        has_cookie = _matches_secret(request.cookies.get(self._cookie_name, ""), self._cookie)
        if request.path in ("/", "/xterm.mjs"):
            is_authorized = has_token or has_cookie
        else:
            is_authorized = has_token and has_cookie
        if request.method != "GET" or not is_authorized:
            raise PermissionError(NEEDS_TOKEN)

    async def _handle_request(self, request: web.BaseRequest) -> web.StreamResponse:
        headers = {
            "Content-Security-Policy": document.content_security_policy(is_served=True),
            "X-Content-Type-Options": "nosniff",
            "Referrer-Policy": "no-referrer",
            "Cache-Control": "no-store",
        }
        try:
            self._check_access(request)
        except PermissionError as error:
            return web.Response(status=403, text=str(error), headers=headers)
        match request.path.removeprefix("/"):
            case "":
                response = web.Response(text=document.page_html(), content_type="text/html", headers=headers)
                response.set_cookie(self._cookie_name, self._cookie, httponly=True, samesite="Strict")
                return response
            case "xterm.mjs":
                return web.FileResponse(
                    document.FOLDER / "vendor/xterm.mjs",
                    headers={**headers, "Content-Type": "text/javascript"},
                )
            case "journal" | "terminal" if self._sockets >= SOCKETS_MAX:
                return web.Response(
                    status=503, text=f"{SOCKETS_MAX} pages and terminals are open.", headers=headers
                )
            case "journal" | "terminal" as kind:
                return await self._serve_websocket(request, kind)
        return web.Response(status=404, text="There is no such page.", headers=headers)

    async def _serve_websocket(self, request: web.BaseRequest, kind: str) -> web.WebSocketResponse:
        opened = web.WebSocketResponse(max_msg_size=MESSAGE_BYTES_MAX, heartbeat=HEARTBEAT_S, compress=False)
        await opened.prepare(request)
        self._sockets += 1
        try:
            if kind == "journal":
                await self._serve_journal(_ConnectedPage(opened))
            elif self._is_read_only:
                raise ClusterError(READ_ONLY)
            else:
                host = self._source.node_config(request.query.get("node", ""))
                await serve_terminal(
                    opened, host, request.query.get("container", ""), self._source.trace_session
                )
        except ClusterError as error:
            await opened.send_bytes(str(error).encode())
        except ConnectionError, msgspec.DecodeError:
            pass  # the client has disconnected, or sent an invalid message
        except Exception as error:  # noqa: BLE001 - aiohttp's own log is off
            asyncio.get_running_loop().call_exception_handler(
                {"message": "a page met a bug", "exception": error}
            )
        finally:
            self._sockets -= 1
        return opened

    async def _serve_journal(self, page: _ConnectedPage) -> None:
        self._pages.append(page)
        sending = asyncio.create_task(self._send_records(page))
        try:
            async for message in page.socket:
                if message.type is WSMsgType.TEXT:
                    page.request = msgspec.json.decode(message.data, type=prepared(BrowserTabMessage))
                    self._changed.set()
                    if page.request.command:
                        await page.socket.send_bytes(
                            msgspec.json.encode({"reply": await self._reply_to_command(page.request.command)})
                        )
        finally:
            sending.cancel()
            self._pages.remove(page)
            self._changed.set()

    async def _reply_to_command(self, command: str) -> str:
        try:
            return READ_ONLY if self._is_read_only else await self._source.run_command(command)
        except (ClusterError, NodeError) as error:
            return str(error)

    def _on_record(self, record: Record | None) -> None:
        for page in self._pages:
            if record is None or page.waiting is None or len(page.waiting) >= WAITING_MAX:
                page.waiting = None
            else:
                page.waiting.append(record)

    async def _send_records(self, page: _ConnectedPage) -> None:
        sent_until = None
        with contextlib.suppress(ConnectionError):
            while True:
                journal = self._source.journal
                if page.request.is_visible and (page.waiting != [] or journal.now != sent_until):
                    records, page.waiting, sent_until = page.waiting, [], journal.now
                    await page.socket.send_bytes(
                        document.encode_initial_state(
                            {**self._source.about, "can_act": not self._is_read_only}, journal
                        )
                        if records is None
                        else msgspec.json.encode(
                            {"begin": journal.begin, "now": journal.now, "records": records}
                        )
                    )
                await asyncio.sleep(SEND_S)


def _matches_secret(shown: str, secret: str) -> bool:
    return shown.isascii() and hmac.compare_digest(shown, secret)
