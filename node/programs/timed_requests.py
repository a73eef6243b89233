"""Sends a ping, a DNS query or an HTTP request from a container without starting a process.

It acts like ping, nslookup, wget and nc of BusyBox, which a scenario runs where this module cannot.
"""

import asyncio
import contextlib
import os
import random
from functools import lru_cache
from urllib.parse import quote, urljoin, urlsplit

import dns.rcode

from ..interfaces import Clock, ProgramConnection
from ..model.timed_request import NEEDS_COMMAND, TIMED_OUT, RequestFailure, TimedRequest
from ..stack.client_sockets import ClientConnection, ClientSockets, NoSocket
from ..tasks import TaskScope
from .connection_pool import ConnectionPool, Origin
from .http_response import BadResponse, ResponseReader
from .resolve import NameNotResolved, NameResolver, is_ip_address, reverse_dns_name
from .shared_timeout import SharedTimeout

LOOKUP_GRACE_S = 1.0
"""How much longer than its timeout a ping or a DNS query may wait for a name server."""
REDIRECTS = (300, 301, 302, 303, 307, 308)
REDIRECTS_MAX = 16
"""Both are those of BusyBox's wget, so that a request ends alike with and without a process."""
LINGER_S = 0.1
"""How long to let the server close first. Whoever does holds its port for a minute, and a client has few."""
LOOKUP_FRESH_S = 0.01
"""Kept connections that open within this time share a lookup. In an outage, every request opens one."""
IDEMPOTENT = (b"GET ", b"HEAD ", b"PUT ", b"DELETE ", b"OPTIONS ")
"""These requests are repeated if a server closes a kept connection without a word (RFC 9110, 9.2.2)."""
URLS_REMEMBERED_MAX = 256


class _Failed(Exception):
    """The request has failed, and the text says why."""


class _NeedsProgram(Exception):
    """The URL needs more than plain HTTP, such as TLS or a login."""


