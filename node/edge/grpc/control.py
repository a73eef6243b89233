"""Carries the control messages between nodes over gRPC: probes, store revisions, and log requests."""

import contextlib
from collections.abc import AsyncGenerator, AsyncIterator, Sequence
from typing import Any

import grpc

from shoal.system.machine import timeouts

from ...chaos.control import RpcDroppedByFault
from ...errors import Unavailable
from ...interfaces import Clock, ConnectionRefused, ControlRpcHandler, NodeCutOff, NodeUnreachable, Telemetry
from ...rpc.v1 import node_pb2, node_pb2_grpc
from ..tls.credentials import ReloadingTlsCredentials
from ..tls.handshake_errors import check_tls_handshake
from .channels import GrpcChannelPool

NAME_LENGTH_MAX = 63
UNANSWERED_S_MAX = 5.0
"""How long a fault can leave a call without an answer; callers give up sooner."""
LOOKS_APART_S = 10.0
"""Minimum time between two diagnoses of a failed call: each makes a new TLS handshake."""


class GrpcControlTransport:
    """Sends control messages to other nodes over gRPC, and holds the handler for incoming ones.

    ``credentials`` turn on mutual TLS. If either side rejects the other's certificate, an event is emitted to
    ``telemetry``.
    """

    def __init__(
        self,
        clock: Clock,
        credentials: ReloadingTlsCredentials | None = None,
        telemetry: Telemetry | None = None,
    ) -> None:
        self.clock = clock
        self.answers: ControlRpcHandler | None = None
        self._channels = GrpcChannelPool(clock, credentials)
        self._credentials = credentials
        self._telemetry = telemetry
        self._diagnosed_at = -LOOKS_APART_S

    async def measure_round_trip(self, address: str, *, sender: str, timeout_s: float) -> float:
        """Ping another node over gRPC, and return the round-trip time in seconds, without that to connect."""
        request = node_pb2.ProbeRequest(sender=sender)
        async with self._channels.borrow_channel(address) as channel:
            is_connected = channel.get_state() is grpc.ChannelConnectivity.READY
        if not is_connected:
            await self._call_peer_rpc(address, "Probe", request, timeout_s)
        began = self.clock.now()
        await self._call_peer_rpc(address, "Probe", request, timeout_s)
        return self.clock.now() - began

    async def announce_revision(self, address: str, *, sender: str, revision: int, timeout_s: float) -> int:
        request = node_pb2.AnnounceRequest(sender=sender, revision=revision)
        response = await self._call_peer_rpc(address, "Announce", request, timeout_s)
        return int(response.revision)

    async def check_suspects(self, address: str, *, sender: str, suspects: Sequence[str]) -> Sequence[str]:
        request = node_pb2.CheckSuspectsRequest(sender=sender, suspects=suspects)
        response = await self._call_peer_rpc(address, "CheckSuspects", request, None)
        if response.is_cut_off:
            raise NodeCutOff(f"a fault cuts {address} off")
        return tuple(response.unreached)

    async def read_log(
        self, address: str, *, sender: str, wanted: bytes, timeout_s: float
    ) -> AsyncGenerator[bytes]:
        request = node_pb2.ReadLogRequest(sender=sender, wanted=wanted)
        async with self._channels.borrow_channel(address) as channel:
            call = node_pb2_grpc.NodeServiceStub(channel).ReadLog(request)
            try:
                async with timeouts.timeout(timeout_s):
                    await call.initial_metadata()
                async for response in call:
                    yield response.lines
            except TimeoutError:
                raise NodeUnreachable(f"no answer from {address} within {timeout_s:g} s") from None
            except grpc.aio.AioRpcError as error:
                raise await self._unreachable_error(address, error) from error
            finally:
                call.cancel()

    def serve_control_calls(self, answers: ControlRpcHandler) -> None:
        self.answers = answers

    async def close(self) -> None:
        """Close all connections."""
        await self._channels.close()

    async def _call_peer_rpc(self, address: str, method: str, request: Any, timeout_s: float | None) -> Any:
        async with self._channels.borrow_channel(address) as channel:
            try:
                return await getattr(node_pb2_grpc.NodeServiceStub(channel), method)(
                    request, timeout=timeout_s and timeout_s * timeouts.timeout_scale_factor()
                )
            except grpc.aio.AioRpcError as error:
                raise await self._unreachable_error(address, error) from error

    async def _unreachable_error(self, address: str, error: Any) -> NodeUnreachable:
        code = error.code().name.lower().replace("_", " ")
        await self._report_certificate_failure(address, error)
        kind = ConnectionRefused if "Connection refused" in (error.details() or "") else NodeUnreachable
        return kind(f"no answer from {address}: {code}: {error.details()}")

    async def _report_certificate_failure(self, address: str, error: Any) -> None:
        """Emit the telemetry event "call.refused" if a gRPC call failed because of a TLS certificate."""
        now = self.clock.now()
        if self._credentials is None or self._telemetry is None or now - self._diagnosed_at < LOOKS_APART_S:
            return
        self._diagnosed_at = now
        if error.code() is grpc.StatusCode.PERMISSION_DENIED:
            self._telemetry.emit("call.refused", reason=f"{address} refuses the call: {error.details()}")
            return
        try:
            await check_tls_handshake(address, self._credentials, self.clock.wall())
        except Unavailable as refusal:
            self._telemetry.emit("call.refused", reason=str(refusal))


