"""What a node caught as packets of the file: outer headers, comments, and the order of several nodes."""

from scapy.layers.inet import ICMP, IP, UDP
from scapy.layers.l2 import Dot1Q, Ether
from scapy.layers.vxlan import VXLAN

from shoal.cluster.capture.packets import ANSWERED, FrameToPacketConverter, Packet, PacketSorter
from shoal.node.model.capture import CapturedFrames, CapturePoint, Outer
from shoal.node.model.times import NANOSECONDS

PING = bytes(Ether(src="02:42:0a:00:01:03", dst="02:42:0a:00:01:02") / IP(src="10.0.1.3") / ICMP() / b"hello")
WEB = CapturePoint(interface="web eth0", stage="transmit", is_outgoing=True)
OUTER = Outer(source="127.0.0.2", destination="127.0.0.3", vni=4097, udp_port=4789)
TUNNEL = CapturePoint(interface="tunnel app", stage="encapsulate", is_outgoing=True, outer=OUTER)


def caught(*seen: tuple[float, CapturePoint], frame: bytes = PING, cut: int = 0) -> CapturedFrames:
    """The same frame at these places and moments."""
    points = tuple(dict.fromkeys(point for _, point in seen))
    return CapturedFrames(
        points=points,
        where=[points.index(point) for _, point in seen],
        at=[at for at, _ in seen],
        again=[number > 0 for number in range(len(seen))],
        lengths=[len(frame)] if cut else [],
        frames=[frame[:cut] if cut else frame],
        wall_offset_s=100.0,
    )


def test_a_frame_in_a_tunnel_stands_in_its_outer_headers() -> None:
    (packet,) = FrameToPacketConverter("node-1").convert_frames(caught((1.5, TUNNEL)))
    assert packet.interface == "node-1 tunnel app"
    assert packet.at_ns == 101.5 * NANOSECONDS
    assert packet.length == len(packet.data) == len(PING) + 50
    seen = Ether(packet.data)
    assert (seen[IP].src, seen[IP].dst, seen[UDP].dport) == ("127.0.0.2", "127.0.0.3", 4789)
    assert 49152 <= seen[UDP].sport <= 65535
    assert (seen[VXLAN].vni, bytes(seen[VXLAN].payload)) == (4097, PING)
    checked = Ether(packet.data)
    del checked[IP].chksum
    assert bytes(checked) == packet.data, "the header's checksum is right"


def test_what_was_cut_off_still_counts() -> None:
    (packet,) = FrameToPacketConverter("node-1").convert_frames(caught((1.5, TUNNEL), cut=20))
    assert packet.data.endswith(PING[:20])
    assert packet.length == len(PING) + 50
    assert Ether(packet.data)[IP].len == len(PING) + 36


def test_next_to_nothing_is_left_of_a_frame() -> None:
    (packet,) = FrameToPacketConverter("node-1").convert_frames(caught((1.5, TUNNEL), cut=1))
    assert packet.data.endswith(PING[:1])
    assert packet.length == len(PING) + 50


def test_a_datagram_that_was_no_vxlan_is_shown_as_it_came() -> None:
    drop = CapturePoint(interface="tunnel", stage="drop", outer=OUTER, verdict="malformed_vxlan")
    (packet,) = FrameToPacketConverter("node-1").convert_frames(caught((1.0, drop), frame=b"hello"))
    seen = Ether(packet.data)[UDP]
    assert (seen.len, bytes(seen.payload)) == (8 + 5, b"hello")


def test_a_frame_of_a_vlan_has_its_tag_on_the_lan() -> None:
    lan = CapturePoint(interface="lan.10", stage="receive", vlan=10)
    (packet,) = FrameToPacketConverter("node-1").convert_frames(caught((1.0, lan)))
    assert Ether(packet.data)[Dot1Q].vlan == 10
    assert packet.length == len(PING) + 4


def test_a_drop_is_a_comment_on_the_packet_that_was_dropped() -> None:
    drop = CapturePoint(interface="web eth0", stage="drop", verdict="no_forwarding_entry")
    first, second = FrameToPacketConverter("node-1").convert_frames(
        caught((1.0, WEB), (1.0, drop), (2.0, WEB))
    )
    (comment,) = first.comments
    assert comment.startswith("dropped: no_forwarding_entry: the destination MAC address is unknown")
    assert first.is_outgoing
    assert second.comments == ()


def test_a_drop_alone_is_a_packet_too() -> None:
    drop = CapturePoint(interface="web eth0", stage="drop", verdict="port_down")
    (packet,) = FrameToPacketConverter("node-1").convert_frames(caught((1.0, drop)))
    assert packet.comments == ("dropped: port_down: its port is unplugged, or its link is down",)


def test_two_copies_of_one_frame_are_two_packets() -> None:
    assert len(FrameToPacketConverter("node-1").convert_frames(caught((1.0, WEB), (1.0, WEB)))) == 2


def test_an_answer_of_the_network_itself_says_so_once() -> None:
    answer = CapturePoint(interface="web eth0", stage="answer")
    arrival = CapturePoint(interface="web eth0", stage="deliver")
    (packet,) = FrameToPacketConverter("node-1").convert_frames(caught((1.0, answer), (1.0, arrival)))
    assert packet.comments == (ANSWERED,)


def at(*moments: int) -> list[Packet]:
    return [Packet(moment, "node-1 lan", b"", 0) for moment in moments]


def test_packets_of_several_nodes_go_on_in_order_though_some_come_late() -> None:
    order = PacketSorter()
    order.buffer_packets(at(10, 30))
    written = order.pop_ready()
    order.buffer_packets(at(20))  # another node tells later
    written += order.pop_ready()
    order.buffer_packets(at(40))
    written += order.pop_ready()
    assert [packet.at_ns for packet in written] == [10, 20, 30]
    assert [packet.at_ns for packet in order.pop_remaining()] == [40]
