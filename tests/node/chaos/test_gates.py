"""Faults at the two seams that only some worlds have: the outside, and telemetry."""

from __future__ import annotations

import asyncio
import random
from collections.abc import Awaitable, Callable

import pytest

from shoal.node.chaos.faults import Direction, FaultInjectionRequest, Scope
from shoal.node.chaos.impairments.link import Bandwidth, Delay, MtuLimit
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.impairments.selective import Corrupt, Duplicate, Loss, Reorder
from shoal.node.chaos.kinds import Kind, Mode, Plane
from shoal.node.chaos.outside import FaultyPortPublisher, FaultyTelemetry
from shoal.node.chaos.table import FaultTable
from shoal.node.interfaces import HostPort, NullPortPublisher, ProgramConnection, RealMachinePortHandle
from shoal.simulator.loop import VirtualClock, run


class Street(NullPortPublisher):
    """An outside whose passers-by are the test."""

    def __init__(self) -> None:
        self.connect: Callable[[], Awaitable[ProgramConnection]] | None = None

    def open_real_port(
        self, port: HostPort, connect: Callable[[], Awaitable[ProgramConnection]]
    ) -> RealMachinePortHandle:
        self.connect = connect
        return self


class Talk:
    """A conversation with a container."""

    def __init__(self) -> None:
        self.said: list[bytes] = []

    async def read(self) -> bytes:
        return b"welcome"

    async def write(self, data: bytes) -> None:
        self.said.append(data)

    def finish(self) -> None:
        self.said.append(b"")

    def close(self) -> None:
        self.said.append(b"closed")


def table_with(kind: Kind, plane: Plane, for_s: float = 5.0) -> FaultTable:
    table = FaultTable(random.Random(1))
    table.inject_fault(FaultInjectionRequest(kind, Scope(planes=(plane,)), for_s), 0.0)
    return table


async def opened(
    table: FaultTable, clock: VirtualClock, talk: Talk, protocol: str = "tcp"
) -> Callable[[], Awaitable[ProgramConnection]]:
    street = Street()

    async def connect() -> ProgramConnection:
        return talk

    FaultyPortPublisher(street, table, clock).open_real_port(
        HostPort("web", protocol, "0.0.0.0", 8080), connect
    )
    assert street.connect is not None
    return street.connect


def test_real_programs_wait_at_a_dropped_port_until_it_heals_and_are_refused_at_a_rejecting_one() -> None:
    async def scenario() -> None:
        clock = VirtualClock(asyncio.get_running_loop())
        connect = await opened(table_with(Partition(), Plane.PORTS), clock, Talk())
        assert await (await connect()).read() == b"welcome"
        assert 5.0 <= clock.now() < 5.1
        connect = await opened(table_with(Partition(Mode.REJECT), Plane.PORTS, 60.0), clock, Talk())
        with pytest.raises(ConnectionRefusedError):
            await connect()

    run(scenario())


def test_a_real_conversation_that_stands_hangs_while_its_port_is_closed() -> None:
    async def scenario() -> None:
        clock, talk, table = VirtualClock(asyncio.get_running_loop()), Talk(), FaultTable(random.Random(1))
        inside = await (await opened(table, clock, talk))()
        await inside.write(b"one")
        table.inject_fault(FaultInjectionRequest(Partition(), Scope(planes=(Plane.PORTS,)), 3.0), clock.now())
        await inside.write(b"two")
        assert 3.0 <= clock.now() < 3.1
        inside.finish()
        inside.close()
        assert talk.said == [b"one", b"two", b"", b"closed"]

    run(scenario())