class TimedClient:
    """Sends requests through the sockets of one container."""

    def __init__(
        self, sockets: ClientSockets, clock: Clock, rng: random.Random, tasks: TaskScope, idle_max: int
    ) -> None:
        """The client keeps up to ``idle_max`` connections. With 0, each request opens its own."""
        self._sockets, self._clock, self._tasks = sockets, clock, tasks
        self._resolver = NameResolver(sockets, rng)
        self._pool, self._keeps_connections = ConnectionPool(idle_max), idle_max > 0
        self._timeout = SharedTimeout(clock)
        self._lookups: dict[str, tuple[asyncio.Task[str], float]] = {}
        """The latest lookup of each name, and when it began."""

    def close(self) -> None:
        """Close the kept connections."""
        self._pool.close()
        self._timeout.close()

    async def send(self, request: TimedRequest, timeout_s: float) -> RequestFailure | None:
        """Send a request, and return why it has failed; None if it has succeeded. Raises NoSocket."""
        try:
            match request.kind:
                case "ping":
                    await self._ping(request.to, timeout_s)
                case "resolve":
                    await self._resolve(request.to, timeout_s)
                case "fetch":
                    fetch = self._send_message(request) if request.message else self._download(request.to)
                    return await self._timeout.limit(fetch, timeout_s)
        except _Failed as error:
            return RequestFailure("error", str(error))
        except TimeoutError:
            return TIMED_OUT
        except _NeedsProgram:
            return NEEDS_COMMAND
        return None

    async def _address_of(self, name: str, program: str, version: int = 0) -> str:
        try:
            return (await self._resolver.resolve(name, version))[0]
        except NameNotResolved:
            raise _Failed(f"{program}: bad address '{name}'") from None

    async def _ping(self, to: str, timeout_s: float) -> None:
        async with asyncio.timeout(timeout_s + LOOKUP_GRACE_S):
            address = await self._address_of(to, "ping")
        try:
            async with asyncio.timeout(timeout_s):
                await self._sockets.ping(address)
        except TimeoutError:
            raise _Failed("1 packets transmitted, 0 packets received, 100% packet loss") from None
        except OSError as error:
            raise _Failed(f"ping: sendto: {_reason(error)}") from None

    async def _resolve(self, to: str, timeout_s: float) -> None:
        settings, error = self._resolver.read_settings(), ""
        if is_ip_address(to):
            kind, names = "PTR", [reverse_dns_name(to)]
        else:
            kind, names = "A", settings.names_to_try(to)
        async with asyncio.timeout(timeout_s + LOOKUP_GRACE_S):
            for name in names:
                if (response := await self._resolver.query(name, kind, settings.servers)) is None:
                    raise _Failed(";; connection timed out; no servers could be reached")
                if response.rcode() == dns.rcode.NOERROR:
                    return
                error = f"** server can't find {name}: {dns.rcode.to_text(response.rcode())}"
        raise _Failed(error)

    async def _send_message(self, request: TimedRequest) -> RequestFailure | None:
        origin, _ = _split_url(request.to, keeps_connection=self._keeps_connections)
        response, error = await self._exchange(origin, request.message.encode(), "nc")
        if not response.status:
            raise _Failed("the connection ended without an HTTP response")
        if response.status not in request.statuses:
            return RequestFailure("status", response.status_line)
        if error:
            raise _Failed("the connection ended in the middle of the response")
        return None

    async def _download(self, url: str) -> None:
        for _ in range(REDIRECTS_MAX):
            origin, message = _split_url(url, keeps_connection=self._keeps_connections)
            response, error = await self._exchange(origin, message, "wget")
            if response.status in REDIRECTS and (location := response.headers.get("location")):
                try:
                    url = urljoin(url, location)
                except ValueError:
                    raise _NeedsProgram from None
                continue
            if response.status >= 300:
                error = f"server returned error: {response.status_line}"
            if error:
                raise _Failed(f"wget: {error}")
            return
        raise _Failed("wget: too many redirections")

    async def _exchange(self, origin: Origin, message: bytes, program: str) -> tuple[ResponseReader, str]:
        """Send a request, and read the response. Return it, and why it is not whole."""
        if (kept := self._pool.take(origin)) is not None:
            response, error = await self._exchange_on(kept, origin, message)
            if response.has_begun or not message.startswith(IDEMPOTENT):
                return response, error
        return await self._exchange_on(await self._connect(*origin, program), origin, message)

    async def _exchange_on(
        self, stream: ClientConnection, origin: Origin, message: bytes
    ) -> tuple[ResponseReader, str]:
        response, is_whole = ResponseReader(stream, is_head=message.startswith(b"HEAD ")), False
        try:
            with contextlib.suppress(OSError):  # a server may answer and close without reading the whole body
                await stream.write(message)
            await response.read_head()
            while await response.read():
                pass
            is_reusable = self._keeps_connections and await response.prepare_reuse()
            is_whole = True
        except BadResponse as error:
            return response, str(error)
        except OSError as error:
            step = "read error" if response.status else "error getting response"
            return response, f"{step}: {_reason(error)}"
        finally:
            if not is_whole:
                stream.close()
        if is_reusable:
            self._pool.keep(origin, stream)
        else:
            ending = self._tasks.start(_wait_for_end(stream), "end of a request")
            ending.add_done_callback(lambda _: stream.close())
        return response, ""

    async def _shared_address_of(self, host: str, program: str) -> str:
        """Look up a name, unless another connection has just begun to."""
        now = self._clock.now()
        self._lookups = {name: one for name, one in self._lookups.items() if now - one[1] < LOOKUP_FRESH_S}
        if host not in self._lookups:
            lookup = self._tasks.start(self._address_of(host, program), "lookup", raises=(_Failed, NoSocket))
            self._lookups[host] = lookup, now
        lookup = self._lookups[host][0]
        await asyncio.wait([lookup])
        if isinstance(error := lookup.exception(), _Failed):
            raise _Failed(*error.args)  # a shared exception would collect the tracebacks of all its requests
        return lookup.result()

    async def _connect(self, host: str, port: int, program: str) -> ClientConnection:
        look_up = self._shared_address_of if self._keeps_connections else self._address_of
        address = await look_up(host, program)
        try:
            try:
                return await self._sockets.connect(address, port)
            except OSError:
                if ":" not in address:
                    raise
                # Many servers listen only on IPv4, although their name has both addresses, as localhost has.
                with contextlib.suppress(_Failed):
                    address = await self._address_of(host, program, 4)
                if ":" in address:
                    raise
                return await self._sockets.connect(address, port)
        except OSError as error:
            raise _Failed(f"{program}: can't connect to remote host ({address}): {_reason(error)}") from None


@lru_cache(URLS_REMEMBERED_MAX)
def _split_url(text: str, *, keeps_connection: bool) -> tuple[Origin, bytes]:
    """Return the host and the port of a URL, and the request that gets it. Raises _NeedsProgram."""
    try:
        url = urlsplit(text)
        port = 80 if url.port is None else url.port
    except ValueError:
        raise _NeedsProgram from None
    if url.scheme != "http" or not url.hostname or url.username is not None:
        raise _NeedsProgram
    target = quote((url.path or "/") + (url.query and f"?{url.query}"), safe="%/?:@!$&'()*+,;=[]{}|^")
    connection = "keep-alive" if keeps_connection else "close"
    head = (
        f"GET {target} HTTP/1.1\r\nHost: {url.netloc}\r\nUser-Agent: Wget\r\nConnection: {connection}\r\n\r\n"
    )
    return (url.hostname, port), head.encode()


async def _wait_for_end(stream: ProgramConnection) -> None:
    with contextlib.suppress(OSError):  # TimeoutError is one, too
        async with asyncio.timeout(LINGER_S):
            await stream.read()


def _reason(error: OSError) -> str:
    return os.strerror(error.errno) if error.errno else str(error)
