"""Frames between real containers and the switchboard: TCP super-frames whole, all else as on a wire."""

import asyncio
import socket
import sys
import time
import traceback
from collections import Counter
from collections.abc import AsyncIterator
from functools import partial

import pytest
from scapy.layers.inet import IP, TCP, UDP
from scapy.layers.l2 import Ether
from scapy.packet import Packet

from shoal.node.datapath.drops import DropReason
from shoal.node.edge.veth.wire import VethFrameRelay
from shoal.node.keeper.offloads import unsupported_offload_prefixes
from shoal.node.wire.super_frame import cut
from tests.support.veth import Container, Containers, outer_end
from tests.support.waiting import TIMEOUT_S, until

MTU = 1450
ONE, TWO = "10.0.1.2", "10.0.1.3"
RECEIVED, SENT = 1, 9
"""Columns of /proc/net/dev."""
DATA = "bytes(range(250)) * 4000"
RECEIVE = f"""
import socket
listener = socket.create_server(("", 80))
print("ready", flush=True)
connection, data = listener.accept()[0], b""
while piece := connection.recv(65_536):
    data += piece
print(data == {DATA})
"""
SEND = f"""
import socket, sys
with socket.create_connection((sys.argv[1], 80)) as connection:
    connection.sendall({DATA})
"""
SEND_DATAGRAMS = f"""
import socket
SOL_UDP, UDP_SEGMENT = 17, 103
with socket.socket(type=socket.SOCK_DGRAM) as sender:
    sender.setsockopt(SOL_UDP, UDP_SEGMENT, 1000)
    sender.sendto(bytes(range(250)) * 10, ("{TWO}", 9))
"""
BURST = """
import socket, struct, sys
with socket.socket(socket.AF_PACKET, socket.SOCK_RAW) as raw:
    raw.setsockopt(263, 15, 1)  # PACKET_VNET_HDR
    raw.bind(("eth0", 0))
    head = bytes.fromhex("02420a000109 02420a000102 0800")
    for number in range(int(sys.argv[1])):
        for size in 60_000, 10:
            ip = struct.pack("!BBHHHBBH8x", 0x45, 0, 40 + size, number, 0, 64, 6, 0)
            virtio = struct.pack("=BBHHHH", 1, 1, 54, int(sys.argv[2]), 34, 16) if size > 10 else bytes(10)
            raw.send(virtio + head + ip + struct.pack("!12xB7x", 0x50) + bytes(size))
"""
"""Sends super-frames with this segment size, each followed by a short frame."""


class Pair:
    """Two containers whose frames go to each other, and are remembered."""

    def __init__(self, containers: Containers, mtu: int, *, saves_memory: bool = False) -> None:
        self.frames: list[bytes] = []
        self.whole: list[bytes] = []
        self.times: list[float] = []
        """For each frame, the time that it came with, and the time at which it was passed on."""
        self.drops: Counter[DropReason] = Counter()
        self.one, self.two = (
            containers.add(f"{address}/24", f"02:42:0a:00:01:0{address[-1]}", mtu) for address in (ONE, TWO)
        )
        for each in containers.sockets:  # the most that Linux's default rmem_max and wmem_max grant
            for option in (socket.SO_RCVBUF, socket.SO_SNDBUF):
                each.setsockopt(socket.SOL_SOCKET, option, 212_992)
        self.wires = VethFrameRelay(
            containers.sockets, time.monotonic, self._count, saves_memory=saves_memory
        )
        self.to_one, self.to_two = (
            self.wires.start_relaying(outer_end(side.end, side.number, partial(self._carry, other)))
            for side, other in ((self.one, 1), (self.two, 0))
        )

    def _carry(self, other: int, frame: bytes, now: float) -> None:
        self.frames += cut(frame)
        self.whole.append(frame)
        self.times += now, time.monotonic()
        (self.to_one, self.to_two)[other].send_to_container(frame, now)

    def _count(self, name: DropReason) -> None:
        self.drops[name] += 1