class NodeService:
    """Answers the calls of other nodes (proto/node/rpc/v1/node.proto)."""

    def __init__(self, control: GrpcControlTransport) -> None:
        self._control = control

    async def Probe(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        answers = await self._handler_for_sender(request.sender, context)
        try:
            answers.on_probe(request.sender)
        except NodeUnreachable as fault:
            await self._abort_call_blocked_by_fault(fault, context)
        return node_pb2.ProbeResponse()

    async def Announce(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        answers = await self._handler_for_sender(request.sender, context)
        revision = 0
        try:
            revision = answers.on_revision_announced(request.sender, request.revision)
        except NodeUnreachable as fault:
            await self._abort_call_blocked_by_fault(fault, context)
        return node_pb2.AnnounceResponse(revision=revision)

    async def CheckSuspects(self, request: Any, context: Any) -> Any:  # noqa: N802 - likewise
        answers = await self._handler_for_sender(request.sender, context)
        try:
            unreached = await answers.on_suspects(request.sender, tuple(request.suspects))
        except NodeCutOff:
            return node_pb2.CheckSuspectsResponse(is_cut_off=True)
        return node_pb2.CheckSuspectsResponse(unreached=unreached)

    async def ReadLog(self, request: Any, context: Any) -> AsyncIterator[Any]:  # noqa: N802 - likewise
        answers = await self._handler_for_sender(request.sender, context)
        try:
            pieces = answers.on_log_request(request.sender, request.wanted)
        except NodeUnreachable as fault:
            await self._abort_call_blocked_by_fault(fault, context)
            return
        await context.send_initial_metadata(())
        async with contextlib.aclosing(pieces):
            async for piece in pieces:
                yield node_pb2.ReadLogResponse(lines=piece)

    async def _handler_for_sender(self, sender: str, context: Any) -> ControlRpcHandler:
        if not 0 < len(sender) <= NAME_LENGTH_MAX:
            await context.abort(grpc.StatusCode.INVALID_ARGUMENT, "the sender's name is missing or too long")
        if self._control.answers is None:
            await context.abort(grpc.StatusCode.UNAVAILABLE, "this host is not ready yet")
        assert self._control.answers is not None
        return self._control.answers

    async def _abort_call_blocked_by_fault(self, fault: NodeUnreachable, context: Any) -> None:
        """Fail an incoming gRPC call that an injected fault blocks.

        If the fault drops calls silently, first wait for the caller's deadline. Otherwise fail at once.
        """
        if isinstance(fault, RpcDroppedByFault):
            remaining_s = context.time_remaining()
            await self._control.clock.sleep(
                UNANSWERED_S_MAX if remaining_s is None else min(remaining_s, UNANSWERED_S_MAX)
            )
        await context.abort(grpc.StatusCode.UNAVAILABLE, str(fault))
