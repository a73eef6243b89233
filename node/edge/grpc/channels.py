"""Keeps gRPC connections to other nodes open, so that calls can reuse them."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass
from typing import Any

import grpc

from shoal.system.machine import timeouts

from ...interfaces import Clock
from ...keeper.clocks import kernel_supports_clock_faults as is_guest_kernel
from ..tls.credentials import ReloadingTlsCredentials

CHANNELS_MAX = 32
"""Connections kept open; only connections in use may exceed this number."""
IDLE_S = 15.0
"""gRPC ends a connection that was unused for one to two such times. A later call discards its channel."""
ANSWER_BYTES_MAX = 16 * 1024 * 1024
"""The largest response: enough for the tables of a node with thousands of endpoints."""
KEEPALIVE_MS = 60_000 if is_guest_kernel() else 10_000
"""Each ping wakes the threads of gRPC many times, which is costly in the guest kernel."""

OPTIONS = (
    ("grpc.enable_http_proxy", 0),  # nodes talk to each other directly, whatever the environment says
    ("grpc.max_receive_message_length", ANSWER_BYTES_MAX),
    # Reconnect to a restarted node within a second; gRPC's default backoff grows to two minutes.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 1_000),
    ("grpc.client_idle_timeout_ms", round(IDLE_S * 1000)),
    # A frozen peer, or one whose machine has failed, does not close its connections.
    ("grpc.keepalive_time_ms", KEEPALIVE_MS),
)
PING_S = 5.0
HANDSHAKE_S = 5.0
"""How long either end may take to set up a connection, including TLS."""


def grpc_options(ping_s: float = PING_S) -> tuple[tuple[str, int], ...]:
    """Return the gRPC options for a channel or server, with a keepalive timeout of ``ping_s`` seconds."""
    ping_ms = round(ping_s * timeouts.timeout_scale_factor() * 1000)
    handshake_ms = round(HANDSHAKE_S * timeouts.timeout_scale_factor() * 1000)
    return (
        *OPTIONS,
        ("grpc.min_reconnect_backoff_ms", handshake_ms),  # despite its name, the timeout of one attempt
        ("grpc.keepalive_timeout_ms", ping_ms),
        ("grpc.http2.ping_timeout_ms", ping_ms),  # otherwise gRPC waits a minute, despite the line above
    )


def connect(address: str, credentials: Any = None, ping_s: float = PING_S) -> Any:
    """Create a gRPC channel to "IPv4 address:port" or "unix:PATH". The channel connects on first use.

    Passing ``credentials`` turns on mutual TLS. The server's certificate must then list the server's address.
    """
    if credentials is None:
        target = address if address.startswith("unix:") else f"ipv4:{address}"
        return grpc.aio.insecure_channel(target, options=grpc_options(ping_s))
    return grpc.aio.secure_channel(f"ipv4:{address}", credentials, options=grpc_options(ping_s))


@dataclass(slots=True)
class _CachedChannel:
    channel: Any
    users: int
    used_at: float


class GrpcChannelPool:
    """Keeps a limited number of open gRPC connections."""

    def __init__(self, clock: Clock, credentials: ReloadingTlsCredentials | None = None) -> None:
        self._clock = clock
        self._credentials = credentials
        self._kept: dict[tuple[str, Any], _CachedChannel] = {}
        """Channels by address and credentials, least recently used first. Outdated ones expire when idle."""

    def __len__(self) -> int:
        return len(self._kept)

    @asynccontextmanager
    async def borrow_channel(self, address: str) -> AsyncIterator[Any]:
        """Lend a cached or new gRPC channel to ``address``; it stays open during the ``async with`` block."""
        credentials = self._credentials.grpc_channel_credentials() if self._credentials is not None else None
        key = address, credentials
        kept = self._kept.pop(key, None) or _CachedChannel(connect(address, credentials), 0, 0.0)
        self._kept[key] = kept
        kept.users += 1
        try:
            await self._close_idle_channels()
            yield kept.channel
        finally:
            kept.users -= 1
            kept.used_at = self._clock.now()

    async def _close_idle_channels(self) -> None:
        """Close the gRPC channels that have been unused for IDLE_S seconds.

        If the pool is over its size limit, unused channels are closed sooner.
        """
        long_ago = self._clock.now() - IDLE_S
        idle = [key for key, kept in self._kept.items() if not kept.users]
        surplus = len(self._kept) - CHANNELS_MAX
        for position, key in enumerate(idle):
            if position >= surplus and self._kept[key].used_at > long_ago:
                return
            await self._kept.pop(key).channel.close()

    async def close(self) -> None:
        """Close all connections; running calls end with CANCELLED."""
        while self._kept:
            _, kept = self._kept.popitem()
            await kept.channel.close()