@pytest.fixture
async def pair(namespaces: None, request: pytest.FixtureRequest) -> AsyncIterator[Pair]:
    with Containers() as containers:
        made = Pair(containers, getattr(request, "param", MTU))
        yield made
        made.wires.close()


async def output(container: Container, *command: str) -> str:
    """What a program says until it ends."""
    program = container.start(*command)
    return (await asyncio.wait_for(asyncio.to_thread(program.communicate), TIMEOUT_S))[0]


async def frames_of(container: Container, column: int) -> int:
    """How many frames eth0 has received or sent, as the kernel counts."""
    return int((await output(container, "cat", "/proc/net/dev")).partition("eth0:")[2].split()[column])


def rebuilt(frame: bytes) -> bytes:
    """The same frame with lengths and checksums by scapy."""
    packet: Packet = Ether(frame)
    for layer, fields in ((IP, ("len", "chksum")), (TCP, ("chksum",)), (UDP, ("len", "chksum"))):
        if layer in packet:
            for field in fields:
                packet[layer].delfieldval(field)
    return bytes(packet)


async def carry_a_stream(pair: Pair, address: str = TWO) -> None:
    """Send a megabyte from the first container to the second."""
    receiver = pair.two.start(sys.executable, "-c", RECEIVE)
    assert receiver.stdout is not None
    assert await asyncio.to_thread(receiver.stdout.readline) == "ready\n"
    assert await output(pair.one, sys.executable, "-c", SEND, address) == ""
    assert await asyncio.to_thread(receiver.communicate) == ("True\n", None)


@pytest.mark.long
async def test_an_answer_in_the_batch_of_its_request_is_dated_after_it(pair: Pair) -> None:
    await output(pair.one, sys.executable, "-c", SEND, TWO)
    *_, request_passed_on, answer_came, _ = pair.times  # a SYN and its reset
    assert answer_came > request_passed_on


@pytest.mark.long
async def test_a_stream_arrives_whole_in_super_frames(pair: Pair) -> None:
    await carry_a_stream(pair)
    assert max(map(len, pair.whole)) > 2 * MTU
    assert max(map(len, pair.frames)) == MTU + 14
    assert len(pair.frames) > 1_000_000 / MTU
    assert all(frame == rebuilt(frame) for frame in pair.frames[::10])
    assert not pair.drops


