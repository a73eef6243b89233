"""Clients of a service reach its tasks in turn, and see only the service's address.

client 10.0.1.3   balancer 10.0.1.4 (and the service's 10.0.1.100)   tasks 10.0.1.5, 10.0.1.6, ...
"""

import asyncio
import errno
import random
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from scapy.layers.inet import IP, TCP, UDP
from scapy.packet import Raw

from shoal.engines.simulator.loop import run
from shoal.node.datapath.drops import DropReason
from shoal.node.model.address import parse_ipv4
from shoal.node.model.failpoint import OPEN, PacketFaultEffect
from shoal.node.stack.balancing_sandbox import LoadBalancerSandbox
from shoal.node.stack.echo import EchoReply
from shoal.node.stack.sandbox import Sandbox
from shoal.node.stack.translation.back_ends import BalancerBackendPool
from shoal.node.stack.translation.balancer import Balancer, NoBackendAvailable
from shoal.node.stack.translation.offloads import OFFLOAD_AFTER
from tests.node.stack.test_sandbox import Room, soon

SERVICE = "10.0.1.100"


class Service(Room):
    """The picture above."""

    def __init__(self, tasks: int = 2) -> None:
        super().__init__()
        self.client = self.sandbox("client")
        self.balancing = self.sandbox("lb-app", LoadBalancerSandbox)
        assert isinstance(self.balancing, LoadBalancerSandbox)
        self.balancing.stack.interfaces["eth0"].add_address(f"{SERVICE}/32")
        self.balancer = self.balancing.balancer
        self.balancer.own = parse_ipv4("10.0.1.4")
        self.back_ends = self.balancer.virtual[parse_ipv4(SERVICE)] = BalancerBackendPool("web")
        self.tasks = [self.sandbox(f"web.{number}") for number in range(1, tasks + 1)]
        for number in range(tasks):
            self.back_ends.add_or_update(self.address(number), takes_new=True)

    def address(self, number: int) -> bytes:
        return parse_ipv4(f"10.0.1.{5 + number}")


def with_service(scenario: Any, tasks: int = 2) -> None:
    async def main() -> None:
        await scenario(Service(tasks))

    run(main())


async def serve(task: Sandbox) -> None:
    """Answer each line with the task's name and the client's address."""
    listener = task.listen_tcp("0.0.0.0", 80)
    async with asyncio.TaskGroup() as group:
        while True:
            group.create_task(_answer(task.name, await listener.accept()))


async def _answer(name: str, stream: Any) -> None:
    while await stream.read():
        await stream.write(f"{name} {stream.remote[0]}".encode())


async def ask(stream: Any) -> str:
    await stream.write(b"who?")
    return (await soon(stream.read())).decode()


def test_connections_reach_the_tasks_in_turn_and_hide_the_client() -> None:
    async def scenario(service: Service) -> None:
        serving = [asyncio.ensure_future(serve(task)) for task in service.tasks]
        await asyncio.sleep(0)
        streams = [await soon(service.client.connect_tcp(SERVICE, 80)) for _ in range(4)]
        answers = [await ask(stream) for stream in streams]
        assert answers == [f"web.{number} 10.0.1.4" for number in (1, 2, 1, 2)]
        assert [await ask(stream) for stream in streams] == answers
        assert {stream.remote for stream in streams} == {(SERVICE, 80)}
        for task in serving:
            task.cancel()

    with_service(scenario)


