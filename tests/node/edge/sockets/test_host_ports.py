"""Ports of hosts are real sockets: open where docker says, given back, and shared fairly among hosts."""

import asyncio
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import closing, contextmanager

import pytest

from shoal.node.edge.sockets import host_ports, port_forwarding
from shoal.node.edge.sockets.host_ports import MachinePortPublisher
from shoal.node.edge.sockets.stream import SocketStream
from shoal.node.interfaces import HostPort
from tests.support.addresses import free_port, some_address
from tests.support.waiting import TIMEOUT_S, until

LAN = "192.168.65.2"


class Echo:
    """A container that says everything again."""

    def __init__(self) -> None:
        self._said: asyncio.Queue[bytes] = asyncio.Queue()

    async def read(self) -> bytes:
        return await self._said.get()

    async def write(self, data: bytes) -> None:
        self._said.put_nowait(data)

    def finish(self) -> None:
        self._said.put_nowait(b"")

    def close(self) -> None: ...


async def connect() -> Echo:
    return Echo()


def host(address: str = "") -> MachinePortPublisher:
    return MachinePortPublisher(address or some_address(), LAN, lambda *_: None)


def published(number: int, address: str = "0.0.0.0", protocol: str = "tcp") -> HostPort:
    return HostPort("web", protocol, address, number)


async def answers(address: str, number: int) -> bool:
    """Whether somebody there says again what we say."""
    try:
        reader, writer = await asyncio.open_connection(address, number)
    except ConnectionRefusedError:
        return False
    writer.write(b"hello")
    async with asyncio.timeout(TIMEOUT_S):
        said = await reader.readexactly(5)
    writer.close()
    return said == b"hello"


async def test_a_udp_port_answers_and_can_be_opened_again_when_it_was_closed() -> None:
    own = some_address()
    port = free_port(own, socket.SOCK_DGRAM)
    loop = asyncio.get_running_loop()
    for text in (b"one", b"two"):
        opened = host(own).open_real_port(published(port, protocol="udp"), connect)
        for address in (own, "127.0.0.1"):
            with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as client:
                client.setblocking(False)
                client.connect((address, port))
                client.send(text)
                async with asyncio.timeout(TIMEOUT_S):
                    assert await loop.sock_recv(client, 100) == text
        opened.close()


async def test_a_client_that_breaks_off_leaves_nobody_waiting() -> None:
    """Not even who opens the next file, which gets the number of the connection's socket."""
    others: list[socket.socket] = []

    async def connect_to_a_program() -> SocketStream:
        ours, other = socket.socketpair()
        others.append(other)
        return SocketStream(ours)

    own = some_address()
    port = free_port(own, socket.SOCK_STREAM)
    opened = host(own).open_real_port(published(port), connect_to_a_program)
    client = socket.create_connection((own, port))
    await until(lambda: bool(others))
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()
    others[0].setblocking(False)
    loop = asyncio.get_running_loop()
    async with asyncio.timeout(TIMEOUT_S):
        assert await loop.sock_recv(others[0], 1) == b""
        for _ in range(5):
            near_end, far_end = socket.socketpair()
            others += (near_end, far_end)
            near_end.setblocking(False)
            loop.call_later(0.01, far_end.send, b"x")
            assert await loop.sock_recv(near_end, 1) == b"x"
    opened.close()
    for each in others:
        each.close()


async def test_a_port_on_all_addresses_is_open_at_localhost_and_at_the_host_s_own() -> None:
    own = some_address()
    port = free_port("127.0.0.1", socket.SOCK_STREAM)
    real = host(own)
    opened = real.open_real_port(published(port), connect)
    assert [open_port.address for open_port in real.list_open_ports()] == ["127.0.0.1", own]
    for address in ("127.0.0.1", own, "localhost"):
        assert await answers(address, port)
    opened.close()
    assert not await answers("127.0.0.1", port)
    assert real.list_open_ports() == ()


async def test_the_second_host_is_told_where_its_port_is_and_has_localhost_after_the_first(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(host_ports, "LOOK_S", 0.01)
    port = free_port("127.0.0.1", socket.SOCK_STREAM)
    address = some_address()
    first, second = host(), host(address)
    held = first.open_real_port(published(port), connect)
    assert first.unavailable_error(published(port)) is None, "it is its own"
    assert str(second.unavailable_error(published(port))) == (
        f"localhost:{port} belongs to another host or program: use {address}:{port}"
    )
    waiting = second.open_real_port(published(port), connect)
    assert waiting.is_shared
    assert [open_port.address for open_port in second.list_open_ports()] == [address]
    assert await answers(address, port)
    held.close()
    await until(lambda: not waiting.is_shared)
    assert {open_port.address for open_port in second.list_open_ports()} == {"127.0.0.1", address}
    assert await answers("127.0.0.1", port)
    waiting.close()


async def test_a_program_that_has_all_of_a_port_leaves_it_to_the_simulation() -> None:
    with socket.create_server(("", 0)) as program:
        port = program.getsockname()[1]
        assert str(host().unavailable_error(published(port))) == (
            f"port {port} is open to emulated hosts and containers alone: "
            "another program of your machine has it"
        )


async def test_what_the_host_alone_is_to_reach_opens_at_localhost_alone() -> None:
    port = free_port("127.0.0.1", socket.SOCK_STREAM)
    far = host("203.0.113.7")  # an address that other machines would reach
    for wanted, found in (("127.0.0.1", ["127.0.0.1"]), ("172.17.0.1", [])):
        opened = far.open_real_port(published(port, wanted), connect)
        assert [open_port.address for open_port in far.list_open_ports()] == found
        assert not opened.missing
        opened.close()
    assert list(far.open_real_port(published(port, LAN), connect).missing) == [("203.0.113.7",)]


@contextmanager
def without_root() -> Iterator[None]:
    """As a student's own program."""
    if before := os.geteuid():
        yield
        return
    os.seteuid(65_534)
    try:
        yield
    finally:
        os.seteuid(before)


async def test_a_port_below_1024_needs_root_and_says_so() -> None:
    with without_root():
        assert str(host().unavailable_error(published(97))) == (
            "port 97 is open to emulated hosts and containers alone: "
            "on your own machine, ports below 1024 need root"
        )


async def test_a_full_udp_port_still_answers_new_clients(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(port_forwarding, "CLIENTS_MAX", 2)
    own = some_address()
    port = free_port(own, socket.SOCK_DGRAM)
    with closing(host(own).open_real_port(published(port, protocol="udp"), connect)):
        for _ in range(6):
            with socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as client:
                client.sendto(b"hello", (own, port))
                async with asyncio.timeout(TIMEOUT_S):
                    assert await asyncio.get_running_loop().sock_recv(client, 100) == b"hello"