@pytest.mark.long
async def test_answers_do_not_nest_on_a_slow_processor(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("shoal.node.edge.veth.wire.CLOSE_S", -1.0)  # each frame seems alone
    depths, carry = set(), pair.wires._complete_offloads_and_transmit

    def measured(*arguments: object) -> None:
        depths.add(
            sum(frame.f_code.co_name == "measured" for frame, _ in traceback.walk_stack(sys._getframe()))
        )
        carry(*arguments)

    monkeypatch.setattr(pair.wires, "_complete_offloads_and_transmit", measured)
    await carry_a_stream(pair)
    assert max(depths) <= 2  # one read of a ring, inside one of ARP


@pytest.mark.long
async def test_a_full_window_waits_for_the_node_in_its_order(pair: Pair) -> None:
    assert pair.one.start(sys.executable, "-c", BURST, "64", "1398").communicate()[0] == ""  # nothing is read
    await until(lambda: len(pair.whole) == 128 or pair.drops)
    assert [(frame[19], len(frame)) for frame in pair.whole] == [
        (number, size) for number in range(64) for size in (60_054, 64)
    ]
    assert not pair.drops


async def test_a_container_cannot_have_a_frame_cut_into_single_bytes(pair: Pair) -> None:
    assert await output(pair.one, sys.executable, "-c", BURST, "1", "1") == ""
    await until(lambda: pair.whole)
    assert (list(map(len, pair.whole)), pair.drops) == ([64], {DropReason.MALFORMED_PACKET: 1})


@pytest.mark.parametrize(("pair", "mtu"), [(9000, 9000), (65_535, 65_535)], indirect=["pair"])
@pytest.mark.usefixtures("iputils_ping")
async def test_large_frames_are_carried_too(pair: Pair, mtu: int) -> None:
    answer = await output(pair.one, "ping", "-M", "do", "-c", "1", "-s", str(mtu - 28), TWO)
    assert "1 received" in answer
    assert max(map(len, pair.frames)) == mtu + 14


async def test_datagrams_that_a_program_sends_together_are_frames_of_their_own(pair: Pair) -> None:
    assert await output(pair.one, sys.executable, "-c", SEND_DATAGRAMS) == ""
    await until(lambda: sum(UDP in Ether(frame) for frame in pair.frames) == 3)
    datagrams = [frame for frame in pair.frames if UDP in Ether(frame)]
    assert [len(Ether(frame)[UDP].payload) for frame in datagrams] == [1000, 1000, 500]
    assert b"".join(bytes(Ether(frame)[UDP].payload) for frame in datagrams) == bytes(range(250)) * 10
    assert all(frame == rebuilt(frame) for frame in datagrams)


@pytest.mark.long
async def test_a_stream_arrives_through_a_tunnel_of_the_containers(pair: Pair) -> None:
    for container, other, inner in ((pair.one, TWO, "10.77.0.2"), (pair.two, ONE, "10.77.0.3")):
        tunnel = f"ip link add vx type vxlan id 7 remote {other} dstport 8472 dev eth0"
        script = f"{tunnel}; ip address add {inner}/24 dev vx; ip link set vx up"
        assert await output(container, "sh", "-ec", script) == ""
    stream = asyncio.create_task(carry_a_stream(pair, "10.77.0.3"))
    await until(lambda: stream.done() or pair.drops)
    assert not pair.drops
    await stream


@pytest.mark.parametrize(
    ("release", "is_off"), [("5.15.0-91", True), ("6.1.0-37-amd64", True), ("6.12.9", False)]
)
def test_old_kernels_segment_udp_themselves(release: str, is_off: bool) -> None:
    assert ("tx-udp-segmentation" in unsupported_offload_prefixes(release)) == is_off


async def test_what_an_interface_refuses_is_counted_and_goes_to_nobody_else(pair: Pair) -> None:
    assert await output(pair.one, "ip", "link", "set", "eth0", "down") == ""
    for _ in range(3):
        pair.to_one.send_to_container(bytes(64), 0.0)
    await until(lambda: pair.drops == {DropReason.INTERFACE_REFUSED: 3})
    before = await frames_of(pair.two, RECEIVED)
    pair.to_two.send_to_container(bytes(64), time.monotonic() + 1)  # alone, so it leaves at once
    assert await frames_of(pair.two, RECEIVED) == before + 1


@pytest.mark.usefixtures("iputils_ping")
@pytest.mark.long
async def test_what_a_node_cannot_read_in_time_is_counted(pair: Pair) -> None:
    ping = "ping", "-c", "1", "-i", "0.2", "-w", "5", TWO
    assert "ttl=64" in await output(pair.one, *ping)
    # Meanwhile this program reads nothing.
    pair.one.start("ping", "-f", "-l", "5000", "-c", "5000", "-w", "1", TWO).communicate()
    assert "ttl=64" in await output(pair.one, *ping)
    sent = await frames_of(pair.one, SENT) + await frames_of(pair.two, SENT)
    await until(lambda: pair.drops[DropReason.INTERFACE_OVERRUN] + len(pair.frames) >= sent)
    counted = pair.drops[DropReason.INTERFACE_OVERRUN] + len(pair.frames)  # ARP may go on while we read
    now_sent = await frames_of(pair.one, SENT) + await frames_of(pair.two, SENT)
    assert pair.drops[DropReason.INTERFACE_OVERRUN] > 0
    assert sent <= counted <= now_sent
