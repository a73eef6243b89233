"""Sends a ping, a DNS query or an HTTP request from a container without starting a process, and times it.

It acts like ping, nslookup, wget and nc of BusyBox, which a scenario runs where this module cannot.
"""

import asyncio
import contextlib
import os
import random
from urllib.parse import quote, urljoin, urlsplit

import dns.rcode
import msgspec

from ..interfaces import Clock, ProgramConnection
from ..model.timed_request import TimedRequest, TimedResult
from ..stack.client_sockets import ClientSockets, NoSocket
from ..tasks import TaskScope
from .http_response import BadResponse, ResponseReader
from .resolve import NameNotResolved, NameResolver, is_ip_address, reverse_dns_name

LOOKUP_GRACE_S = 1.0
"""How much longer than its timeout a ping or a DNS query may wait for a name server."""
REDIRECTS = (300, 301, 302, 303, 307, 308)
REDIRECTS_MAX = 16
"""Both are those of BusyBox's wget, so that a request ends alike with and without a process."""
LINGER_S = 0.1
"""How long to let the server close first. Whoever does holds its port for a minute, and a client has few."""


class _Failed(Exception):
    """The request has failed, and the text says why."""


class _NeedsProgram(Exception):
    """The URL needs more than plain HTTP, such as TLS or a login."""


class TimedClient:
    """Sends requests through the sockets of one container."""

    def __init__(self, sockets: ClientSockets, clock: Clock, rng: random.Random, tasks: TaskScope) -> None:
        self._sockets, self._clock, self._tasks = sockets, clock, tasks
        self._resolver = NameResolver(sockets, rng)

    async def send(self, request: TimedRequest) -> TimedResult:
        """Send a request, and return its result with the time from its lookup to the end of its answer."""
        send = {"ping": self._ping, "resolve": self._resolve, "fetch": self._fetch}[request.kind]
        began = self._clock.now()
        try:
            result = await send(request)
        except _Failed as error:
            result = TimedResult(error=str(error))
        except TimeoutError:
            result = TimedResult(is_timeout=True)
        except NoSocket:
            result = TimedResult(needs_command="now")
        except _NeedsProgram:
            result = TimedResult(needs_command="always")
        return msgspec.structs.replace(result, id=request.id, began=began, took_s=self._clock.now() - began)

    async def _address_of(self, name: str, program: str, version: int = 0) -> str:
        try:
            return (await self._resolver.resolve(name, version))[0]
        except NameNotResolved:
            raise _Failed(f"{program}: bad address '{name}'") from None

    async def _ping(self, request: TimedRequest) -> TimedResult:
        async with asyncio.timeout(request.timeout_s + LOOKUP_GRACE_S):
            address = await self._address_of(request.to, "ping")
        try:
            async with asyncio.timeout(request.timeout_s):
                await self._sockets.ping(address)
        except TimeoutError:
            raise _Failed("1 packets transmitted, 0 packets received, 100% packet loss") from None
        except OSError as error:
            raise _Failed(f"ping: sendto: {_reason(error)}") from None
        return TimedResult()

    async def _resolve(self, request: TimedRequest) -> TimedResult:
        settings, error = self._resolver.read_settings(), ""
        if is_ip_address(request.to):
            kind, names = "PTR", [reverse_dns_name(request.to)]
        else:
            kind, names = "A", settings.names_to_try(request.to)
        async with asyncio.timeout(request.timeout_s + LOOKUP_GRACE_S):
            for name in names:
                if (response := await self._resolver.query(name, kind, settings.servers)) is None:
                    raise _Failed(";; connection timed out; no servers could be reached")
                if response.rcode() == dns.rcode.NOERROR:
                    return TimedResult()
                error = f"** server can't find {name}: {dns.rcode.to_text(response.rcode())}"
        raise _Failed(error)

    async def _fetch(self, request: TimedRequest) -> TimedResult:
        async with asyncio.timeout(request.timeout_s):
            if not request.message:
                return await self._download(request.to)
            host, port, _ = _split_url(request.to)
            response, error = await self._exchange(host, port, request.message, "nc")
        if not response.status:
            raise _Failed("the connection ended without an HTTP response")
        error = error and "the connection ended in the middle of the response"
        return TimedResult(status_line=response.status_line, error=error)

    async def _download(self, url: str) -> TimedResult:
        for _ in range(REDIRECTS_MAX):
            response, error = await self._exchange(*_split_url(url), "wget")
            if response.status in REDIRECTS and (location := response.headers.get("location")):
                try:
                    url = urljoin(url, location)
                except ValueError:
                    raise _NeedsProgram from None
                continue
            if response.status >= 300:
                error = f"server returned error: {response.status_line}"
            return TimedResult(status_line=response.status_line, error=error and f"wget: {error}")
        raise _Failed("wget: too many redirections")

    async def _exchange(self, host: str, port: int, message: str, program: str) -> tuple[ResponseReader, str]:
        """Send a request on a new connection, and read the response. Return it, and why it is not whole."""
        stream = await self._connect(host, port, program)
        response = ResponseReader(stream, is_head=message.startswith("HEAD "))
        with contextlib.ExitStack() as opened:
            opened.callback(stream.close)
            with contextlib.suppress(OSError):  # a server may answer and close without reading the whole body
                await stream.write(message.encode())
            try:
                await response.read_head()
                while await response.read():
                    pass
            except BadResponse as error:
                return response, str(error)
            except OSError as error:
                step = "read error" if response.status else "error getting response"
                return response, f"{step}: {_reason(error)}"
            close = opened.pop_all().close
            self._tasks.start(_wait_for_end(stream), "end of a request").add_done_callback(lambda _: close())
        return response, ""

    async def _connect(self, host: str, port: int, program: str) -> ProgramConnection:
        address = await self._address_of(host, program)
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


def _split_url(text: str) -> tuple[str, int, str]:
    """Return the host and the port of a URL, and the request that gets it. Raises _NeedsProgram."""
    try:
        url = urlsplit(text)
        port = 80 if url.port is None else url.port
    except ValueError:
        raise _NeedsProgram from None
    if url.scheme != "http" or not url.hostname or url.username is not None:
        raise _NeedsProgram
    target = quote((url.path or "/") + (url.query and f"?{url.query}"), safe="%/?:@!$&'()*+,;=[]{}|^")
    head = f"GET {target} HTTP/1.1\r\nHost: {url.netloc}\r\nUser-Agent: Wget\r\nConnection: close\r\n\r\n"
    return url.hostname, port, head


async def _wait_for_end(stream: ProgramConnection) -> None:
    with contextlib.suppress(OSError):  # TimeoutError is one, too
        async with asyncio.timeout(LINGER_S):
            await stream.read()


def _reason(error: OSError) -> str:
    return os.strerror(error.errno) if error.errno else str(error)