@pytest.mark.parametrize(
    ("kind", "small_s", "large_s"),
    [
        (Delay(0.1), 0.1, 0.1),
        (Bandwidth(1_000_000.0), 0.0008, 0.85),
        (MtuLimit(1400), 0.0, 30.0),
        (Loss(0.1), 0.0, 0.4),
        (Corrupt(0.1), 0.0, 0.4),
        (Reorder(1.0, 0.05), 0.05, 0.05),
        (Duplicate(1.0), 0.0, 0.0),
    ],
)
def test_faults_of_a_host_s_wire_hold_for_real_programs_too(
    kind: Kind, small_s: float, large_s: float
) -> None:
    """How long 10 bytes take, and 100,000; what is lost for ever waits for the fault to end, after 30 s."""

    async def scenario() -> None:
        clock, talk, table = VirtualClock(asyncio.get_running_loop()), Talk(), FaultTable(random.Random(1))
        inside = await (await opened(table, clock, talk))()
        table.inject_fault(
            FaultInjectionRequest(kind, Scope(planes=(Plane.DATA, Plane.CABLE)), 30.0), clock.now()
        )
        for size, expected_s in ((10, small_s), (100_000, large_s)):
            begun = clock.now()
            await inside.write(bytes(size))
            took_s = clock.now() - begun
            assert took_s == pytest.approx(expected_s, rel=0.05), size

    run(scenario())


def test_a_handshake_and_its_answer_are_late_and_faults_between_nodes_are_not_for_others() -> None:
    async def scenario() -> None:
        clock, table = VirtualClock(asyncio.get_running_loop()), FaultTable(random.Random(1))
        connect = await opened(table, clock, Talk())
        between = Scope(peers=("node-3",), planes=(Plane.CABLE,))
        table.inject_fault(FaultInjectionRequest(Partition(), between, 60.0), clock.now())
        await connect()
        assert clock.now() == 0.0
        table.inject_fault(FaultInjectionRequest(Delay(0.1), Scope(), 60.0), clock.now())
        assert await (await connect()).read() == b"welcome"
        assert clock.now() == pytest.approx(0.3)

    run(scenario())


class Echo(Talk):
    """It says again what it hears, datagram by datagram."""

    def __init__(self) -> None:
        super().__init__()
        self._heard: asyncio.Queue[bytes] = asyncio.Queue()

    async def read(self) -> bytes:
        return await self._heard.get()

    async def write(self, data: bytes) -> None:
        self._heard.put_nowait(data)


def _towards(direction: Direction) -> Scope:
    return Scope(direction=direction, planes=(Plane.CABLE,))


def test_datagrams_are_late_lost_and_doubled_each_by_itself() -> None:
    async def scenario() -> None:
        clock, table = VirtualClock(asyncio.get_running_loop()), FaultTable(random.Random(1))
        inside = await (await opened(table, clock, Echo(), "udp"))()
        table.inject_fault(FaultInjectionRequest(Delay(0.1), Scope(), 10.0), clock.now())
        for number in range(100):
            await inside.write(bytes([number]))
        assert [(await inside.read())[0] for _ in range(100)] == list(range(100))
        assert clock.now() == pytest.approx(0.2), "none waits for another"
        table.end_faults([seen.fault.id for seen in table.list_active_faults(clock.now())], clock.now())
        table.inject_fault(FaultInjectionRequest(Loss(0.5), _towards(Direction.INCOMING), 10.0), clock.now())
        table.inject_fault(
            FaultInjectionRequest(Duplicate(1.0), _towards(Direction.OUTGOING), 10.0), clock.now()
        )
        for number in range(100):
            await inside.write(bytes([number]))
        await clock.sleep(1.0)
        inside.close()
        heard = [(await inside.read())[0] for _ in range(60)]
        assert heard[::2] == heard[1::2] == sorted(set(heard))

    run(scenario())


def test_datagrams_get_through_again_after_a_fault_has_refused_some() -> None:
    async def scenario() -> None:
        clock, table = VirtualClock(asyncio.get_running_loop()), FaultTable(random.Random(1))
        inside = await (await opened(table, clock, Echo(), "udp"))()
        table.inject_fault(
            FaultInjectionRequest(Partition(Mode.REJECT), Scope(planes=(Plane.PORTS,)), 1.0), clock.now()
        )
        await inside.write(b"refused")
        await clock.sleep(2.0)
        await inside.write(b"welcome")
        assert await asyncio.wait_for(inside.read(), 1.0) == b"welcome"
        inside.close()

    run(scenario())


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
