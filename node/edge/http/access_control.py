"""Protects a node's HTTP servers from unauthenticated callers and from cross-origin requests.

Connections are limited in number and duration, and malformed requests are not logged. A web page can make the
browser send requests to any address of this machine. A node refuses such requests. Each row below shows a
request header and the reason for refusing it:

    Origin: http://evil.example     the page comes from another server
    Host: evil.example              the page's own name now leads to this machine (DNS rebinding)

Programs, such as the docker command, send no Origin, or the address that they call. They call a machine by
its address, or by a name that nobody can register.
"""

import asyncio
import contextlib
import ipaddress
import logging
import ssl
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from aiohttp import web

from shoal.system.machine import timeouts

from ...config import AUTHORITIES, CERTIFICATE, KEY
from ...errors import Forbidden

CONNECTIONS_MAX = 32
CONNECTION_S = 15.0
"""How long a connection may last: longer ones would keep others out."""
PRIVATE = (".localhost", ".internal")
"""Suffixes that never exist in the public DNS (RFC 6761 section 6.3; ICANN resolution 2024.07.29.06)."""

SILENT = logging.getLogger(__name__)
"""A logger without output. aiohttp would log every malformed request; a 400 for the client is enough."""
SILENT.addHandler(logging.NullHandler())
SILENT.propagate = False


def accept_connection(http: web.Server) -> asyncio.Protocol:
    """Return the asyncio protocol for a new HTTP connection, which is closed after CONNECTION_S seconds.

    If the server has too many connections already, the protocol closes the new connection at once.
    """
    if len(http.connections) >= CONNECTIONS_MAX:
        return _RejectingProtocol()
    handler = http()
    asyncio.get_running_loop().call_later(CONNECTION_S * timeouts.timeout_scale_factor(), handler.force_close)
    return handler


class _RejectingProtocol(asyncio.Protocol):
    """Closes a connection at once."""

    def connection_made(self, transport: Any) -> None:
        transport.abort()


def check_origin(headers: Mapping[str, str], own_name: str = "") -> None:
    """Reject HTTP requests that a malicious web page could have sent through the user's browser.

    Raises Forbidden for a cross-origin request, or if the Host header has a public domain name other than
    ``own_name`` (DNS rebinding).
    """
    host, origin = headers.get("Host", ""), headers.get("Origin")
    if origin is not None and origin.partition("://")[2] != host:
        raise Forbidden(f"web pages are not answered here, and this request is from one of {origin}")
    name = host.lower() if host.startswith("[") else host.lower().partition(":")[0]
    if "." not in name or name == own_name.lower() or name.endswith(PRIVATE) or _is_ipv4_address(name):
        return
    raise Forbidden(f'"{name}" can be a name of anybody: call this machine by its address')


def _is_ipv4_address(name: str) -> bool:
    """Return whether a string is a valid IPv4 address."""
    try:
        ipaddress.IPv4Address(name)
    except ValueError:
        return False
    return True


def tls_server_context(
    directory: Path, *, verifies_clients: bool = False, protocols: tuple[str, ...] = ()
) -> ssl.SSLContext:
    """Return a TLS server context that reloads the directory's certificate at each handshake.

    With ``verifies_clients``, clients need a certificate from the same CA. ``protocols`` are the ALPN names
    that clients can choose (RFC 7301). Raises OSError.
    """

    def load_context() -> ssl.SSLContext:
        context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        context.load_cert_chain(directory / CERTIFICATE, directory / KEY)
        if protocols:
            context.set_alpn_protocols(protocols)
        if verifies_clients:
            context.load_verify_locations(directory / AUTHORITIES)
            context.verify_mode = ssl.CERT_REQUIRED
        return context

    def reload_certificate(connection: Any, _name: str | None, _before: ssl.SSLContext) -> None:
        with contextlib.suppress(OSError):  # half written: keep the former files
            connection.context = load_context()

    first = load_context()
    first.sni_callback = reload_certificate
    return first
