"""Serves the gRPC calls of other nodes and of clients."""

import errno
import socket
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any

import grpc

from shoal.system.machine import timeouts

from ...errors import Unavailable
from ..tls.authorization import AuthorizationInterceptor
from .channels import HANDSHAKE_S, KEEPALIVE_MS

REQUEST_BYTES_MAX = 64 * 1024
CALLS_MAX = 256
"""Concurrent calls; more are refused with RESOURCE_EXHAUSTED."""
STREAMS_PER_CONNECTION_MAX = 64
CONNECTIONS_MAX = 512
"""Further connections are closed at once, because any local user can connect and use up file descriptors."""

OPTIONS = (
    ("grpc.so_reuseport", 0),  # two nodes on one port would take each other's calls: an error instead
    ("grpc.max_receive_message_length", REQUEST_BYTES_MAX),
    ("grpc.max_send_message_length", -1),  # bounded by the tables that answers are made of
    ("grpc.max_concurrent_streams", STREAMS_PER_CONNECTION_MAX),
    ("grpc.max_metadata_size", 8 * 1024),
    # Detects callers that are gone without closing, and lets callers check this node in the same way.
    ("grpc.keepalive_time_ms", KEEPALIVE_MS),
    ("grpc.keepalive_timeout_ms", round(5_000 * timeouts.timeout_scale_factor())),
    ("grpc.http2.min_recv_ping_interval_without_data_ms", 5_000),
)

Services = Mapping[Callable[[Any, Any], None], object]
"""Services, each with the generated function that adds it to a server."""


@dataclass(eq=False, repr=False)
class RpcServer:
    """Serves the gRPC services of a node on one port."""

    _address: str
    _port: int
    _services: Services
    _admission: AuthorizationInterceptor | None = None
    """Authorizes callers by their certificates. With None, the server accepts all callers, without TLS."""
    _server: Any = field(init=False, default=None)

    async def start(self) -> None:
        """Start to answer calls. Raises Unavailable, with advice, if the port cannot be opened."""
        admission = self._admission
        limits = (
            ("grpc.max_allowed_incoming_connections", CONNECTIONS_MAX),
            ("grpc.server_handshake_timeout_ms", int(HANDSHAKE_S * timeouts.timeout_scale_factor() * 1000)),
        )
        server = grpc.aio.server(
            options=OPTIONS + limits,
            maximum_concurrent_rpcs=CALLS_MAX,
            interceptors=() if admission is None else (admission,),
        )
        for register, service in self._services.items():
            register(service, server)
        place = f"{self._address}:{self._port}"
        try:
            if admission is None:
                server.add_insecure_port(place)
            else:
                server.add_secure_port(place, admission.credentials.grpc_server_credentials())
        except RuntimeError as error:
            raise Unavailable(_explain_bind_failure(self._address, self._port)) from error
        await server.start()
        self._server = server

    async def stop(self, grace_s: float) -> None:
        """Take no more calls, and give running calls ``grace_s`` seconds to end."""
        if self._server is not None:
            server, self._server = self._server, None
            await server.stop(grace_s)


def _explain_bind_failure(address: str, port: int) -> str:
    """Explain why a port cannot be opened. gRPC gives no reason, so this tries to bind the port again."""
    with socket.socket() as attempt:
        attempt.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            attempt.bind((address, port))
            attempt.listen()
        except OSError as error:
            if error.errno == errno.EADDRINUSE:
                return (
                    f"TCP port {port} of {address} is in use: stop what uses it"
                    f" (see `ss -ltnp src {address}`), or give the host another underlay_address"
                )
            return f"cannot open TCP port {port} of {address}: {error.strerror}"
    return f"cannot open TCP port {port} of {address}: try again"
