"""The underlay's sockets: source ports, refusals, the kernel's limits, and ports that are taken."""

import asyncio
import os
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest

from shoal.node.edge.sockets.underlay import SENDERS, UdpUnderlay
from shoal.node.errors import Unavailable
from shoal.node.interfaces import Channel
from tests.support.addresses import free_port, some_address
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S, until

ROOT = Path(__file__).parents[4]
NOBODY = 65534
"""A user that every Linux has."""


def ports(address: str) -> dict[Channel, int]:
    return {channel: free_port(address, socket.SOCK_DGRAM) for channel in Channel}


@pytest.fixture
def address() -> str:
    return some_address()


@pytest.fixture
def underlay(address: str) -> Iterator[UdpUnderlay]:
    opened = UdpUnderlay(address, ports(address))
    yield opened
    opened.close()


@pytest.fixture
def untrusted(address: str) -> Iterator[tuple[str, UdpUnderlay, socket.socket]]:
    """A plain socket on another address, and an underlay whose data port it has there."""
    there = some_address()
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as plain:
        plain.bind((there, 0))
        plain.settimeout(TIMEOUT_S)
        opened = UdpUnderlay(address, ports(address) | {Channel.DATA: plain.getsockname()[1]})
        yield there, opened, plain
        opened.close()


def test_the_source_port_is_the_flows_and_a_dynamic_one(
    untrusted: tuple[str, UdpUnderlay, socket.socket],
) -> None:
    there, underlay, plain = untrusted
    seen: dict[int, set[int]] = {}
    for flow in [*range(20), *range(20)]:
        assert underlay.send(Channel.DATA, there, flow, b"frame")
        _, (_, port) = plain.recvfrom(100)
        seen.setdefault(flow, set()).add(port)
    assert all(len(of_flow) == 1 for of_flow in seen.values()), "a flow keeps its port"
    assert len(set.union(*seen.values())) == SENDERS, "flows are spread over all ports"
    assert all(port >= 49_152 for of_flow in seen.values() for port in of_flow)


async def test_on_one_machine_other_users_are_not_believed(needs_root: None, address: str) -> None:
    """Also if they send from the address of a node."""
    udp_ports, heard = ports(address), list[bytes]()
    underlay = UdpUnderlay(address, udp_ports)
    underlay.register_receiver(lambda _channel, _source, datagram: heard.append(datagram))
    with ExitStack() as opened:
        opened.callback(underlay.close)
        for name, user in ((b"stranger", NOBODY), (b"owner", os.getuid())):
            sender = opened.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
            os.fchown(sender.fileno(), user, -1)  # as if this user had made it
            sender.bind((address, 0))
            sender.sendto(name, (address, udp_ports[Channel.DATA]))
        await until(lambda: b"owner" in heard)
    assert heard == [b"owner"]


async def test_a_node_that_starts_again_is_believed_at_once(address: str) -> None:
    """Also if its last datagram was read when its socket had gone, and nothing told whose that had been."""
    udp_ports, heard = ports(address), list[bytes]()
    port = free_port(address, socket.SOCK_DGRAM)

    def send(datagram: bytes, port: int) -> socket.socket:
        sender = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        sender.bind((address, port))
        sender.sendto(datagram, (address, udp_ports[Channel.DATA]))
        return sender

    underlay = UdpUnderlay(address, udp_ports)
    try:
        send(b"last words", port).close()
        with send(b"of another node", 0):
            underlay.register_receiver(lambda _channel, _source, datagram: heard.append(datagram))
            await until(lambda: heard == [b"of another node"])
        with send(b"here again", port):
            await until(lambda: heard[1:] == [b"here again"])
    finally:
        underlay.close()


def test_the_next_port_is_taken_where_one_is_in_use(address: str) -> None:
    first = UdpUnderlay(address, ports(address))
    second = UdpUnderlay(address, ports(address))  # its senders find the first one's ports in use
    try:
        assert second.send(Channel.DATA, address, 0, b"")
    finally:
        first.close()
        second.close()


@pytest.mark.parametrize(
    ("destination", "datagram"),
    [("127.0.0.1", bytes(70_000)), ("192.0.2.1", b"")],
    ids=["too-long", "no-way-there"],
)
def test_what_the_kernel_refuses_is_told(underlay: UdpUnderlay, destination: str, datagram: bytes) -> None:
    assert not underlay.send(Channel.DATA, destination, 0, datagram)
    assert underlay.send(Channel.DATA, "127.0.0.1", 0, b"")


