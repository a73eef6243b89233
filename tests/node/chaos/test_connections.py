"""Which connections a partition of flows cuts, in cases that tests/tools/fault_model does not draw."""

import random

import pytest

from shoal.node.chaos import connections
from shoal.node.chaos.connections import IDLE_S, FlowId
from shoal.node.chaos.faults import Direction, FaultInjectionRequest, Scope, TrafficAttributes
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Flows, Plane
from shoal.node.chaos.table import FaultTable
from shoal.node.wire import icmp, ip, ipv4, tcp

OUT, IN = Direction.OUTGOING, Direction.INCOMING


class Host:
    """Tells whether packets to or from one peer pass. Both ends use the same port."""

    def __init__(self, address_bytes: int) -> None:
        self.table, self.now = FaultTable(random.Random(0)), 0.0
        self.ends = b"\x0a" * address_bytes, b"\x0b" * address_bytes

    def cut(self, flows: Flows, direction: Direction = Direction.BOTH) -> None:
        self.table.inject_fault(
            FaultInjectionRequest(Partition(flows=flows), Scope(direction=direction), 3600), self.now
        )

    def _passes(self, protocol: int, payload: bytes, direction: Direction = OUT) -> bool:
        packet = ipv4.Packet(*(self.ends if direction is OUT else self.ends[::-1]), protocol, payload).emit()
        tracked = self.table.connections.tracking_state_of_frame(
            bytes(12) + ip.ethertype(packet) + packet, self.now
        )
        return (
            self.table.apply_to_traffic(
                TrafficAttributes(Plane.DATA, direction, tracked=tracked), self.now
            ).mode
            is None
        )

    def udp(self, port: int, direction: Direction = OUT) -> bool:
        return self._passes(ipv4.PROTOCOL_UDP, port.to_bytes(2, "big") * 4, direction)

    def tcp(self, flags: int) -> bool:
        return self._passes(ipv4.PROTOCOL_TCP, tcp.Segment(80, 80, 0, 0, flags, 0).emit(*self.ends))

    def ping(self, identifier: int) -> bool:
        return self._passes(ipv4.PROTOCOL_ICMP, icmp.Echo(True, identifier, 0, b"").emit(*self.ends))


@pytest.fixture(params=[4, 16], ids=["IPv4", "IPv6"])
def host(request: pytest.FixtureRequest) -> Host:
    return Host(request.param)


def test_a_running_ping_is_established_and_the_next_is_new(host: Host) -> None:
    host.ping(1)
    host.cut(Flows.NEW)
    assert (host.ping(1), host.ping(2)) == (True, False)


def test_a_connection_that_reuses_the_ports_of_a_cut_one_is_new(host: Host) -> None:
    host.cut(Flows.ESTABLISHED)
    assert [host.tcp(flags) for flags in (tcp.ACK, tcp.SYN, tcp.ACK)] == [False, True, True]


def test_only_an_idle_flow_of_udp_ends(host: Host) -> None:
    assert all([host.udp(1), host.udp(2), host.tcp(tcp.SYN)])
    host.now = IDLE_S - 1
    host.udp(1, IN)
    host.now = IDLE_S + 1
    host.cut(Flows.NEW)
    assert (host.udp(1), host.udp(2), host.tcp(tcp.ACK)) == (True, False, True)


def test_a_dropped_datagram_does_not_keep_the_peer_from_opening_the_flow(host: Host) -> None:
    host.cut(Flows.NEW, OUT)
    assert [host.udp(7946, direction) for direction in (OUT, OUT, IN, OUT)] == [False, False, True, True]


def test_a_full_table_keeps_the_busy_flows(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connections, "CONNECTIONS_MAX", 8)
    for port in range(2, 50):
        host.now += 1
        assert all([host.udp(1), host.udp(port)])
    host.cut(Flows.NEW)
    assert (host.udp(1), host.udp(2), host.udp(49)) == (True, False, True)


def test_no_flow_is_cut_as_new_before_the_fast_path_has_reported_its_own(host: Host) -> None:
    host.table.connections.set_fast_path(is_present=True)
    host.cut(Flows.NEW)
    assert host.udp(1)
    host.table.connections.add_fast_path_flows(
        [(FlowId(ipv4.PROTOCOL_UDP, *host.ends, 2, 2), 5.0)], 1, host.now
    )
    assert (host.udp(1), host.udp(2, IN), host.udp(3)) == (True, True, False)