def test_a_stopping_task_keeps_its_connections_and_a_task_that_is_gone_resets_them() -> None:
    async def scenario(service: Service) -> None:
        serving = [asyncio.ensure_future(serve(task)) for task in service.tasks]
        await asyncio.sleep(0)
        old = await soon(service.client.connect_tcp(SERVICE, 80))
        assert await ask(old) == "web.1 10.0.1.4"
        service.back_ends.add_or_update(service.address(0), takes_new=False)
        assert await ask(old) == "web.1 10.0.1.4"
        new = [await soon(service.client.connect_tcp(SERVICE, 80)) for _ in range(2)]
        assert [await ask(stream) for stream in new] == ["web.2 10.0.1.4"] * 2
        service.back_ends.remove(service.address(0))
        service.balancer.remove_connections_to_task(service.back_ends, service.address(0))
        with pytest.raises(ConnectionResetError):
            await ask(old)
        for task in serving:
            task.cancel()

    with_service(scenario)


def test_without_a_task_connections_and_datagrams_are_refused_and_pings_are_answered() -> None:
    async def scenario(service: Service) -> None:
        with pytest.raises(ConnectionRefusedError):
            await soon(service.client.connect_tcp(SERVICE, 80))
        datagrams = service.client.udp_socket()
        datagrams.connect(SERVICE, 53)
        datagrams.send(b"anybody?")
        with pytest.raises(OSError, match="refused") as refused:
            await soon(datagrams.receive())
        assert refused.value.errno == errno.ECONNREFUSED
        assert service.counters.total_dropped(DropReason.NO_BACK_END) == 2
        ping = service.client.open_ping_socket()
        ping.send(SERVICE, 1, b"")
        assert isinstance(await soon(ping.receive()), EchoReply)

    with_service(scenario, tasks=0)


def test_large_datagrams_arrive_whole_and_stay_with_one_task() -> None:
    async def scenario(service: Service) -> None:
        servers = []
        for task in service.tasks:
            servers.append(task.udp_socket())
            servers[-1].bind("0.0.0.0", 53)
        client = service.client.udp_socket()
        client.connect(SERVICE, 53)
        for size in (10, 5000):
            client.send(bytes(size))
            data, source = await soon(servers[0].receive())
            assert (len(data), source[0]) == (size, "10.0.1.4")
            servers[0].send(bytes(size + 1), source)
            assert len((await soon(client.receive()))[0]) == size + 1

    with_service(scenario)


def test_a_closed_port_of_a_task_is_told_to_the_client() -> None:
    async def scenario(service: Service) -> None:
        with pytest.raises(ConnectionRefusedError):  # a reset of the task
            await soon(service.client.connect_tcp(SERVICE, 81))
        datagrams = service.client.udp_socket()
        datagrams.connect(SERVICE, 53)
        datagrams.send(b"anybody?")
        with pytest.raises(ConnectionRefusedError):  # an ICMP error of the task
            await soon(datagrams.receive())

    with_service(scenario)


# -- the table alone --------------------------------------------------------------------------------

CLIENT, OWN = "10.0.1.3", parse_ipv4("10.0.1.4")


def table(*tasks: str) -> tuple[Balancer, BalancerBackendPool]:
    balancer, back_ends = Balancer(), BalancerBackendPool("web")
    balancer.own = OWN
    balancer.virtual[parse_ipv4(SERVICE)] = back_ends
    for task in tasks:
        back_ends.add_or_update(parse_ipv4(task), takes_new=True)
    return balancer, back_ends


def test_a_fault_keeps_tasks_that_stop_until_it_ends() -> None:
    faults = [PacketFaultEffect(lost=True)]
    back_ends = BalancerBackendPool("web", lambda: faults[0])
    first, second, third = (parse_ipv4(f"10.0.1.{number}") for number in (5, 6, 7))
    for task in (first, second, third):
        back_ends.add_or_update(task, takes_new=True)
    back_ends.add_or_update(second, takes_new=False)
    back_ends.remove(third)
    assert [back_ends.choose_next_task() for _ in range(3)] == [first, second, third]
    assert back_ends.list_backend_states() == [(first, True), (second, True), (third, True)]
    faults[0] = OPEN
    assert back_ends.list_backend_states() == [(first, True), (second, False)]
    assert [back_ends.choose_next_task() for _ in range(3)] == [first, first, first]


