"""Each fault counts what it has touched, and the counts outlast it."""

import asyncio
import random

import pytest

from shoal.engines.simulator.loop import VirtualClock, run
from shoal.kvstore.errors import StoreUnavailable
from shoal.node.chaos.clock import FaultyClock
from shoal.node.chaos.faults import Direction, FaultInjectionRequest, Scope, TrafficAttributes
from shoal.node.chaos.impairments.agent import ClockSkew, StalledWatch
from shoal.node.chaos.impairments.link import Bandwidth, Delay, MtuLimit
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Duplicate
from shoal.node.chaos.kinds import Kind, Mode, Plane
from shoal.node.chaos.table import ENDED_MAX, FaultCount, FaultTable
from tests.node.chaos.test_store import STORE, Bench, put

PACKET = TrafficAttributes(Plane.DATA, Direction.OUTGOING, "node-2", 100)
DATA = Scope(planes=(Plane.DATA,))


def counted(table: FaultTable, now: float) -> list[tuple[int, int]]:
    return [(count.hits, count.matched) for count in table.fault_counts(now)]


def test_counts_stay_after_a_fault_has_ended_or_was_healed_also_if_its_id_is_used_again() -> None:
    table = FaultTable(random.Random(1))
    table.inject_fault(FaultInjectionRequest(Partition(), DATA, 1.0, "cut"), 0.0)
    for now in (0.1, 0.2, 1.5):
        table.apply_to_traffic(PACKET, now)
    table.inject_fault(FaultInjectionRequest(Partition(), DATA, 9.0, "cut"), 2.0)
    table.apply_to_traffic(PACKET, 2.0)
    assert table.fault_counts(2.0) == (FaultCount("cut", 2, 2, True, 1), FaultCount("cut", 1, 1, False, 2))
    table.end_faults(["cut"], 3.0)
    table.apply_to_traffic(PACKET, 3.0)
    assert table.fault_counts(3.0) == (FaultCount("cut", 2, 2, True, 1), FaultCount("cut", 1, 1, True, 2))


def test_the_calls_of_the_nodes_are_told_from_the_packets_of_containers() -> None:
    table = FaultTable(random.Random(1))
    table.inject_fault(FaultInjectionRequest(Partition(), Scope(), 1.0, "cut"), 0.0)
    for traffic in (PACKET, PACKET, TrafficAttributes(Plane.CONTROL, Direction.OUTGOING, "node-2")):
        table.apply_to_traffic(traffic, 0.0)
    assert table.fault_counts(0.0) == (FaultCount("cut", 3, 3, False, 1, own_hits=1, own_matched=1),)


def test_a_delay_does_not_count_what_its_caller_cannot_delay() -> None:
    table = FaultTable(random.Random(1))
    table.inject_fault(FaultInjectionRequest(Delay(1.0), DATA, 1.0), 0.0)
    table.apply_to_traffic(PACKET, 0.0, can_wait=False)
    assert counted(table, 0.0) == [(0, 0)]


def test_only_the_last_faults_that_ended_are_kept() -> None:
    table = FaultTable(random.Random(1))
    for second in range(ENDED_MAX + 2):
        table.inject_fault(FaultInjectionRequest(Partition(), DATA, 0.5, "cut"), second)
    assert [count.number for count in table.fault_counts(1e6)] == list(range(3, ENDED_MAX + 3))


@pytest.mark.parametrize(
    ("kinds", "counts"),
    [
        ((MtuLimit(1400),), [(0, 1)]),
        ((Partition(), Partition()), [(1, 1), (0, 1)]),
        ((Partition(Mode.REJECT), Delay(1.0)), [(1, 1), (0, 1)]),
        ((Duplicate(1.0), Bandwidth(1e6, queue_bytes=10)), [(0, 1), (1, 1)]),
        ((Duplicate(1.0), Delay(1.0)), [(1, 1), (1, 1)]),
    ],
)
def test_a_hit_is_only_what_somebody_can_notice(
    kinds: tuple[Kind, ...], counts: list[tuple[int, int]]
) -> None:
    table = FaultTable(random.Random(1))
    for kind in kinds:
        table.inject_fault(FaultInjectionRequest(kind, DATA, 1.0), 0.0)
    table.apply_to_traffic(PACKET, 0.0)
    assert counted(table, 0.0) == counts


def test_a_wrong_clock_counts_the_readings_of_its_container_only() -> None:
    async def scenario() -> None:
        true, table = VirtualClock(asyncio.get_running_loop()), FaultTable(random.Random(1))
        node = FaultyClock(true, table)
        db, web = node.clock_for_container("db"), node.clock_for_container("web")
        scope = Scope(planes=(Plane.CLOCK,), containers=("db",))
        table.inject_fault(FaultInjectionRequest(ClockSkew(offset_s=60.0), scope, 1.0), true.now())
        for clock in (node, web, db, db):
            clock.wall()
        await true.sleep(2.0)
        db.wall()
        assert counted(table, true.now()) == [(2, 2)]

    run(scenario())


def test_a_cut_counts_the_watch_that_it_breaks_once() -> None:
    async def scenario() -> None:
        bench = Bench()
        async with bench.store.watch("a", 1) as batches:
            bench.cut()
            bench.table.inject_fault(FaultInjectionRequest(Partition(), DATA, 1.0), bench.clock.now())
            with pytest.raises(StoreUnavailable):
                await anext(batches)
        assert counted(bench.table, bench.clock.now())[0] == (1, 1)

    run(scenario())


def test_a_stalled_watch_counts_each_batch_that_it_holds_once() -> None:
    async def scenario() -> None:
        bench = Bench()
        async with bench.store.watch("a", 1) as batches:
            bench.table.inject_fault(
                FaultInjectionRequest(StalledWatch(), Scope(planes=STORE), 5.0), bench.clock.now()
            )
            bench.table.inject_fault(
                FaultInjectionRequest(Partition(period_s=0.1), DATA, 5.0), bench.clock.now()
            )
            await put(bench.store, "a")
            await anext(batches)
        assert counted(bench.table, bench.clock.now())[0] == (1, 1)

    run(scenario())
