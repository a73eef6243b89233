"""Makes calls to etcd on one gRPC channel, and turns their failures into store errors.

A read waits for the connection, and changes nothing if it fails. A write raises StoreUnavailable without
being sent if no connection can be made. Once sent, a write raises WriteOutcomeUnknown if etcd does not
answer, or is out of space.

Every call has a deadline. No call is retried here.
"""

import asyncio
import math
from collections.abc import Callable
from typing import Any

import grpc.aio
from aetcd import rpc

from shoal.system.machine import timeouts

from .errors import StoreError, StoreUnavailable, WriteOutcomeUnknown
from .etcd_messages import MATCHES_ALL

PING_S = 2.0
"""How long etcd may take to answer a ping. An attempt to connect may take half as long."""

CHANNEL_OPTIONS = (
    # gRPC must not retry a call by itself: the caller decides that.
    ("grpc.enable_retries", 0),
    # Reconnect quickly: first backoff, and longest backoff.
    ("grpc.initial_reconnect_backoff_ms", 100),
    ("grpc.max_reconnect_backoff_ms", 500),
    ("grpc.dns_min_time_between_resolutions_ms", 1000),
    # Lists come in pages, and watch events in fragments. A limit could only refuse what etcd has accepted.
    ("grpc.max_receive_message_length", -1),
    # Each store has its own connection, straight to etcd.
    ("grpc.use_local_subchannel_pool", 1),
    ("grpc.enable_http_proxy", 0),
)

REFUSALS = (
    grpc.StatusCode.INVALID_ARGUMENT,
    grpc.StatusCode.NOT_FOUND,
    grpc.StatusCode.FAILED_PRECONDITION,
    grpc.StatusCode.OUT_OF_RANGE,
    grpc.StatusCode.PERMISSION_DENIED,
    grpc.StatusCode.UNAUTHENTICATED,
    grpc.StatusCode.UNIMPLEMENTED,
)
"""The status codes with which etcd rejects a request (etcd: api/v3rpc/rpctypes/error.go)."""

NO_SPACE = "database space exceeded"

SERVER_NAME = "etcd"
"""The DNS name in every member's certificate. A target with several addresses has no name to verify."""

BROKEN_STREAM_ERRORS = (grpc.aio.AioRpcError, asyncio.InvalidStateError)
"""The errors of a broken stream. The second comes from a write to a stream that is already closed."""


class EtcdRefused(StoreError):
    """etcd refused the request; nothing was changed."""

    def __init__(self, code: grpc.StatusCode, reason: str) -> None:
        super().__init__(reason)
        self.code = code


class EtcdOutOfSpace(WriteOutcomeUnknown):
    """etcd has reached its quota. It can apply a write, and still report this (op-guide/maintenance)."""


