"""Offers the gRPC services of a simulated node on a unix socket: for `shoal chaos`, `trace` and others."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import grpc

from shoal.engines.simulator.cluster.pacing import SimulationDriver
from shoal.engines.simulator.cluster.recording import Heal, Inject
from shoal.engines.simulator.loop import VirtualClock
from shoal.node.agent import Agent
from shoal.node.chaos.faults import Fault, FaultInjectionRequest
from shoal.node.chaos.table import ActiveFault, FaultCount
from shoal.node.edge.grpc.chaos import ChaosService
from shoal.node.edge.grpc.inspection import InspectionService, LogService
from shoal.node.edge.grpc.messages import fault_injection_to_protobuf
from shoal.node.edge.grpc.server import CALLS_MAX, OPTIONS
from shoal.node.edge.telemetry.event_log import TelemetryEventLogger
from shoal.node.model.status import CheckerState
from shoal.node.rpc.v1.chaos_pb2_grpc import add_ChaosServiceServicer_to_server
from shoal.node.rpc.v1.inspection_pb2_grpc import add_InspectionServiceServicer_to_server
from shoal.node.rpc.v1.log_pb2_grpc import add_LogServiceServicer_to_server


class RecordingFaultInjector:
    """Injects and heals the faults of a simulated node, and records each change for replay."""

    is_bypassed = False

    def __init__(self, driver: SimulationDriver, agent: Agent) -> None:
        self._driver = driver
        self._agent = agent

    def inject_fault(self, injection: FaultInjectionRequest, now: float) -> Fault:
        request = fault_injection_to_protobuf(injection).SerializeToString()
        fault: Fault = self._driver.apply_and_record_input(Inject(self._agent.config.name, request))
        return fault

    def end_faults(self, ids: Sequence[str], now: float) -> tuple[str, ...]:
        return tuple(self._driver.apply_and_record_input(Heal(self._agent.config.name, tuple(ids))))

    def list_active_faults(self, now: float, *, with_witnessed: bool = False) -> tuple[ActiveFault, ...]:
        return self._agent.faults.list_active_faults(now, with_witnessed=with_witnessed)

    def fault_counts(self, now: float) -> tuple[FaultCount, ...]:
        return self._agent.faults.fault_counts(now)


async def serve(driver: SimulationDriver, agent: Agent, log: TelemetryEventLogger, path: Path) -> Any:
    """Serve a node's gRPC services on the unix socket ``path``; return the grpc.aio.Server."""

    async def checker_state() -> CheckerState:
        return agent.checker_state.read()

    # now() is virtual, but sleep() runs on the real event loop, so that watching does not advance time.
    clock = VirtualClock(driver.simulation.world.loop)
    faults = ChaosService(
        RecordingFaultInjector(driver, agent),
        clock,
        agent.telemetry,
        agent.container_records.all_newest_first,
        recorder=agent.recorder,
    )
    inspection = InspectionService(
        agent.status, checker_state, agent.faults, clock, lambda: 0, agent.captures, agent.overview.read
    )
    inspection.steps = agent.steps
    server = grpc.aio.server(options=OPTIONS, maximum_concurrent_rpcs=CALLS_MAX)
    add_ChaosServiceServicer_to_server(faults, server)
    add_InspectionServiceServicer_to_server(inspection, server)
    add_LogServiceServicer_to_server(LogService(log, agent.telemetry), server)
    server.add_insecure_port(f"unix:{path}")  # only the owner can enter the directory
    await server.start()
    return server
