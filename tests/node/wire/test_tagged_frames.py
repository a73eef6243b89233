"""Captures, faults and stacks see what is behind VLAN tags, and name the frames that are not IP."""

import random

import pytest
from scapy.layers.inet import ICMP, IP, TCP
from scapy.layers.l2 import ARP, LLC, STP, Dot1AD, Dot1Q, Dot3, Ether

from shoal.node.chaos.refusals import build_reset_for_receiver, is_reset_or_icmp_error, refusal
from shoal.node.datapath.counters import Counters
from shoal.node.datapath.drops import DropReason
from shoal.node.edge.clock import SystemClock
from shoal.node.observe.capture_expression import parse, summarize_frame
from shoal.node.stack.sandbox import Sandbox
from shoal.node.wire.show import describe_layers

ONE, TWO = "02:00:00:00:00:01", "02:00:00:00:00:02"
ETHER, PACKET = Ether(src=ONE, dst=TWO), IP(src="10.0.0.1", dst="10.0.0.2")
STACKED = bytes(ETHER / Dot1AD(vlan=7) / Dot1Q(vlan=100, prio=5) / PACKET / TCP(dport=80, flags="A"))
BPDU = bytes(
    Dot3(src=ONE, dst="01:80:c2:00:00:00")
    / LLC()
    / STP(rootid=4096, rootmac=TWO, pathcost=2, bridgeid=8192, bridgemac=ONE)
)


def test_tags_and_bpdus_are_described():
    assert describe_layers(STACKED)[1:4] == ["VLAN 7", "VLAN 100", "IPv4 10.0.0.1 > 10.0.0.2 ttl 64"]
    assert describe_layers(BPDU)[1:] == [f"STP root 1000.{TWO} cost 2, bridge 2000.{ONE}"]


@pytest.mark.parametrize(
    ("expression", "matching"),
    [("vlan", [STACKED]), ("vlan 100 and tcp port 80", [STACKED]), ("vlan 8", []), ("stp", [BPDU])],
)
def test_a_capture_filter_selects_them(expression, matching):
    test = parse(expression, str)
    assert [frame for frame in (STACKED, BPDU) if test(summarize_frame(frame))] == matching


def test_the_resets_of_a_rejecting_partition_stay_in_the_vlan():
    for reset in (refusal(STACKED), build_reset_for_receiver(STACKED)):
        assert reset[12:22] == STACKED[12:22]
        assert is_reset_or_icmp_error(reset)
    assert refusal(BPDU) is None


async def test_a_stack_ignores_a_priority_and_counts_a_vlan():
    counters, sent = Counters(), []
    host = Sandbox("host", SystemClock(), random.Random(1), counters)
    host.add_interface("eth0", TWO, 1500, lambda frame, now: sent.append(Ether(frame)), "10.0.0.2/24")
    receive = host.frame_receiver_for("eth0")
    receive(bytes(ETHER / ARP(hwsrc=ONE, psrc="10.0.0.1", pdst="10.0.0.2")), 0.0)
    for number in (0, 100):
        receive(bytes(ETHER / Dot1Q(vlan=number, prio=5) / PACKET / ICMP()), 0.0)
    host.close()
    assert sum(ICMP in frame for frame in sent) == 1
    assert counters.drops == {("", DropReason.UNKNOWN_PROTOCOL): 1}
