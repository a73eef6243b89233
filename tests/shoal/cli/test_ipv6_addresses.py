"""The commands read and print addresses with colons."""

from __future__ import annotations

import click
import pytest

from shoal.cli.output import print_table
from shoal.cli.packet_trace import describe_unanswered_arp, split_destination
from shoal.cluster.capture.walk import PacketTraceStep, hop_names_on_request_path, select_packet_path
from shoal.node.model.address import parse_ip
from shoal.node.model.capture import CapturePoint
from shoal.node.wire import discovery, ethernet, icmp, ipv4

NEAR, FAR = parse_ip("fd00::3"), parse_ip("fd00::2")


def test_a_table_shows_addresses_as_they_are(capsys):
    print_table(["MAC", "ADDRESS"], [["6a:cd:ed:10:ab:60", "fd00:100:a::1"]])
    assert capsys.readouterr().out.split()[2:] == ["6a:cd:ed:10:ab:60", "fd00:100:a::1"]


def test_the_destination_of_a_trace():
    assert split_destination("fd00::2:80") == ("fd00::2:80", "")
    assert split_destination("[fd00::2]") == ("fd00::2", "")
    assert split_destination("[fd00::2]:80") == ("fd00::2", "80")
    assert split_destination("web:80") == ("web", "80")
    for wrong in ("[fd00::2]:http", "[fd00::2]80", "web:"):
        with pytest.raises(click.UsageError):
            split_destination(wrong)


def test_a_trace_follows_neighbour_discovery_as_it_follows_arp():
    def step(at_ns, interface, stage, packet):
        point = CapturePoint(interface=interface, stage=stage)
        return PacketTraceStep("node-1", at_ns, point, bytes(12) + ethernet.IPV6 + packet)

    asking = discovery.NeighborSolicitation(NEAR, discovery.solicited_node_address(FAR), FAR, bytes(6)).emit()
    answer = discovery.NeighborAdvertisement(FAR, NEAR, FAR, bytes(6), is_solicited=True).emit()
    ping = ipv4.Packet(NEAR, FAR, ipv4.PROTOCOL_ICMP, icmp.Echo(True, 1, 1, b"").emit(NEAR, FAR)).emit()
    steps = [
        step(1, "probe eth0", "transmit", asking),
        step(1, "bystander eth0", "deliver", asking),
        step(2, "web eth0", "transmit", answer),
        step(3, "probe eth0", "transmit", ping),
        step(3, "web eth0", "deliver", ping),
    ]
    assert select_packet_path(steps, "node-1", "probe", FAR) == steps
    assert hop_names_on_request_path(steps, "probe", FAR) == ["probe", "node-1", "web"]
    assert describe_unanswered_arp(tuple(steps), "fd00::2") == ""
    assert "answers neighbour discovery for fd00::2" in describe_unanswered_arp(tuple(steps[:2]), "fd00::2")