def packet(layer: Any, source: str = CLIENT, destination: str = SERVICE, ttl: int = 64) -> bytes:
    return bytes(IP(src=source, dst=destination, ttl=ttl) / layer)


def translated(balancer: Balancer, data: bytes, now: float = 0.0) -> Any:
    made = balancer.translate_packet(data, now)
    return None if made is None else IP(made)


@given(
    st.sampled_from((TCP, UDP)),
    st.binary(max_size=40),
    st.integers(1, 65535),
    st.binary(min_size=4, max_size=4),
)
@pytest.mark.long
def test_checksums_stay_right_both_ways(kind: Any, data: bytes, port: int, task: bytes) -> None:
    balancer, back_ends = table()
    back_ends.add_or_update(task, takes_new=True)
    there = translated(balancer, packet(kind(sport=port, dport=80) / Raw(data)))
    assert (there.src, there.ttl, there[kind].sport, there[kind].dport) == ("10.0.1.4", 63, port, 80)
    back = translated(balancer, packet(kind(sport=80, dport=port) / Raw(data), there.dst, "10.0.1.4"))
    assert (back.src, back.dst, back[kind].sport, back[kind].dport) == (SERVICE, CLIENT, 80, port)
    for made in (there, back):
        stood = made.chksum, made[kind].chksum
        del made.chksum, made[kind].chksum
        again = IP(bytes(made))
        assert stood == (again.chksum, again[kind].chksum)


def test_a_published_port_leads_to_another_port_of_the_tasks() -> None:
    balancer, back_ends = table("10.0.1.5")
    balancer.published[6, 8080] = back_ends, 80
    made = translated(balancer, packet(TCP(sport=5000, dport=8080), destination="172.18.0.2"))
    assert (made.dst, made.dport) == ("10.0.1.5", 80)
    made = translated(balancer, packet(TCP(sport=80, dport=5000, flags="SA"), "10.0.1.5", "10.0.1.4"))
    assert (made.src, made.sport) == ("172.18.0.2", 8080)
    assert translated(balancer, packet(TCP(sport=5000, dport=8081), destination="172.18.0.2")) is None


def test_two_clients_with_the_same_port_are_told_apart() -> None:
    balancer, _ = table("10.0.1.5")
    ports = [
        translated(balancer, packet(TCP(sport=5000, dport=80), client)).sport
        for client in (CLIENT, "10.0.1.9")
    ]
    assert ports == [5000, 32_768]
    back = translated(balancer, packet(TCP(sport=80, dport=ports[1], flags="SA"), "10.0.1.5", "10.0.1.4"))
    assert (back.dst, back.dport) == ("10.0.1.9", 5000)


@pytest.mark.parametrize(
    ("flags", "seconds"),
    [
        (["S"], 60),
        (["S", "A"], 900),
        (["S", "A", "FA"], 60),
        (["S", "A", "FA", "back FA"], 120),
        (["S", "A", "back FA"], 120),
        (["S", "A", "R"], 10),
        (["S", "A", "FA", "back FA", "S"], 60),
    ],
)
def test_conversations_are_remembered_as_long_as_by_linux(flags: list[str], seconds: float) -> None:
    balancer, _ = table("10.0.1.5")
    for each in flags:
        direction, _, flag = each.rpartition(" ")
        ends = ("10.0.1.5", "10.0.1.4") if direction else (CLIENT, SERVICE)
        ports = (80, 5000) if direction else (5000, 80)
        assert balancer.translate_packet(packet(TCP(sport=ports[0], dport=ports[1], flags=flag), *ends), 0.0)
    assert balancer.unexpired_connections(seconds - 0.1)
    assert not balancer.unexpired_connections(seconds)
    late = packet(TCP(sport=5000, dport=80, flags="A"))
    assert balancer.translate_packet(late, seconds) is None