CROWDED = """
from shoal.node.edge.sockets.underlay import UdpUnderlay
from shoal.node.interfaces import Channel

underlay = UdpUnderlay("127.0.0.2", {Channel.DATA: 4789, Channel.CABLE: 8472})
sent = 0
while sent < 200_000 and underlay.send(Channel.DATA, "127.0.0.3", 0, bytes(1000)):
    sent += 1
assert 0 < sent < 200_000, sent
assert underlay.send(Channel.DATA, "127.0.0.3", 1, b"another flow has a socket of its own")
"""


def test_a_full_send_buffer_is_a_refusal_and_never_a_wait(namespaces: None) -> None:
    tc = need_command("tc", "iproute2")
    # The queue is emptied at the end: what stays in one fills the kernel's ICMP buffers until it is sent,
    # and at this rate no namespace of the machine would hear a ping for the next hour.
    slow = (
        f"ip link set lo up && {tc} qdisc add dev lo root tbf rate 8kbit burst 2kb limit 100000000"
        f' && {{ "$0" -c "$1"; code=$?; {tc} qdisc del dev lo root; exit $code; }}'
    )
    command = ["unshare", "--map-root-user", "--net", "sh", "-c", slow, sys.executable, CROWDED]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert done.returncode == 0, done.stderr


async def test_what_is_not_fetched_in_time_is_counted_as_overrun(address: str, underlay: UdpUnderlay) -> None:
    for _ in range(1000):
        underlay.send(Channel.DATA, address, 0, bytes(60_000))
    lost = underlay.kernel_drop_count
    assert 0 < lost < 1000
    arrived: list[int] = []
    underlay.register_receiver(lambda channel, source, datagram: arrived.append(len(datagram)))
    await until(lambda: len(arrived) + lost == 1000)
    assert underlay.kernel_drop_count == lost


async def test_what_leaves_together_arrives_one_by_one_and_in_order(
    untrusted: tuple[str, UdpUnderlay, socket.socket],
) -> None:
    """Both at another program, which reads plain datagrams, and at another node."""
    there, underlay, plain = untrusted
    sizes = [1400, 1400, 1400, 60, 1400, 8, 8, 8, 0, 0, 1, 9000, *[1400] * 65]
    sent = [bytes([number]) * size for number, size in enumerate(sizes)]
    underlay.register_receiver(lambda *_: None)
    for datagram in sent:
        assert underlay.send(Channel.DATA, there, 5, datagram)
    assert [await asyncio.to_thread(plain.recv, 65_536) for _ in sent] == sent


async def test_nodes_get_what_left_together_one_by_one(address: str, underlay: UdpUnderlay) -> None:
    heard: list[bytes] = []
    underlay.register_receiver(lambda channel, source, datagram: heard.append(datagram))
    sent = [bytes([number]) * (1400 if number % 50 else 700) for number in range(200)]
    for number, datagram in enumerate(sent):
        assert underlay.send(Channel.DATA, address, number // 100, datagram)
    await until(lambda: len(heard) == len(sent))
    assert heard == sent


async def test_what_is_refused_when_others_left_already_is_told_later(underlay: UdpUnderlay) -> None:
    refused: list[None] = []
    underlay.refused_late = lambda: refused.append(None)
    underlay.register_receiver(lambda *_: None)
    taken = [underlay.send(Channel.DATA, "192.0.2.1", 0, b"frame") for _ in range(1000)]
    assert not taken[0]
    assert taken.count(True) > 0
    await until(lambda: len(refused) == taken.count(True))


async def test_a_flood_leaves_the_event_loop_its_turn(address: str, underlay: UdpUnderlay) -> None:
    arrived = 0

    def receive(channel: Channel, source: str, datagram: bytes) -> None:
        nonlocal arrived
        arrived += 1
        underlay.send(Channel.DATA, address, arrived, datagram)  # a loop that would never end

    underlay.register_receiver(receive)
    for _ in range(200):
        underlay.send(Channel.DATA, address, 0, b"round and round")
    await until(lambda: arrived >= 2000)


def test_a_taken_port_is_named_and_nothing_is_left_open(address: str) -> None:
    wanted = ports(address)
    first = UdpUnderlay(address, wanted)
    with pytest.raises(
        Unavailable, match=rf"{wanted[Channel.CABLE]} of {address} is in use: stop what uses it"
    ):
        UdpUnderlay(address, wanted)
    first.close()
    UdpUnderlay(address, wanted).close()


def test_an_address_that_this_machine_does_not_have_is_named() -> None:
    with pytest.raises(Unavailable, match=r"no address 192\.0\.2\.7"):
        UdpUnderlay("192.0.2.7", {Channel.DATA: 4789, Channel.CABLE: 8472})
