"""Issues certificates to joining nodes over HTTPS. Clients need no certificate to connect.

Each row below shows an HTTP route and what it returns:

    GET  /authority      the authority's certificate, which the token's fingerprint names
    POST /certificate    a JoinRequest --> JoinResponse: the certificate, the role, where the store is

It runs on managers that hold the CA's key. Anybody can connect, so body size, connections and failed attempts
are limited.
"""

import asyncio
from ipaddress import AddressValueError, IPv4Address
from pathlib import Path

import msgspec
from aiohttp import web

from shoal.system.decoding import prepared
from shoal.system.machine import timeouts

from ...config import AUTHORITIES, AUTHORITY_KEY, NodeConfig
from ...errors import Conflict, InvalidParameter, NodeError, Unavailable
from ...interfaces import Clock, Telemetry
from ...model.join_token import ca_certificate_fingerprint
from ...swarm.joining import JoinRequest, JoinResponse
from ...swarm.swarm import Swarm
from ...tasks import start_task
from ..tls import x509
from . import access_control
from .access_control import tls_server_context

BODY_BYTES_MAX = 16 * 1024
BODY_S = 5.0
REFUSALS_MAX = 10
"""Failed requests from one address within REFUSALS_S seconds; further requests get status 429."""
REFUSALS_S = 60.0
OFFER_AGAIN_S = 1.0
CALLERS_MAX = 1024
"""Number of addresses whose refusals are counted."""


class JoinServer:
    """Gives certificates to new nodes that have a join token."""

    def __init__(self, config: NodeConfig, swarm: Swarm, clock: Clock, telemetry: Telemetry) -> None:
        """Load the CA's certificate and key. Raises Unavailable if they cannot be used."""
        assert config.authority is not None
        self._config = config
        self._swarm = swarm
        self._clock = clock
        self._telemetry = telemetry
        self._authority = _load_key_pair(config.authority)
        self._refusals: dict[str, list[float]] = {}
        self._offering: asyncio.Task[None] | None = None
        self._listening: asyncio.Server | None = None
        self._http = web.Server(self._handle_request, access_log=None, logger=access_control.SILENT)

    async def start(self) -> None:
        """Create the swarm's join tokens in the background, and start to listen. Raises OSError."""
        self._offering = start_task(self._create_join_tokens(), "join tokens")
        assert self._config.certificates is not None
        self._listening = await asyncio.get_running_loop().create_server(
            lambda: access_control.accept_connection(self._http),
            self._config.listens_at,
            self._config.join_port,
            ssl=tls_server_context(self._config.certificates),
            ssl_handshake_timeout=BODY_S * timeouts.timeout_scale_factor(),
        )

    async def _create_join_tokens(self) -> None:
        """Create the join tokens if there are none, retrying until the store is writable."""
        while True:
            try:
                return await self._swarm.ensure_join_tokens(
                    ca_certificate_fingerprint(self._authority.certificate)
                )
            except Unavailable:
                await self._clock.sleep(OFFER_AGAIN_S)

    async def stop(self) -> None:
        """Stop the HTTPS server, and cancel the creation of join tokens if it is still running."""
        if self._offering is not None:
            self._offering.cancel()
        if self._listening is not None:
            self._listening.close()
        await self._http.shutdown(0)

    # -- one request ------------------------------------------------------------------------------

    async def _handle_request(self, request: web.BaseRequest) -> web.StreamResponse:
        match request.method, request.path:
            case "GET", "/authority":
                return web.Response(body=self._authority.certificate)
            case "POST", "/certificate":
                return await self._handle_certificate_request(request)
        return web.Response(status=404)

    async def _handle_certificate_request(self, request: web.BaseRequest) -> web.Response:
        caller = request.remote or ""
        try:
            self._check_rate_limit(caller)
            async with timeouts.timeout(BODY_S):
                asked = await _read_request(request)
            self._check_rate_limit(caller)  # other requests of this caller may have failed meanwhile
            welcome = await self._issue_certificate(asked)
        except _RateLimitExceeded as error:
            return _error_response(429, str(error))
        except (NodeError, TimeoutError) as error:
            self._record_failed_join(caller)
            self._telemetry.emit("join.refused", caller=caller, reason=str(error) or "too slow")
            return _error_response(
                409 if isinstance(error, Conflict) else 400, str(error) or "the request came too slowly"
            )
        self._telemetry.emit("join.welcomed", caller=caller, name=asked.name, role=welcome.role)
        return web.Response(body=msgspec.json.encode(welcome), content_type="application/json")

    def _recent_failed_join_times(self, caller: str) -> list[float]:
        now = self._clock.now()
        return [at for at in self._refusals.get(caller, ()) if now - at < REFUSALS_S]

    def _check_rate_limit(self, caller: str) -> None:
        if len(self._recent_failed_join_times(caller)) >= REFUSALS_MAX:
            raise _RateLimitExceeded(f"too many wrong attempts from {caller}: wait a minute")

    def _record_failed_join(self, caller: str) -> None:
        refusals = [*self._recent_failed_join_times(caller), self._clock.now()]
        self._refusals.pop(caller, None)
        while len(self._refusals) >= CALLERS_MAX:
            del self._refusals[next(iter(self._refusals))]
        self._refusals[caller] = refusals

    async def _issue_certificate(self, asked: JoinRequest) -> JoinResponse:
        """Sign a certificate for a new node. Raises InvalidParameter, Conflict, Unavailable."""
        role = self._swarm.validate_join_request(asked)
        try:
            IPv4Address(asked.address)
            subject = x509.CertificateSubject(asked.name, role, (), (asked.address,))
            certificate = x509.sign_certificate(
                self._authority, asked.signing_request.encode(), subject, self._clock.wall()
            )
        except (x509.BadCertificate, AddressValueError) as error:
            raise InvalidParameter(str(error)) from None
        await self._swarm.reserve_node_name(asked)
        return JoinResponse(certificate.decode(), role, self._config.store)


class _RateLimitExceeded(Exception):
    """A caller has made too many failed requests."""


async def _read_request(request: web.BaseRequest) -> JoinRequest:
    body = b""
    async for piece in request.content.iter_any():
        body += piece
        if len(body) > BODY_BYTES_MAX:
            raise InvalidParameter(f"the request has more than {BODY_BYTES_MAX} bytes")
    try:
        return msgspec.json.decode(body, type=prepared(JoinRequest))
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise InvalidParameter(f"this is no request to join: {error}") from None


def _error_response(status: int, message: str) -> web.Response:
    return web.json_response({"message": message}, status=status)


def _load_key_pair(authority: Path) -> x509.KeyPair:
    """Load the CA's certificate and key. Raises Unavailable if they are missing or do not match."""
    reason = f"{AUTHORITY_KEY} is not the key of {AUTHORITIES}"
    try:
        key_pair = x509.KeyPair(
            (authority / AUTHORITIES).read_bytes(), (authority / AUTHORITY_KEY).read_bytes()
        )
        if x509.key_matches_certificate(key_pair):
            return key_pair
    except (OSError, x509.BadCertificate) as error:
        reason = str(error)
    raise Unavailable(f"the authority in {authority}, by which others are let in, is of no use: {reason}")
