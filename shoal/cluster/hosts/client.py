"""Calls a host on another machine, through its operator port (protocol.py)."""

import socket
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import ExitStack
from typing import Any

import msgspec

from shoal.cluster.hosts import protocol
from shoal.cluster.hosts.clock import ClockReading, HostClock
from shoal.cluster.hosts.protocol import Request, Response
from shoal.cluster.record import ClusterTimedOut, NodeEntry, operator_certificates
from shoal.node.errors import TimedOut
from shoal.system.decoding import prepared
from shoal.system.machine import timeouts

ANSWER_S = 15.0
SLOW_METHODS = ("kill", "restart")
"""They wait for processes, each time for up to timeouts.HANG_S."""
RETRY_S = 30.0
"""For so long after a timeout, calls fail at once. They block a caller that serves other hosts, too."""


class HostUnreachable(ClusterTimedOut, TimedOut):
    """A host's operator port does not answer. In a run, that is never the failure of the user's program."""


class HostConnections:
    """The connections of one command to one host. Several threads may call at once."""

    def __init__(self, entry: NodeEntry, clock: HostClock) -> None:
        self._entry, self._clock = entry, clock
        self._idle: list[ssl.SSLSocket] = []
        self._session: ssl.SSLSocket | None = None
        """The connection for all parts but the power. The host keeps their state until it ends."""
        self._session_lock = threading.Lock()
        self._is_session_lost = False
        self._retry_at = 0.0
        self.failure = entry.no_access
        """Why a call has not reached the host; "" if all have."""

    def call(self, request: Request) -> Any:
        """Return the result of a call. Raises the call's own error, or HostUnreachable."""
        if self._entry.no_access or time.monotonic() < self._retry_at:
            raise HostUnreachable(self.failure)
        try:
            response = (
                self._call_alone(request) if request.part == "power" else self._call_in_session(request)
            )
        except (OSError, msgspec.DecodeError) as error:
            if isinstance(error, TimeoutError):
                self._retry_at = time.monotonic() + RETRY_S
            self.failure = self.failure or describe_unreachable_host(self._entry, error)
            raise HostUnreachable(self.failure) from None
        return protocol.result_of(request, response)

    def close(self) -> None:
        """Close all connections."""
        self._is_session_lost = True
        for connection in filter(None, (self._session, *self._idle)):
            connection.close()
        self._idle.clear()

    def _call_alone(self, request: Request) -> Response:
        """Call on a connection that nobody else waits for, because a restart takes seconds."""
        try:
            connection = self._idle.pop()
        except IndexError:
            connection = self._connect()
        response = self._exchange(connection, request)
        self._idle.append(connection)
        return response

    def _call_in_session(self, request: Request) -> Response:
        with self._session_lock:
            if self._is_session_lost:
                raise HostUnreachable(
                    self.failure or f"the connection to {self._entry.config.name} is closed"
                )
            self._is_session_lost = True  # unless the response arrives: a new connection would lack the state
            self._session = self._session or self._connect()
            response = self._exchange(self._session, request)
            self._is_session_lost = False
            return response

    def _connect(self) -> ssl.SSLSocket:
        config = self._entry.config
        context = protocol.client_context(operator_certificates(config), for_calls=True)
        address = protocol.split_address(self._entry.operator_address)
        with ExitStack() as opened:
            plain = opened.enter_context(
                socket.create_connection(address, ANSWER_S * timeouts.timeout_scale_factor())
            )
            plain.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            connection = opened.enter_context(context.wrap_socket(plain))
            protocol.check_node_name(connection, config.name)
            opened.pop_all()
        return connection

    def _exchange(self, connection: ssl.SSLSocket, request: Request) -> Response:
        timeout_s = 2 * timeouts.HANG_S if request.method in SLOW_METHODS else ANSWER_S
        try:
            connection.settimeout(timeout_s * timeouts.timeout_scale_factor())
            sent = time.monotonic()
            connection.sendall(protocol.encode(request))
            with connection.makefile("rb") as stream:
                length = protocol.body_length(stream.read(protocol.LENGTH.size), protocol.RESPONSE_BYTES_MAX)
                received = time.monotonic()
                response = msgspec.msgpack.decode(stream.read(length), type=prepared(Response))
        except BaseException:
            connection.close()
            raise
        self._clock.add_reading(ClockReading(response.monotonic_time, sent, received), response.wall_time)
        return response


class RemotePart:
    """Stands in for one of protocol.PARTS on another machine. Its methods take no keyword arguments."""

    def __init__(self, connections: HostConnections, part: str) -> None:
        self._connections, self._part = connections, part

    def __getattr__(self, method: str) -> Callable[..., Any]:
        if method not in vars(protocol.PARTS[self._part]):
            raise AttributeError(method)
        return lambda *arguments: self._connections.call(Request(self._part, method, arguments))


def describe_unreachable_host(entry: NodeEntry, error: Exception) -> str:
    """Say why a host's operator port was not reached, and what to do."""
    reason = (error.strerror if isinstance(error, OSError) else "") or str(error) or "timed out"
    return (
        f"{entry.config.name} does not answer at {entry.operator_address} ({reason}): check that its machine "
        "or container runs, and that no firewall blocks this port"
    )
