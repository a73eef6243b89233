"""HTTP to other machines, through the user's proxy if there is one."""

from __future__ import annotations

import functools
import os
import socket
import ssl
import urllib.request
from collections.abc import AsyncGenerator
from typing import Any

import aiohttp
from yarl import URL

from shoal.node.edge.internet import check_foreign
from shoal.node.errors import Failed

CONNECT_S = 10.0
STALL_S = 20.0
"""A server that is silent for so long has failed."""
BROKEN = (aiohttp.ClientError, TimeoutError)


@functools.cache
def _authorities() -> ssl.SSLContext:
    """Trust whom this machine trusts. `shoal up` has put their file aside, to start faster."""
    context = ssl.create_default_context()
    if file := os.environ.get("SHOAL_SSL_CERT_FILE"):
        context.load_verify_locations(file)
    return context


def new_session(**connector: Any) -> aiohttp.ClientSession:
    """Make a client. It leaves data as they are: a digest is that of the compressed bytes."""
    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(ssl=_authorities(), **connector),
        timeout=aiohttp.ClientTimeout(connect=CONNECT_S, sock_read=STALL_S),
        headers={"User-Agent": "shoal", "Accept-Encoding": "identity"},
        auto_decompress=False,
        read_bufsize=1 << 20,
    )


def is_loopback(host: str) -> bool:
    """Whether a name or address means this machine."""
    return host == "localhost" or (host.startswith("127.") and host.replace(".", "").isdecimal())


def proxy_for(url: URL) -> str | None:
    """The proxy that HTTPS_PROXY, HTTP_PROXY and NO_PROXY name."""
    if is_loopback(url.host or "") or urllib.request.proxy_bypass(url.host or ""):
        return None
    return urllib.request.getproxies().get(url.scheme)


def reason_of(error: BaseException) -> str:
    """Say in a few words why a connection has failed."""
    if isinstance(error, aiohttp.ClientConnectorDNSError):
        return "its name is not found"
    if isinstance(error, aiohttp.ClientConnectorCertificateError):
        return f"its certificate is not trusted ({getattr(error.certificate_error, 'verify_message', '')})"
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


async def download(url: str) -> AsyncGenerator[bytes, None]:
    """Fetch a file for a Dockerfile. Like a container, it does not reach this machine. Raises Failed."""

    def open_socket(found: aiohttp.AddrInfoType) -> socket.socket:
        if proxy is None:
            check_foreign(str(found[4][0]))
        return socket.socket(*found[:3])

    try:
        proxy = proxy_for(URL(url))
        async with (
            new_session(socket_factory=open_socket, family=socket.AF_INET) as session,
            session.get(url, proxy=proxy, raise_for_status=True) as response,
        ):
            async for piece in response.content.iter_any():
                yield piece
    except (*BROKEN, ValueError) as error:
        raise Failed(f"cannot download {url}: {reason_of(error)}") from None
