"""Faults on the telemetry that a node sends out."""

import asyncio
import random

from shoal.engines.simulator.loop import VirtualClock, run
from shoal.node.chaos.faults import FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Kind, Plane
from shoal.node.chaos.outside import FaultyTelemetry
from shoal.node.chaos.table import FaultTable


def table_with(kind: Kind, plane: Plane, for_s: float = 5.0) -> FaultTable:
    table = FaultTable(random.Random(1))
    table.inject_fault(FaultInjectionRequest(kind, Scope(planes=(plane,)), for_s), 0.0)
    return table


class Log:
    """What was told, and when."""

    def __init__(self, clock: VirtualClock) -> None:
        self.lines: list[tuple[float, str]] = []
        self._clock = clock

    def emit(self, event: str, **fields: object) -> None:
        self.lines.append((self._clock.now(), event))


def test_what_a_node_tells_can_be_lost_or_late() -> None:
    async def scenario() -> None:
        clock = VirtualClock(asyncio.get_running_loop())
        log = Log(clock)
        lost = FaultyTelemetry(log, table_with(Partition(), Plane.TELEMETRY), clock)
        late = FaultyTelemetry(log, table_with(Delay(2.0), Plane.TELEMETRY), clock)
        lost.emit("never")
        late.emit("late")
        await clock.sleep(6.0)
        lost.emit("healed")
        late.emit("at once")
        assert log.lines == [(2.0, "late"), (6.0, "healed"), (6.0, "at once")]

    run(scenario())
