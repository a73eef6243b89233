"""Injects, lists and heals the faults of a node over gRPC (proto/node/rpc/v1/chaos.proto)."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Any, Protocol

import msgspec

from shoal.system.decoding import prepared
from shoal.system.machine import timeouts

from ...chaos.container_ports import describe_unaffected_containers
from ...chaos.faults import Fault, FaultInjectionRequest, is_hidden
from ...chaos.kinds import Plane
from ...chaos.table import ActiveFault, FaultCount
from ...errors import Failed, InvalidParameter, TimedOut, Unavailable
from ...interfaces import Clock, Telemetry, Timer
from ...keeper.clocks import kernel_supports_clock_faults
from ...model import steps
from ...model.causes import StepRecorder
from ...model.container import ContainerRecord
from ...rpc.v1 import chaos_pb2
from ...topology import Topology
from .errors import convert_errors_to_grpc_status
from .messages import active_fault_to_protobuf, fault_count_to_protobuf, injection

IN_FORCE_S = 2.0
"""How long Inject and Heal wait for the fast path to apply the change. Clients wait 3 s (client.py)."""
POLL_S = 0.01
BYPASSED = "the kernel still forwards packets past this fault, because the machine is overloaded: try again"


class FaultTableProtocol(Protocol):
    """The part of FaultTable (node/chaos/table.py) that ChaosService uses."""

    @property
    def is_bypassed(self) -> bool:
        """Whether some traffic may still evade a new fault, because the fast path's rules are out of date."""

    def inject_fault(self, injection: FaultInjectionRequest, now: float) -> Fault:
        """Start a fault."""

    def end_faults(self, ids: Sequence[str], now: float) -> tuple[str, ...]:
        """End faults early."""

    def list_active_faults(self, now: float, *, with_witnessed: bool = False) -> tuple[ActiveFault, ...]:
        """Return the faults in force."""

    def fault_counts(self, now: float) -> tuple[FaultCount, ...]:
        """Return how often each active or ended fault has affected traffic."""


