"""A node gets packet rings only when its frames become many, and loses none uncounted meanwhile."""

import os
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from shoal.node.datapath.drops import DropReason
from shoal.node.edge.veth import frame_queue
from shoal.node.edge.veth.wire import BULK_BYTES
from tests.node.edge.veth.test_wire import BURST, MTU, TWO, Pair, carry_a_stream, output
from tests.support.veth import Containers
from tests.support.waiting import until

NUMBERED = """
import socket, struct, sys, time
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as raw:
    raw.bind(("eth0", 0))
    head = bytes.fromhex("02420a000109 02420a000102" + sys.argv[1])
    for number in range(int(sys.argv[2])):
        raw.send(head + struct.pack("!I", number) + bytes((46, 1932, 1933, 5000)[number % 4]))
        if number % 8 == 0:
            time.sleep(float(sys.argv[3]))
"""
"""Sends numbered frames of an EtherType, on both sides of the length that divides the rings."""
IPV4, ARP, IPV6 = "0800", "0806", "86dd"


@pytest.fixture
async def containers(namespaces: None) -> AsyncIterator[Containers]:
    with Containers() as made:
        yield made


@pytest.fixture
async def pair(containers: Containers, request: pytest.FixtureRequest) -> AsyncIterator[Pair]:
    made = Pair(containers, getattr(request, "param", 9000), saves_memory=True)
    yield made
    made.wires.close()


def own_mappings() -> str:
    return Path("/proc/self/maps").read_text()


def rings(containers: Containers) -> int:
    """How many of the packet sockets this process has mapped."""
    maps = own_mappings()
    return sum(f"socket:[{os.fstat(each.fileno()).st_ino}]" in maps for each in containers.sockets)


def numbers(pair: Pair) -> list[int]:
    return [int.from_bytes(frame[14:18]) for frame in pair.whole]


@pytest.mark.usefixtures("iputils_ping")
async def test_pings_and_any_amount_of_arp_need_no_ring(containers: Containers, pair: Pair) -> None:
    pair.wires.noticed = lambda: None
    assert "1 received" in await output(pair.one, "ping", "-c", "1", TWO)
    await output(pair.one, sys.executable, "-c", NUMBERED, ARP, "400", "0.001")
    await until(lambda: len(pair.whole) + pair.drops.total() >= 404)
    assert rings(containers) == 0
    assert {mac for _, mac in pair.wires.destinations} == {frame[:6] for frame in pair.whole[2:4]}


@pytest.mark.long
@pytest.mark.parametrize("protocol", [IPV4, IPV6])
async def test_no_frame_is_lost_repeated_or_overtaken_while_the_rings_are_made(
    containers: Containers, pair: Pair, protocol: str
) -> None:
    await output(pair.one, sys.executable, "-c", NUMBERED, protocol, "4000", "0.0005")
    await until(lambda: len(pair.whole) + pair.drops.total() >= 4000 and rings(containers))
    assert numbers(pair) == sorted(set(numbers(pair)))
    assert len(pair.whole) + pair.drops.pop(DropReason.INTERFACE_OVERRUN, 0) == 4000
    assert not pair.drops


async def test_what_overruns_the_queue_is_counted(pair: Pair) -> None:
    pair.one.start(sys.executable, "-c", NUMBERED, IPV4, "1000", "0").communicate()  # nothing is read
    await until(lambda: pair.drops)
    assert numbers(pair) == [*range(1000 - pair.drops[DropReason.INTERFACE_OVERRUN])]


@pytest.mark.long
async def test_bulk_on_the_fast_path_gets_the_rings_ready_for_a_full_window(
    containers: Containers, pair: Pair
) -> None:
    pair.wires.note_fast_path_traffic(pair.wires.ends[pair.one.number], BULK_BYTES)
    await until(lambda: pair.wires._rings)
    pair.one.start(sys.executable, "-c", BURST, "64", "1398").communicate()  # nothing is read
    await until(lambda: len(pair.whole) == 128 or pair.drops)
    assert (rings(containers), pair.drops) == (2, {})


@pytest.mark.long
@pytest.mark.parametrize("pair", [MTU], indirect=True)
async def test_the_queue_carries_on_if_the_kernel_refuses_the_rings(
    containers: Containers, pair: Pair, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> None:
        raise OSError("no memory")

    monkeypatch.setattr(frame_queue, "PacketRing", refuse)
    await carry_a_stream(pair)
    assert rings(containers) == 0


async def test_a_node_can_stop_while_its_rings_are_made(containers: Containers) -> None:
    wires = Pair(containers, MTU, saves_memory=True).wires
    wires.note_fast_path_traffic(next(iter(wires.ends.values())), BULK_BYTES)
    names = [f"socket:[{os.fstat(each.fileno()).st_ino}]" for each in containers.sockets]
    wires.close()
    await until(lambda: all(each.fileno() < 0 for each in containers.sockets))
    await until(lambda: not any(name in own_mappings() for name in names))