class EtcdConnection:
    """A gRPC channel to etcd, with its service stubs. Error messages refer to etcd as ``name``.

    With gRPC channel ``credentials``, the connection uses mutual TLS.
    """

    def __init__(
        self,
        target: str,
        name: str,
        timeout_s: float,
        credentials: Any = None,
        quiet_s: float = 1.0,
        ping_s: float = PING_S,
    ) -> None:
        self.credentials = credentials
        self._channel = _open_channel(target, credentials, quiet_s, ping_s)
        self._name = name
        self._timeout_s = timeout_s
        self._closed = False
        self.on_timeout: Callable[[], None] = lambda: None
        self._sent = self._answered = 0
        """The numbers of the last call that was sent, and of the last that was answered."""
        self._answered_at = -math.inf
        self.kv = rpc.KVStub(self._channel)
        self.lease = rpc.LeaseStub(self._channel)
        self.watch = rpc.WatchStub(self._channel)
        self.cluster = rpc.ClusterStub(self._channel)
        self.maintenance = rpc.MaintenanceStub(self._channel)

    async def call_idempotent(self, method: Callable[..., Any], request: object) -> Any:
        """Make a read-only or idempotent call, and return the response."""
        return await self._call_rpc(method, request, StoreUnavailable, wait_for_ready=True)

    async def call_if_reachable(self, method: Callable[..., Any], request: object) -> Any:
        """Make a read-only call that fails as soon as an attempt to connect does."""
        return await self._call_rpc(method, request, StoreUnavailable, wait_for_ready=False)

    async def call_mutating(self, method: Callable[..., Any], request: object) -> Any:
        """Send a write request to etcd once, and return the response.

        Raises WriteOutcomeUnknown if the write was sent, but may or may not have been applied.
        """
        if self._channel.get_state() is not grpc.ChannelConnectivity.READY:
            # A small read waits for the connection, so that the change does not have to. If the change
            # waited in gRPC's queue until its deadline, nobody would know whether it was sent.
            await self.call_idempotent(self.kv.Range, rpc.RangeRequest(key=MATCHES_ALL, serializable=True))
        return await self._call_rpc(method, request, WriteOutcomeUnknown, wait_for_ready=False)

    async def call_streaming_rpc_once(self, method: Callable[..., Any], request: object) -> Any:
        """Call a streaming etcd RPC with a single request, and return the first response.

        The request must be idempotent. Raises StoreUnavailable if etcd does not answer.
        """
        stream = method(wait_for_ready=True)
        try:
            async with timeouts.timeout(self._timeout_s):
                await stream.write(request)
                answer = await stream.read()
        except (*BROKEN_STREAM_ERRORS, TimeoutError) as error:
            raise self._to_store_error(error, StoreUnavailable) from error
        finally:
            stream.cancel()
        if answer is grpc.aio.EOF:
            raise StoreUnavailable(f"{self._name} gave no answer")
        return answer

    async def close(self) -> None:
        """Close the connection. Calls in flight fail."""
        self._closed = True
        await self._channel.close()

    async def _call_rpc(
        self,
        method: Callable[..., Any],
        request: object,
        error_type: type[StoreError],
        *,
        wait_for_ready: bool,
    ) -> Any:
        number = self._sent = self._sent + 1

        def is_queued() -> bool:
            """Return whether etcd is still answering earlier calls, so that this call should keep waiting."""
            return self._answered < number and timeouts.now() - self._answered_at < self._timeout_s

        try:
            async with timeouts.timeout(self._timeout_s, is_working=is_queued):
                answer = await method(request, wait_for_ready=wait_for_ready)
        except (grpc.aio.AioRpcError, TimeoutError) as error:
            raise self._to_store_error(error, error_type) from error
        except asyncio.CancelledError:
            task = asyncio.current_task()
            if self._closed and task is not None and not task.cancelling():
                # gRPC cancels the calls on a closed channel: the call was cancelled, not the caller's task.
                raise error_type(f"the connection to {self._name} was closed") from None
            raise
        self._answered, self._answered_at = number, timeouts.now()
        return answer

    def _to_store_error(self, error: Exception, error_type: type[StoreError]) -> StoreError:
        code = error.code() if isinstance(error, grpc.aio.AioRpcError) else None
        if code in REFUSALS:
            return EtcdRefused(code, f"{self._name} refused: {error_text(error)}")
        if code is grpc.StatusCode.RESOURCE_EXHAUSTED and NO_SPACE in error_text(error):
            return EtcdOutOfSpace(f"{self._name} is full: {error_text(error)}")
        if code is grpc.StatusCode.DEADLINE_EXCEEDED or isinstance(error, TimeoutError):
            self.on_timeout()
            return error_type(f"{self._name} did not answer within {self._timeout_s:g} s")
        return error_type(f"{self._name} cannot be reached: {error_text(error)}")


def _open_channel(target: str, credentials: Any, quiet_s: float, ping_s: float) -> Any:
    ping_ms = round(1000 * ping_s * timeouts.timeout_scale_factor())
    options = (
        *CHANNEL_OPTIONS,
        # etcd allows frequent pings as long as it sends something in between, and every watch makes it do so.
        ("grpc.keepalive_time_ms", round(1000 * quiet_s)),
        # Close a connection whose other end is frozen or gone without notice.
        ("grpc.keepalive_timeout_ms", ping_ms),
        ("grpc.http2.ping_timeout_ms", ping_ms),  # else it is a minute, in spite of the line above
        ("grpc.min_reconnect_backoff_ms", ping_ms // 2),  # despite its name, the timeout of one attempt
    )
    if credentials is None:
        return grpc.aio.insecure_channel(target, options=options)
    expected = ("grpc.ssl_target_name_override", SERVER_NAME)
    return grpc.aio.secure_channel(target, credentials, options=(*options, expected))


def error_text(error: Exception) -> str:
    """Return gRPC's description of a failure."""
    return str(error.details() if isinstance(error, grpc.aio.AioRpcError) else error)
