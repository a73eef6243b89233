"""Makes HTTP requests to other machines, through the user's proxy if there is one."""

import functools
import os
import re
import socket
import ssl
from collections.abc import AsyncGenerator, Sequence
from contextvars import ContextVar
from typing import Any

import aiohttp
from aiohttp.abc import ResolveResult
from aiohttp.connector import Connection
from yarl import URL

from shoal.system.machine import timeouts

from ...errors import Failed
from ...images.content import Notify
from ...model.reference import is_loopback
from ..sockets.internet import OWN_ADDRESS, require_remote_address
from . import retries
from .proxies import InvalidProxySetting, proxy_for

CONNECT_S = 10.0
BROKEN = (aiohttp.ClientError, TimeoutError)
_may_be_here = ContextVar("may_be_here", default=False)
"""Whether this task's request may connect to this machine. The resolver is not passed the request."""


class RequestBlocked(aiohttp.ClientError):
    """Raised if an HTTP request targets the local machine, or is redirected from HTTPS to plain HTTP."""


@functools.cache
def _tls_context_with_system_cas() -> ssl.SSLContext:
    """Return a TLS client context that trusts the system's certificate authorities.

    It also trusts the CA file named by the environment variable SHOAL_SSL_CERT_FILE. `shoal up` uses this
    variable so that nodes load the file on demand rather than at startup.
    """
    context = ssl.create_default_context()
    # Accept what Go accepts, in every Python: a CA without keyUsage, and an intermediate CA as the anchor.
    context.verify_flags = context.verify_flags & ~ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN
    if file := os.environ.get("SHOAL_SSL_CERT_FILE"):
        context.load_verify_locations(file)
    return context


def new_http_session(named: Sequence[str] = (), *, verifies: bool = True) -> aiohttp.ClientSession:
    """Create an HTTP session for talking to registries and downloading files.

    For safety, it refuses to connect to this machine, except for the user-supplied URLs in ``named``. It does
    not decompress responses, because digests are computed over the compressed bytes. Only connecting has a
    timeout; retries.py adds timeouts for responses.
    """
    return aiohttp.ClientSession(
        connector=_GuardedConnector(named, verifies and _tls_context_with_system_cas()),
        cookie_jar=aiohttp.DummyCookieJar(),  # with its session cookie, Harbor demands a CSRF token
        middlewares=[_refuse_redirect_to_plain_http],
        timeout=aiohttp.ClientTimeout(connect=CONNECT_S * timeouts.timeout_scale_factor()),
        headers={"User-Agent": "shoal", "Accept-Encoding": "identity"},
        requote_redirect_url=False,
        auto_decompress=False,
        read_bufsize=1 << 20,
    )


class _GuardedConnector(aiohttp.TCPConnector):
    """Connects to this machine only on behalf of the user's own URLs in ``named``. Raises RequestBlocked.

    aiohttp asks it again for each redirect.
    """

    def __init__(self, named: Sequence[str], tls: ssl.SSLContext | bool) -> None:
        # An answer that was cached for an allowed request must not serve another request.
        super().__init__(ssl=tls, resolver=_RemoteResolver(), use_dns_cache=False)
        self._named = named

    async def connect(self, req: aiohttp.ClientRequest, *arguments: Any, **options: Any) -> Connection:
        host = req.url.host or ""
        is_chosen = any(
            is_loopback(chosen.host or "") or (chosen.scheme, chosen.host) == (req.url.scheme, host)
            for chosen in map(URL, self._named)
        )
        # The resolver gets neither a numeric address, nor a name that the proxy looks up.
        if not is_chosen and _is_localhost_or_own_ip(host, has_proxy=req.proxy is not None):
            raise RequestBlocked(OWN_ADDRESS)
        _may_be_here.set(is_chosen or req.proxy is not None)
        return await super().connect(req, *arguments, **options)


class _RemoteResolver(aiohttp.ThreadedResolver):
    """Leaves this machine's addresses out of an answer. Raises RequestBlocked if no other address is left."""

    async def resolve(self, *arguments: Any, **options: Any) -> list[ResolveResult]:
        found = await super().resolve(*arguments, **options)
        if _may_be_here.get():
            return found
        if remote := [result for result in found if not _is_localhost_or_own_ip(result["host"])]:
            return remote
        raise RequestBlocked(OWN_ADDRESS)


async def _refuse_redirect_to_plain_http(
    request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType
) -> aiohttp.ClientResponse:
    response = await send(request)
    target = response.headers.get("Location") or response.headers.get("URI") or ""
    is_redirect_from_https = response.url.scheme == "https" and response.status // 100 == 3
    if is_redirect_from_https and URL(target).scheme not in ("", "https"):
        response.close()
        raise RequestBlocked("it redirects from HTTPS to plain HTTP, which is refused")
    return response


def _is_localhost_or_own_ip(host: str, *, has_proxy: bool = False) -> bool:
    """Whether ``host`` is "localhost", or looks like an IP address and is not that of another machine.

    No DNS lookup is made.
    """
    try:
        require_remote_address(str(socket.getaddrinfo(host, 0, flags=socket.AI_NUMERICHOST)[0][4][0]))
    except socket.gaierror:
        return is_loopback(host.rstrip(".")) or ":" in host or host.replace(".", "").isdigit()
    except OSError as error:  # a proxy may reach an address to which this machine has no route
        return isinstance(error, PermissionError) or not has_proxy
    return False


def parse_url_verbatim(text: str) -> URL:
    """Parse a URL without normalizing it, since a signature may cover its spelling. Raises ValueError."""
    return URL(text, encoded=re.fullmatch("[!-~]*", text) is not None)


def describe_connection_error(error: BaseException) -> str:
    """Return a short message for a failed connection."""
    if isinstance(error, RequestBlocked | InvalidProxySetting | retries.NoResponseError):
        return str(error)
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return "its name is not found"
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        detail = getattr(error.certificate_error, "verify_message", "")
        return f"its certificate is not trusted ({detail}); SSL_CERT_FILE can name its CA"
    if isinstance(error, aiohttp.ClientSSLError):
        return "it does not speak HTTPS; the setting insecure_registries permits HTTP"
    if isinstance(error, aiohttp.ClientConnectorError):
        return (
            "connection refused"
            if isinstance(error.os_error, ConnectionRefusedError)
            else str(error.strerror)
        )
    if isinstance(error, aiohttp.ClientResponseError):
        return f"it answers {error.status} {error.message[:100]!r}"
    if isinstance(error, ValueError):
        return "an address is not valid"
    return "it has stopped answering" if isinstance(error, TimeoutError) else "the connection was cut"


async def download(url: str, notify: Notify = retries.discard_progress_message) -> AsyncGenerator[bytes]:
    """Download a URL for a Dockerfile's ADD, and yield the content in chunks. Raises Failed.

    URLs that lead to this machine are refused.
    """
    try:
        place = parse_url_verbatim(url)
        async with new_http_session() as session:
            async with retries.response_timeout(retries.FIRST_BYTE_S, notify):
                response = await session.get(place, proxy=proxy_for(place), raise_for_status=True)
            async with response:
                async for piece in retries.body_chunks(response, notify):
                    yield piece
    except (*BROKEN, ValueError) as error:
        raise Failed(f"cannot download {url}: {describe_connection_error(error)}") from None
