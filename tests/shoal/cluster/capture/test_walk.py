"""The way of a packet in one line: where it came by until it was answered."""

from __future__ import annotations

from shoal.cluster.capture.walk import PacketTraceStep, hop_names_on_request_path
from shoal.node.model.address import parse_ipv4
from shoal.node.model.capture import CapturePoint, Outer
from shoal.node.wire import ethernet, ipv4
from shoal.node.wire.ipv4 import Packet

OUTER = Outer(source="127.0.0.2", destination="127.0.0.3", vni=4097)


def step(node: str, interface: str, stage: str, ends: str, outer: Outer | None = None) -> PacketTraceStep:
    source, _, destination = ends.partition(" > ")
    packet = Packet(parse_ipv4(source), parse_ipv4(destination), ipv4.PROTOCOL_ICMP, b"")
    frame = bytes(12) + ethernet.IPV4 + packet.emit()
    return PacketTraceStep(node, 0, CapturePoint(interface=interface, stage=stage, outer=outer), frame)


def test_the_way_through_a_tunnel_ends_at_the_container_that_is_reached() -> None:
    there, back = "10.0.1.3 > 10.0.1.2", "10.0.1.2 > 10.0.1.3"
    steps = [
        step("node-1", "probe eth0", "transmit", there),
        step("node-1", "tunnel app", "encapsulate", there, OUTER),
        step("node-2", "tunnel app", "receive", there, OUTER),
        step("node-2", "far eth0", "deliver", there),
        step("node-2", "far eth0", "transmit", back),
    ]
    assert hop_names_on_request_path(steps, "probe", parse_ipv4("10.0.1.2")) == [
        "probe",
        "node-1",
        "tunnel",
        "node-2",
        "far",
    ]
    assert hop_names_on_request_path(steps[:2], "probe", parse_ipv4("10.0.1.2")) == [
        "probe",
        "node-1",
        "tunnel",
    ]


def test_a_host_that_answers_is_the_end_and_one_that_calls_itself_is_sent_on() -> None:
    host = parse_ipv4("192.168.65.3")
    steps = [
        step("node-1", "host eth0", "transmit", "192.168.65.2 > 192.168.65.3"),
        step("node-1", "lan", "encapsulate", "192.168.65.2 > 192.168.65.3"),
        step("node-2", "host eth0", "deliver", "192.168.65.2 > 192.168.65.3"),
        step("node-2", "host eth0", "transmit", "192.168.65.3 > 192.168.65.2"),
    ]
    assert hop_names_on_request_path(steps, "probe", host) == ["probe", "node-1", "LAN", "node-2"]
    steps = [
        step("node-2", "host docker0", "transmit", "192.168.65.3 > 172.17.0.2"),
        step("node-2", "web eth0", "deliver", "192.168.65.3 > 172.17.0.2"),
    ]
    assert hop_names_on_request_path(steps, "probe", host) == ["probe", "node-2", "web"]