def test_udp_is_remembered_for_five_minutes() -> None:
    balancer, _ = table("10.0.1.5", "10.0.1.6")
    question = packet(UDP(sport=5000, dport=53))
    answers = [translated(balancer, question, now).dst for now in (0.0, 299.0, 598.0, 898.0)]
    assert answers == ["10.0.1.5", "10.0.1.5", "10.0.1.5", "10.0.1.6"]


def test_the_turn_goes_on_as_tasks_come_and_go() -> None:
    _, back_ends = table("10.0.1.5", "10.0.1.7", "10.0.1.9")
    turns = [back_ends.choose_next_task()]
    back_ends.add_or_update(parse_ipv4("10.0.1.6"), takes_new=True)
    turns.append(back_ends.choose_next_task())
    back_ends.remove(parse_ipv4("10.0.1.7"))
    turns += [back_ends.choose_next_task(), back_ends.choose_next_task()]
    assert [turn and turn[3] for turn in turns] == [5, 6, 9, 5]


@given(st.binary(min_size=20, max_size=60), st.randoms(use_true_random=False))
def test_junk_is_translated_or_left_alone(data: bytes, rng: random.Random) -> None:
    balancer, _ = table("10.0.1.5")
    whole = bytearray(data)
    whole[9], whole[16:20] = rng.choice((1, 6, 17)), parse_ipv4(SERVICE)
    whole[8] = whole[8] or 1
    balancer.translate_packet(bytes(whole), 0.0)


def test_no_task_takes_new_conversations() -> None:
    balancer, back_ends = table("10.0.1.5")
    back_ends.add_or_update(parse_ipv4("10.0.1.5"), takes_new=False)
    with pytest.raises(NoBackendAvailable):
        balancer.translate_packet(packet(TCP(sport=1, dport=80)), 0.0)


@pytest.mark.parametrize("packet", [b"", b"\x45\x00\x00\x04", b"\x45\x00\x00\x08\x00\x00\x00\x00"])
def test_a_packet_shorter_than_its_header_is_a_counted_drop(packet: bytes) -> None:
    async def scenario(service: Service) -> None:
        frame = bytes.fromhex("02420a000104 02420a000103 0800") + packet
        service.balancing.frame_receiver_for("eth0")(frame, service.clock.now())
        assert service.counters.drops == {("", DropReason.MALFORMED_PACKET): 1}

    with_service(scenario)


def offloaded() -> tuple[Balancer, BalancerBackendPool]:
    """A balancer with one connection, which has sent enough packets at time 0."""
    balancer, back_ends = table("10.0.1.5")
    balancer.offloads.on_change = lambda: None
    for flags in ["S"] + ["A"] * (OFFLOAD_AFTER + 1):
        assert not balancer.offloads.connections
        balancer.translate_packet(packet(TCP(sport=5000, dport=80, flags=flags), CLIENT, SERVICE), 0.0)
    return balancer, back_ends


def test_an_offloaded_connection_expires_900_s_after_its_last_packet_in_the_kernel() -> None:
    balancer, _ = offloaded()
    (connection,) = balancer.offloads.connections
    balancer.extend_connection_timeout(connection, 3.0, 503.0)
    assert balancer.offloads.connections
    balancer.extend_connection_timeout(connection, float("inf"), 540.0)
    assert not balancer.offloads.connections
    assert (balancer.unexpired_connections(1399.0), balancer.unexpired_connections(1400.0)) == (
        [connection],
        [],
    )


def test_an_offload_ends_with_its_connection_or_its_task() -> None:
    balancer, _ = offloaded()
    balancer.translate_packet(packet(TCP(sport=5000, dport=80, flags="FA"), CLIENT, SERVICE), 1.0)
    assert not balancer.offloads.connections
    balancer, back_ends = offloaded()
    balancer.remove_connections_to_task(back_ends, parse_ipv4("10.0.1.5"))
    assert not balancer.offloads.connections
