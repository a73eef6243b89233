"""Calls the chaos, log and inspection services of one node."""

import math
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager
from types import TracebackType
from typing import Any, NamedTuple

import msgspec
from msgspec.structs import replace

from shoal.system.decoding import prepared
from shoal.system.machine import timeouts

from ...chaos.changes import FaultChange
from ...chaos.faults import FaultInjectionRequest
from ...chaos.table import ActiveFault, FaultCount
from ...errors import TimedOut
from ...interfaces import NodeUnreachable
from ...model.capture import CapturedFrames, CaptureFilter
from ...model.flows import CountingRequest
from ...model.overview import Overview
from ...model.status import CheckerState, DropCount, NodeStatus, SegmentTables
from ...model.steps import MARK_HEADER, StepReport
from ...rpc.v1 import (
    chaos_pb2,
    chaos_pb2_grpc,
    inspection_pb2,
    inspection_pb2_grpc,
    log_pb2,
    log_pb2_grpc,
)
from ...topology import Topology
from ..tls.credentials import ReloadingTlsCredentials
from .channels import PING_S, connect
from .errors import convert_grpc_status_to_errors
from .messages import (
    fault_injection_to_protobuf,
    parse_active_fault,
    parse_checker_state,
    parse_fault_changes,
    parse_fault_count,
    protobuf_to_struct,
    struct_to_protobuf,
)

TIMEOUT_S = 3.0
CLOCK_READINGS = 8
HEAL_CALLS_MAX = 15
"""The most Heal calls for one healing. Each call waits up to IN_FORCE_S (chaos.py) for the kernel."""


class InjectionResult(NamedTuple):
    """The id of a newly injected fault, and an optional warning about traffic that it cannot affect."""

    id: str
    warning: str
    cuts_store: bool = False
    """Whether this partition leaves the node without a majority of the managers."""


