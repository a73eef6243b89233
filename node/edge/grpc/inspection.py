"""Serves the status, tables, drops and captures of a node over gRPC (proto/node/rpc/v1/inspection.proto)."""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import grpc
import msgspec

from shoal.kvstore.errors import StoreError
from shoal.system.machine import timeouts

from ...chaos.changes import FaultChangeDetector
from ...chaos.table import FaultTable
from ...errors import Unavailable
from ...interfaces import Clock, Telemetry
from ...model.capture import CaptureFilter
from ...model.flows import CountingRequest
from ...model.overview import Overview
from ...model.status import CheckerState, DropCount, FastPathStatus
from ...observe.captures import Capture, PacketCaptureManager
from ...observe.status import NodeStatusReader
from ...observe.step_reports import StepReporter
from ...rpc.v1 import inspection_pb2 as rpc
from ...rpc.v1 import log_pb2
from ..telemetry.event_log import TelemetryEventLogger
from .errors import convert_errors_to_grpc_status
from .messages import (
    active_fault_to_protobuf,
    build_capture_response,
    checker_state_to_protobuf,
    protobuf_to_struct,
    struct_to_protobuf,
)

OBSERVERS_MAX = 16
SESSION_IDLE_S = 120.0
"""A host stops recording for a tracer that has not asked for so long."""
CAPTURE_PAUSE_S = 0.05
"""How long frames are collected before they are sent."""
SILENT_PAUSES_MAX = 2
"""An idle capture sends an empty response after this many pauses, to confirm that no frames came.
A passive one stays silent."""
PASSIVE_IDLE_S = 15.0
"""How long a passive capture sleeps while its node forwards no frame."""
FAST_PATH_S = 1.0
"""How long a capture waits for the fast path to stop bypassing it. Clients wait at least 2 s."""
BYPASSED = "the kernel still forwards packets past this capture, because the machine is overloaded: try again"

OVERRUN = "underlay_overrun"
"""The name of the counter for datagrams that the kernel dropped because the node read too late."""


