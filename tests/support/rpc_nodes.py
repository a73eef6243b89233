"""The gRPC side of a node without the rest of it."""

import random
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from pathlib import Path

from shoal.kvstore.memory import InMemoryEtcd
from shoal.node.chaos.table import FaultTable
from shoal.node.config import NodeConfig
from shoal.node.containers.container_records import ContainerRecordStore
from shoal.node.datapath.counters import Counters
from shoal.node.datapath.switchboard import Switchboard
from shoal.node.edge.clock import SystemClock
from shoal.node.edge.grpc.chaos import ChaosService
from shoal.node.edge.grpc.client import NodeClient
from shoal.node.edge.grpc.control import GrpcControlTransport, NodeService
from shoal.node.edge.grpc.inspection import InspectionService
from shoal.node.edge.grpc.server import RpcServer
from shoal.node.edge.tls.authorization import AuthorizationInterceptor
from shoal.node.errors import NotFound
from shoal.node.model.container import ContainerRecord
from shoal.node.model.overview import HostOverview, Overview
from shoal.node.model.status import CheckerState, DropCount, NodeStatus, SegmentTables
from shoal.node.observe.captures import PacketCaptureManager
from shoal.node.rpc.v1.chaos_pb2_grpc import add_ChaosServiceServicer_to_server
from shoal.node.rpc.v1.inspection_pb2_grpc import add_InspectionServiceServicer_to_server
from shoal.node.rpc.v1.node_pb2_grpc import add_NodeServiceServicer_to_server
from shoal.node.state.store_cache import StoreCache

NAME = "node-1"
STATUS = NodeStatus(name=NAME, id="x" * 25, role="manager", started="2026-01-01T00:00:00Z")


@dataclass
class Told:
    """Telemetry that remembers."""

    events: list[tuple[str, dict[str, object]]] = field(default_factory=list)

    def emit(self, event: str, **fields: object) -> None:
        self.events.append((event, fields))


@dataclass
class Shown:
    """What a node has to show, as the test sets it."""

    node_status: NodeStatus = STATUS
    segments: tuple[SegmentTables, ...] = ()
    counted: tuple[DropCount, ...] = ()
    overrun: int = 0
    unreadable: Exception | None = None
    shown_state: CheckerState = field(default_factory=CheckerState)
    containers: tuple[ContainerRecord, ...] = ()
    switchboard: Switchboard = field(default_factory=lambda: Switchboard(lambda *_: True, Counters()))

    def note_look_at_probes(self) -> None:
        pass

    def read(self) -> NodeStatus:
        return self.node_status

    def forwarding_tables(self, segment: str) -> tuple[SegmentTables, ...]:
        found = tuple(tables for tables in self.segments if segment in ("", tables.segment))
        if segment and not found:
            raise NotFound(f"segment {segment} not found")
        return found

    def drop_counts(self) -> tuple[DropCount, ...]:
        return self.counted

    @property
    def captures(self) -> PacketCaptureManager:
        """Real ones, of a switchboard that the test moves frames through."""
        clock = SystemClock()
        cache = StoreCache("node's own", InMemoryEtcd(clock.now).new_client(NAME), clock, random.Random(1))
        config = NodeConfig(name=NAME, directory=Path("nowhere"), underlay_address="127.0.0.2")
        return PacketCaptureManager(config, self.switchboard, ContainerRecordStore(cache), [cache], clock)

    async def checker_state(self) -> CheckerState:
        if self.unreadable is not None:
            raise self.unreadable
        return self.shown_state


@asynccontextmanager
async def serving(
    address: str,
    port: int,
    control: GrpcControlTransport,
    faults: FaultTable | None = None,
    shown: Shown | None = None,
    admission: AuthorizationInterceptor | None = None,
) -> AsyncIterator[RpcServer]:
    """A started server; it is stopped at the end if it is not already."""
    clock = SystemClock()
    bench = shown or Shown()
    table = faults if faults is not None else FaultTable(random.Random(1))
    server = RpcServer(
        address,
        port,
        {
            add_NodeServiceServicer_to_server: NodeService(control),
            add_ChaosServiceServicer_to_server: ChaosService(table, clock, Told(), lambda: bench.containers),
            add_InspectionServiceServicer_to_server: InspectionService(
                bench,
                bench.checker_state,
                table,
                clock,
                lambda: bench.overrun,
                bench.captures,
                lambda counting: Overview(host=HostOverview()),
            ),
        },
        admission,
    )
    await server.start()
    try:
        yield server
    finally:
        await server.stop(0)


@dataclass
class Bench:
    """A served node, and a client of it."""

    address: str
    server: RpcServer
    control: GrpcControlTransport
    faults: FaultTable
    shown: Shown
    client: NodeClient