class NodeClient:
    """A gRPC client for injecting faults into one node and inspecting it. Use it with ``async with``.

    The node's address has the form "IPv4 address:port". Every call raises NodeUnreachable if it times out,
    and a NodeError if the node reports an error.
    """

    def __init__(
        self,
        address: str,
        timeout_s: float = TIMEOUT_S,
        credentials: ReloadingTlsCredentials | None = None,
        is_up: Callable[[], bool] | None = None,
    ) -> None:
        """Create a gRPC client for the node at ``address``.

        A call times out after ``timeout_s`` seconds. While the callback ``is_up`` reports that the node is
        alive, the timeout is extended, up to timeouts.HANG_S seconds.
        """
        self.address = address
        self.has_own_clock = not address.startswith(("127.", "unix:"))
        self._timeout_s = timeout_s
        self.trace_mark = ""
        """The mark of the traced command that makes the calls, if it is one (model/steps.py)."""
        self.is_up = is_up or (lambda: False)
        ping_s = timeouts.HANG_S if is_up else PING_S
        self._channel = connect(
            address, credentials.grpc_channel_credentials() if credentials is not None else None, ping_s
        )
        self._chaos = chaos_pb2_grpc.ChaosServiceStub(self._channel)
        self._log = log_pb2_grpc.LogServiceStub(self._channel)
        self._inspection = inspection_pb2_grpc.InspectionServiceStub(self._channel)

    async def __aenter__(self) -> NodeClient:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        await self.close()

    async def close(self) -> None:
        """Close the connection."""
        await self._channel.close()

    async def connect(self) -> None:
        """Set the connection up now, and not with the first call. Raises NodeUnreachable."""
        async with self._call_timeout():
            await self._channel.channel_ready()

    async def _call_rpc(self, method: Callable[..., Awaitable[Any]], request: Any) -> Any:
        with convert_grpc_status_to_errors(self.address):
            async with self._call_timeout():
                if self.trace_mark:
                    return await method(request, metadata=((MARK_HEADER, self.trace_mark),))
                return await method(request)

    @asynccontextmanager
    async def _call_timeout(self) -> AsyncIterator[None]:
        try:
            async with timeouts.timeout(self._timeout_s, is_working=self.is_up):
                yield
        except TimeoutError:
            raise NodeUnreachable(f"no host answers at {self.address} in time") from None

    # -- chaos ------------------------------------------------------------------------------------

    async def inject_fault(self, injection: FaultInjectionRequest) -> InjectionResult:
        """Inject a fault. Raises InvalidParameter, Conflict, Unavailable."""
        request = fault_injection_to_protobuf(injection)
        response = await self._call_rpc(self._chaos.Inject, request)
        return InjectionResult(response.fault_id, response.warning, response.cuts_store)

    async def list_active_faults(self, *, with_witnessed: bool = False) -> tuple[ActiveFault, ...]:
        """Return the active faults, oldest first; on request also the partitions of other hosts."""
        request = chaos_pb2.ListRequest(with_witnessed=with_witnessed)
        response = await self._call_rpc(self._chaos.List, request)
        return tuple(parse_active_fault(fault) for fault in response.faults)

    async def fault_counts(self) -> tuple[FaultCount, ...]:
        """Return the hit counts of active and ended faults, oldest first."""
        response = await self._call_rpc(self._chaos.List, chaos_pb2.ListRequest(with_counts=True))
        return tuple(parse_fault_count(count) for count in response.counts)

    async def end_faults(self, ids: Sequence[str]) -> tuple[str, ...]:
        """Heal the faults with the given ids, and return the ids of the faults that were still active."""
        return await self._heal_and_wait(chaos_pb2.HealRequest(fault_ids=ids))

    async def heal_all(self) -> tuple[str, ...]:
        """End all faults and return their ids."""
        return await self._heal_and_wait(chaos_pb2.HealRequest(all=True))

    async def roll_back_fault(self, fault_id: str) -> None:
        """Roll back a fault whose injection partly failed.

        Unlike a normal heal, this does not keep waiting until the kernel has stopped applying the fault.
        """
        await self._call_rpc(self._chaos.Heal, chaos_pb2.HealRequest(fault_ids=[fault_id]))

    async def _heal_and_wait(self, request: Any) -> tuple[str, ...]:
        """End faults, and wait until the kernel has stopped applying them. Raises TimedOut."""
        healed: list[str] = []
        for _ in range(HEAL_CALLS_MAX):
            response = await self._call_rpc(self._chaos.Heal, request)
            healed += response.fault_ids
            if not response.is_pending:
                return tuple(healed)
            request = chaos_pb2.HealRequest()
        raise TimedOut("the kernel may still drop packets, because the fast path does not answer: heal again")

    async def follow_calls(self) -> None:
        """Make the node report calls to the new followers in its directory (telemetry/call_reports.py)."""
        await self._call_rpc(self._chaos.FollowCalls, chaos_pb2.FollowCallsRequest())

    async def change_links(self, topology: Topology) -> None:
        """Give the node other links between the same sites. Raises InvalidParameter and Conflict."""
        request = chaos_pb2.ChangeLinksRequest(topology=msgspec.json.encode(topology))
        await self._call_rpc(self._chaos.ChangeLinks, request)

    # -- log --------------------------------------------------------------------------------------

    async def set_log_level(self, level: str) -> str:
        """Set the node's log level, and return the previous level. Raises InvalidParameter."""
        response = await self._call_rpc(self._log.SetLevel, log_pb2.SetLevelRequest(level=level))
        return str(response.before)

    async def flush_container_output(self) -> None:
        """Make the node write all pending container output to its journal files, from which testbeds read."""
        await self._call_rpc(self._log.SyncOutput, log_pb2.SyncOutputRequest())

    # -- inspection -------------------------------------------------------------------------------

    async def fetch_status(self, *, with_probes: bool = False) -> NodeStatus:
        """Return the node's status. ``with_probes`` makes it measure round trips, for the next call."""
        request = inspection_pb2.StatusRequest(skips_probes=not with_probes)
        response = await self._call_rpc(self._inspection.Status, request)
        return protobuf_to_struct(NodeStatus, response)

    async def fetch_overview(
        self, counting: CountingRequest | None = None, ended_after: float = math.inf
    ) -> tuple[Overview, tuple[ActiveFault, ...], float]:
        """Fetch what the live page shows about this node.

        Returns an overview of the node's state, its faults, and its current time in seconds. The faults are
        those that have ended after the node's time ``ended_after``, and the active ones.
        """
        duration_s, ports = counting or CountingRequest(0.0, frozenset())
        request = inspection_pb2.OverviewRequest(
            count_for_s=duration_s, published_ports=sorted(ports), ended_after=ended_after
        )
        response = await self._call_rpc(self._inspection.Overview, request)
        faults = tuple(parse_active_fault(fault) for fault in response.faults)
        return msgspec.json.decode(response.overview, type=prepared(Overview)), faults, response.now

    async def fetch_steps(self, session: str, *, with_heartbeats: bool, is_last: bool) -> StepReport:
        """Return what the node has recorded since the last call of a session, which the first one begins."""
        request = inspection_pb2.StepsRequest(
            session=session, with_heartbeats=with_heartbeats, is_last=is_last
        )
        response = await self._call_rpc(self._inspection.Steps, request)
        return msgspec.json.decode(response.report, type=prepared(StepReport))

    async def forwarding_tables(self, segment: str = "") -> tuple[SegmentTables, ...]:
        """Return the forwarding tables of a network segment, or of all if none is named. Raises NotFound."""
        response = await self._call_rpc(
            self._inspection.Tables, inspection_pb2.TablesRequest(segment=segment)
        )
        return tuple(protobuf_to_struct(SegmentTables, segment) for segment in response.segments)

    async def fetch_drop_counts(self) -> tuple[DropCount, ...]:
        """Return the node's drop counters that are not zero."""
        response = await self._call_rpc(self._inspection.Drops, inspection_pb2.DropsRequest())
        return tuple(protobuf_to_struct(DropCount, drop) for drop in response.drops)

    async def checker_state(self) -> CheckerState:
        """Return the node's current state, for checking invariants."""
        response = await self._call_rpc(self._inspection.CheckerState, inspection_pb2.CheckerStateRequest())
        return parse_checker_state(response)

    @asynccontextmanager
    async def capture_packets(
        self, wanted: CaptureFilter
    ) -> AsyncIterator[AsyncIterator[tuple[CapturedFrames, tuple[FaultChange, ...]]]]:
        """Capture packets on the node for the duration of an ``async with`` block.

        The block is entered once the capture has started, and receives an async iterator. Each item is a
        batch of captured frames, paired with the faults that have started or ended in the meantime.
        """
        offsets = await _bound_wall_offset(self) if self.has_own_clock else (-math.inf, math.inf)
        call = self._inspection.Capture(struct_to_protobuf(inspection_pb2.CaptureRequest, wanted))
        try:
            await self._wait_until_stream_accepted(call)
            yield _read_captured_frame_batches(call, self.address, offsets)
        finally:
            call.cancel()

    async def _wait_until_stream_accepted(self, call: Any) -> None:
        """Wait until the node has accepted a streaming gRPC call; raise its error if it refuses."""
        async with self._call_timeout():
            with convert_grpc_status_to_errors(self.address):
                await call.wait_for_connection()


async def _bound_wall_offset(client: NodeClient) -> tuple[float, float]:
    """Return bounds on the seconds that this machine's Unix time is ahead of a node's monotonic clock."""
    least, most = -math.inf, math.inf
    for _ in range(CLOCK_READINGS):
        sent = time.time()
        now = (await client.fetch_status()).now
        least, most = max(least, sent - now), min(most, time.time() - now)
    return least, most


async def _read_captured_frame_batches(
    call: Any, address: str, offsets: tuple[float, float]
) -> AsyncIterator[tuple[CapturedFrames, tuple[FaultChange, ...]]]:
    with convert_grpc_status_to_errors(address):
        async for response in call:
            caught = protobuf_to_struct(CapturedFrames, response)
            if not offsets[0] <= caught.wall_offset_s <= offsets[1]:  # the two machines disagree on the date
                caught = replace(caught, wall_offset_s=sum(offsets) / 2)
            yield caught, parse_fault_changes(response)