@dataclass(eq=False)
class InspectionService:
    """Answers calls about the node's state; inspection.proto describes each call."""

    _status: NodeStatusReader
    _checker_state: Callable[[], Awaitable[CheckerState]]
    _faults: FaultTable
    _clock: Clock
    _overrun: Callable[[], int]
    """Counts the datagrams that the kernel dropped before the node saw them."""
    _captures: PacketCaptureManager
    _overview: Callable[[CountingRequest | None], Overview]
    _fast_path: Callable[[], FastPathStatus] | None = None
    _broker_problem: Callable[[], str] = lambda: ""
    steps: StepReporter | None = None
    _observers: int = 0

    async def Steps(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        async with convert_errors_to_grpc_status(context):
            if self.steps is None:
                raise Unavailable("this host records no steps")
            recorder, name = self.steps.recorder, request.session
            is_first = name not in recorder.sessions
            session = recorder.open_session(name) if is_first else recorder.sessions[name]
            session.wants_heartbeats = request.with_heartbeats
            report = self.steps.take_report(session, is_first=is_first)
            session.keep()
            if request.is_last:
                recorder.close_session(name)
            else:  # in real time, also in a simulated cluster
                end = asyncio.get_running_loop().call_later(SESSION_IDLE_S, recorder.close_session, name)
                session.keep = end.cancel
        return rpc.StepsResponse(report=msgspec.json.encode(report))

    async def Overview(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        now = self._clock.now()
        known = self._faults.list_ended_faults(request.ended_after, now) + self._faults.list_active_faults(
            now
        )
        faults = [active_fault_to_protobuf(seen) for seen in known if not seen.fault.is_hidden]
        ports = frozenset(port for port in request.published_ports if 0 < port < 1 << 16)
        counting = CountingRequest(request.count_for_s, ports) if request.count_for_s > 0 else None
        overview = msgspec.json.encode(self._overview(counting))
        return rpc.OverviewResponse(overview=overview, faults=faults, now=now)

    async def Status(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        if not request.skips_probes:
            self._status.note_look_at_probes()
        now = self._clock.now()
        active = self._faults.list_active_faults(now, with_witnessed=True)
        faults = sum(not seen.fault.is_hidden for seen in active)
        status = msgspec.structs.replace(
            self._status.read(),
            memory_bytes=resident_bytes(),
            now=now,
            faults=faults,
            broker_problem=self._broker_problem(),
        )
        if self._fast_path is not None:
            fast_path = self._fast_path()
            status = msgspec.structs.replace(
                status, fast_path=fast_path.state, fast_path_reason=fast_path.reason
            )
        return struct_to_protobuf(rpc.StatusResponse, status)

    async def Tables(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        response = rpc.TablesResponse()
        async with convert_errors_to_grpc_status(context):
            segments = self._status.forwarding_tables(request.segment)
            response.segments.extend(struct_to_protobuf(rpc.SegmentTables, segment) for segment in segments)
        return response

    async def Drops(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        self._faults.catch_up()
        drops = [*self._status.drop_counts()]
        if overrun := self._overrun():
            drops.append(DropCount(name=OVERRUN, count=overrun))
        return rpc.DropsResponse(drops=[struct_to_protobuf(rpc.DropCount, drop) for drop in drops])

    async def CheckerState(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        try:
            return checker_state_to_protobuf(await self._checker_state())
        except StoreError as error:
            await context.abort(grpc.StatusCode.UNAVAILABLE, str(error))

    async def Capture(self, request: Any, context: Any) -> AsyncIterator[Any]:  # noqa: N802
        async with convert_errors_to_grpc_status(context):
            self._check_observer_limit()
            capture = await self._captures.start_capture(protobuf_to_struct(CaptureFilter, request))
        self._observers += 1
        try:
            if not request.passive:
                async with convert_errors_to_grpc_status(context):
                    await self._wait_for_fast_path()
            await context.send_initial_metadata(())
            left_out, pauses, told_until = dict[str, int](), SILENT_PAUSES_MAX, 0.0
            faults = FaultChangeDetector(self._faults)
            while True:
                now = self._clock.now()
                caught, changes = capture.take_frames(), faults.changes_since_last_call(now)
                told_until = told_until if capture.has_unread_frames else now
                has_changed = caught.where or caught.interfaces or changes or caught.left_out != left_out
                if has_changed or caught.decisions or pauses >= SILENT_PAUSES_MAX:
                    left_out, pauses = caught.left_out, 0
                    yield build_capture_response(caught, changes, told_until)
                if request.passive:
                    await _wait_for_frame(capture)
                    await self._clock.sleep(CAPTURE_PAUSE_S)  # one batch for each pause bounds its cost
                    await _wait_for_batch(capture, request.batch_s - CAPTURE_PAUSE_S)
                elif not caught.where:
                    pauses += 1
                    await self._clock.sleep(CAPTURE_PAUSE_S)
        finally:
            self._observers -= 1
            capture.close()

    async def _wait_for_fast_path(self) -> None:
        """Wait until no frames take the fast path any more, so that a new packet capture sees them all.

        Raises Unavailable on a timeout.
        """
        deadline = self._clock.now() + FAST_PATH_S * timeouts.timeout_scale_factor()
        while self._faults.is_bypassed:
            if self._clock.now() >= deadline:
                raise Unavailable(BYPASSED)
            await self._clock.sleep(CAPTURE_PAUSE_S)

    def _check_observer_limit(self) -> None:
        if self._observers >= OBSERVERS_MAX:
            raise Unavailable(f"{OBSERVERS_MAX} observers look at this host already: end one first")


async def _wait_for_frame(capture: Capture) -> None:
    """Wait until a packet capture has a frame to report, or until a timeout.

    The timeout lets an idle capture report new interfaces and faults.
    """
    if not capture.has_unread_frames:
        has_frame = asyncio.Event()
        capture.on_frame = has_frame.set
        with suppress(TimeoutError):
            async with asyncio.timeout(PASSIVE_IDLE_S):
                await has_frame.wait()


async def _wait_for_batch(capture: Capture, timeout_s: float) -> None:
    """Wait until a packet capture has a full batch, or until the timeout."""
    if timeout_s > 0 and not capture.has_full_batch:
        is_full = asyncio.Event()
        capture.on_batch = is_full.set
        with suppress(TimeoutError):
            async with asyncio.timeout(timeout_s):
                await is_full.wait()


def resident_bytes() -> int:
    """Return this process's memory usage in bytes, as its proportional set size (PSS, see proc(5)).

    Forked nodes share most of their pages, so adding up their RSS would greatly overstate the total.
    """
    for line in Path("/proc/self/smaps_rollup").read_text().splitlines():
        if line.startswith("Pss:"):
            return int(line.split()[1]) * 1024
    raise AssertionError("smaps_rollup without Pss")


@dataclass(eq=False, repr=False)
class LogService:
    """The gRPC service that sets a node's log level and flushes its containers' output (log.proto)."""

    _log: TelemetryEventLogger
    _telemetry: Telemetry
    _sync_output: Callable[[], None] | None = None

    async def SetLevel(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        response = log_pb2.SetLevelResponse()
        async with convert_errors_to_grpc_status(context):
            response.before = self._log.set_level(request.level)
            self._telemetry.emit("log.level", level_from=response.before, level_to=request.level)
        return response

    async def SyncOutput(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        async with convert_errors_to_grpc_status(context):
            if self._sync_output is None:
                raise Unavailable("a simulated host has no output journals")
            self._sync_output()
        return log_pb2.SyncOutputResponse()
