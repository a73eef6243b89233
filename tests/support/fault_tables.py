"""Sends frames through a fault table, without a node."""

import random

from shoal.node.chaos.faults import Direction, FaultInjectionRequest, Scope, TrafficAttributes
from shoal.node.chaos.kinds import Kind, Plane
from shoal.node.chaos.runs import TreatedParts
from shoal.node.chaos.table import FaultTable

OUTER = 36


def table_with(*kinds: Kind, rng: random.Random | None = None) -> FaultTable:
    table = FaultTable(rng or random.Random(1))
    for kind in kinds:
        table.inject_fault(FaultInjectionRequest(kind, Scope(planes=(Plane.DATA,)), 60), 0.0)
    return table


def treat(table: FaultTable, frame: bytes) -> TreatedParts:
    return table.apply_to_frame(
        frame, TrafficAttributes(Plane.DATA, Direction.OUTGOING, "b", len(frame) + OUTER), 1.0
    )