@dataclass(eq=False, repr=False)
class ChaosService:
    """The gRPC service that injects, lists and heals a node's faults (chaos.proto).

    The callback ``_containers`` returns the node's containers.
    """

    _table: FaultTableProtocol
    _clock: Clock
    _telemetry: Telemetry
    _containers: Callable[[], Iterable[ContainerRecord]]
    _connect_to_followers: Callable[[], None] | None = None
    _change_links: Callable[[Topology], None] | None = None
    recorder: StepRecorder = field(default_factory=StepRecorder)
    _ends: dict[str, Timer] = field(init=False, default_factory=dict)
    """Timers by fault id: each emits an event when its fault ends by itself."""

    async def Inject(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        response = chaos_pb2.InjectResponse()
        async with convert_errors_to_grpc_status(context):
            fault = self._table.inject_fault(injection(request), self._clock.now())
            response.fault_id = fault.id
            listed = self._table.list_active_faults(self._clock.now())
            response.cuts_store = any(seen.cuts_store for seen in listed if seen.fault.id == fault.id)
            self._record_injection(fault, context)
            if fault.is_hidden or fault.scope.is_witness:
                if not await self._wait_until_fault_applies(fault):
                    response.warning = BYPASSED
                return response
            self._telemetry.emit(
                "fault.injected",
                fault=fault.id,
                planes=",".join(fault.scope.planes),
                direction=fault.scope.direction,
                peers=",".join(fault.scope.peers),
                containers=",".join(fault.scope.containers),
                kind=type(fault.kind).__name__,
                duration_s=request.duration_s,
            )
            self._ends[fault.id] = self._clock.call_at(fault.end, partial(self._on_fault_ended, fault.id))
            warning = describe_unaffected_containers(
                fault, self._containers(), can_skew=kernel_supports_clock_faults()
            )
            response.warning = warning if await self._wait_until_fault_applies(fault) else BYPASSED
        return response

    def _record_injection(self, fault: Fault, context: Any) -> None:
        if not self.recorder.is_on or fault.is_hidden:
            return
        host, scope = self.recorder.host, fault.scope
        fields = {
            "fault": fault.kind.describe(),
            "peers": ",".join(scope.peers),
            "planes": ",".join(scope.planes),
            "containers": ",".join(scope.containers),
        }
        if scope.is_witness:
            fields = {"fault": "a partition, whose packets other hosts drop"}
            self._ends[fault.id] = self._clock.call_at(fault.end, partial(self._on_witnessed_end, fault.id))
        facts = [steps.fault_begins(host, fault.id)]
        if Plane.CONTROL in scope.planes and fault.kind.stops_all_traffic(fault.start, fault.start):
            facts += [steps.falls_silent(host, peer) for peer in scope.peers or ["all"]]
        self._record_call("Inject", context, fields, facts, f"fault.{fault.id}")

    def _record_call(
        self, method: str, context: Any, fields: dict[str, str], facts: list[str], default_mark: str
    ) -> None:
        """Record a user's call as the cause of what follows. The page also shows those without a mark."""
        mark = dict(context.invocation_metadata() or ()).get(steps.MARK_HEADER) or default_mark
        step = self.recorder.record(
            "request",
            f"gRPC {method}",
            causes=(steps.marked(mark),),
            peer=steps.USER,
            fields={name: value for name, value in fields.items() if value},
            provides=tuple(facts),
        )
        self.recorder.adopt(step)

    async def _wait_until_fault_applies(self, fault: Fault) -> bool:
        """Wait until a newly injected fault also applies to fast path traffic. Returns False on timeout."""
        needs_kernel = {Plane.DATA, Plane.CONTAINERS} & {
            *fault.scope.planes
        } or fault.kind.needs_connection_tracking
        return not needs_kernel or await self._wait_for_fast_path(IN_FORCE_S)

    async def _wait_for_fast_path(self, seconds: float) -> bool:
        """Wait until the fast path has applied the latest fault changes; return False on timeout."""
        deadline = timeouts.Deadline(seconds)
        while self._table.is_bypassed:
            if deadline.is_over():
                return False
            await self._clock.sleep(POLL_S)
        return True

    async def List(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        counts = self._table.fault_counts(self._clock.now())  # it also updates the hits of _visible_faults()
        return chaos_pb2.ListResponse(
            faults=[active_fault_to_protobuf(seen) for seen in self._visible_faults(request.with_witnessed)],
            counts=[
                fault_count_to_protobuf(count)
                for count in counts
                if request.with_counts and not is_hidden(count.id)
            ],
        )

    async def Heal(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        now = self._clock.now()
        visible = [seen.fault for seen in self._visible_faults(with_witnessed=True)]
        every = [fault.id for fault in visible]
        witnessed = {fault.id for fault in visible if fault.scope.is_witness}
        healed = self._table.end_faults(every if request.all else request.fault_ids, now)
        if self.recorder.is_on and (shown := [fault for fault in healed if not is_hidden(fault)]):
            facts = [steps.fault_ends(self.recorder.host, fault) for fault in shown]
            self._record_call("Heal", context, {"faults": ",".join(shown)}, facts, f"heal.{shown[0]}")
        for fault_id in healed:
            if fault_id in self._ends:
                self._ends.pop(fault_id).cancel()
            if fault_id not in witnessed:
                self._telemetry.emit("fault.healed", fault=fault_id)
        # Also if nothing was healed: the kernel may still apply a loss that has expired or was healed before.
        is_applied = await self._wait_for_fast_path(IN_FORCE_S)
        return chaos_pb2.HealResponse(fault_ids=healed, is_pending=not is_applied)

    async def FollowCalls(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        async with convert_errors_to_grpc_status(context):
            if self._connect_to_followers is None:
                raise Unavailable("a simulated host reports no calls: use a live cluster")
            try:
                self._connect_to_followers()
            except OSError as error:
                raise Failed(f"the agent cannot connect to the follower of calls: {error}") from None
            if not await self._wait_for_fast_path(timeouts.HANG_S):
                raise TimedOut(f"the kernel still forwards packets past the agent: {timeouts.REMEDY}")
        return chaos_pb2.FollowCallsResponse()

    async def ChangeLinks(self, request: Any, context: Any) -> Any:  # noqa: N802 - the service's own name
        async with convert_errors_to_grpc_status(context):
            if self._change_links is None:
                raise Unavailable("a simulated host keeps its links: start another cluster")
            try:
                topology = msgspec.json.decode(request.topology, type=prepared(Topology))
            except (msgspec.MsgspecError, UnicodeDecodeError) as error:
                raise InvalidParameter(f"this is not a topology: {error}") from None
            self._change_links(topology)
        return chaos_pb2.ChangeLinksResponse()

    def _visible_faults(self, with_witnessed: bool) -> list[ActiveFault]:
        active = self._table.list_active_faults(self._clock.now(), with_witnessed=with_witnessed)
        return [seen for seen in active if not seen.fault.is_hidden]

    def _record_end(self, fault_id: str) -> steps.Causes:
        self._ends.pop(fault_id, None)
        host = self.recorder.host
        return self.recorder.record(
            "note",
            "the fault's time is over",
            causes=(steps.fault_begins(host, fault_id),),
            provides=(steps.fault_ends(host, fault_id),),
        )

    def _on_witnessed_end(self, fault_id: str) -> None:
        self._record_end(fault_id)

    def _on_fault_ended(self, fault_id: str) -> None:
        with self.recorder.acting_for(self._record_end(fault_id)):
            self._telemetry.emit("fault.ended", fault=fault_id)
