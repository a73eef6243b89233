"""IPv6, ICMPv6 and neighbour discovery have the bytes that scapy gives them."""

import pytest
from scapy.layers import inet6
from scapy.layers.inet import TCP, UDP
from scapy.layers.inet6 import IPv6
from scapy.layers.l2 import Ether
from scapy.packet import Raw

from shoal.node.datapath.vtep import flow_hash
from shoal.node.model.address import format_ip, link_local_ipv6_from_mac, parse_ip, parse_mac
from shoal.node.observe import capture_expression
from shoal.node.wire import discovery, icmp, ip, ipv4, show, super_frame, udp
from shoal.node.wire.malformed import MalformedPacket

A, B = "fd00::2", "fd00::ab:cdef"
ENDS = parse_ip(A), parse_ip(B)
MAC = "02:42:0a:00:01:03"
ETHER, HEADER = Ether(src=MAC, dst="02:42:0a:00:01:04"), IPv6(src=A, dst=B)
ON_LINK = IPv6(src=A, dst=B, hlim=255)
HOP_BY_HOP = inet6.IPv6ExtHdrHopByHop(options=[inet6.RouterAlert()])


def test_an_address_has_one_text_and_a_mac_gives_the_link_local_one():
    assert format_ip(parse_ip("FD00:0:0:0:0:0:00AB:CDEF")) == B
    assert format_ip(link_local_ipv6_from_mac(parse_mac(MAC))) == "fe80::42:aff:fe00:103"


@pytest.mark.parametrize("options", [Raw(), HOP_BY_HOP])
@pytest.mark.parametrize("offset", [0, 3])
def test_a_packet_is_read_and_written_to_the_same_bytes(options, offset):
    packet = IPv6(src=A, dst=B, tc=0xB8, fl=0x12345, hlim=7)
    packet = packet / options if options is HOP_BY_HOP else packet
    packet = packet / inet6.IPv6ExtHdrFragment(offset=offset, m=1, id=0x01020304) if offset else packet
    data = bytes(packet / UDP() / Raw(bytes(8)))
    read = ip.parse(data + b"padding")
    assert (read.source, read.destination, read.protocol, read.ttl) == (*ENDS, 17, 7)
    assert (read.fragment_offset, len(read.payload), read.total_bytes) == (8 * offset, 16, len(data))
    assert read.emit() == data


@pytest.mark.parametrize(
    "data",
    [
        bytes(HEADER)[:39],
        bytes(IPv6(src=A, dst=B, plen=9) / UDP()),
        bytes(IPv6(src=A, dst=B, version=5)),
        bytes(IPv6(src=A, dst=B, nh=0) / Raw(b"\x11\x01" + bytes(6))),
        bytes(IPv6(src=A, dst=B, nh=44) / Raw(bytes(7))),
        bytes(HEADER / HOP_BY_HOP / HOP_BY_HOP / UDP()),
    ],
)
def test_wrong_headers_are_malformed(data):
    with pytest.raises(MalformedPacket):
        ip.parse_ipv6(data)


def test_udp_needs_a_checksum():
    with pytest.raises(MalformedPacket, match="no checksum"):
        udp.parse(bytes(HEADER / UDP(chksum=0))[40:], *ENDS)


QUOTED = bytes(IPv6(src=B, dst=A) / UDP())


@pytest.mark.parametrize(
    ("layer", "message"),
    [
        (inet6.ICMPv6EchoRequest(id=1, seq=2, data=b"odd"), icmp.Echo(True, 1, 2, b"odd")),
        (inet6.ICMPv6EchoReply(id=1, seq=2), icmp.Echo(False, 1, 2, b"")),
        (inet6.ICMPv6DestUnreach(code=0) / QUOTED, icmp.Error(3, icmp.NET_UNREACHABLE, QUOTED)),
        (inet6.ICMPv6DestUnreach(code=3) / QUOTED, icmp.Error(3, icmp.HOST_UNREACHABLE, QUOTED)),
        (inet6.ICMPv6DestUnreach(code=4) / QUOTED, icmp.Error(3, icmp.PORT_UNREACHABLE, QUOTED)),
        (inet6.ICMPv6PacketTooBig(mtu=1300) / QUOTED, icmp.Error(3, icmp.FRAGMENTATION_NEEDED, QUOTED, 1300)),
        (inet6.ICMPv6TimeExceeded() / QUOTED, icmp.Error(icmp.TIME_EXCEEDED, 0, QUOTED)),
        (inet6.ICMPv6ParamProblem(code=1) / QUOTED, icmp.Error(3, icmp.PROTOCOL_UNREACHABLE, QUOTED)),
    ],
)
def test_icmpv6_has_the_values_of_icmp(layer, message):
    data = bytes(HEADER / layer)
    assert icmp.parse(ip.parse(data).payload, *ENDS) == message
    assert ipv4.Packet(*ENDS, ipv4.PROTOCOL_ICMP, message.emit(*ENDS)).emit() == data


def test_neighbour_discovery():
    asking = discovery.NeighborSolicitation(*ENDS, ENDS[1], parse_mac(MAC))
    answer = discovery.NeighborAdvertisement(*ENDS, ENDS[0], parse_mac(MAC), is_solicited=True)
    for message, layer in (
        (asking, inet6.ICMPv6ND_NS(tgt=B) / inet6.ICMPv6NDOptSrcLLAddr(lladdr=MAC)),
        (answer, inet6.ICMPv6ND_NA(tgt=A, R=0, S=1, O=1) / inet6.ICMPv6NDOptDstLLAddr(lladdr=MAC)),
    ):
        assert message.emit() == bytes(ON_LINK / layer)
        assert discovery.parse_frame(bytes(ETHER / ON_LINK / layer)) == message
        assert discovery.parse_frame(bytes(ETHER / IPv6(src=A, dst=B, hlim=254) / layer)) is None
    assert format_ip(discovery.solicited_node_address(ENDS[1])) == "ff02::1:ffab:cdef"


def test_a_super_frame_is_cut_into_the_segments_of_a_wire():
    def segment(at, data):
        return bytes(ETHER / HEADER / TCP(seq=at, flags="A") / Raw(data))

    data = bytes(range(250)) * 10
    whole = super_frame.parse(segment(0, data), 1000)
    expected = [segment(at, data[at : at + 1000]) for at in (0, 1000, 2000)]
    assert super_frame.cut(whole) == expected
    packet = ip.parse(super_frame.strip_outer_header(whole, 14))
    assert (packet.longest_segment_length, [segment.emit() for segment in packet.split_into_segments()]) == (
        1060,
        [frame[14:] for frame in expected],
    )


@pytest.mark.parametrize(
    ("layers", "text"),
    [
        (HEADER / inet6.ICMPv6EchoRequest(id=1, seq=2), "ICMPv6 echo request, id 1, seq 2, 8 bytes"),
        (HEADER / inet6.ICMPv6PacketTooBig(mtu=1300), "ICMPv6 packet too big, mtu 1300"),
        (ON_LINK / inet6.ICMPv6ND_NS(tgt=B), f"neighbour solicitation: who has {B}?"),
        (HEADER / HOP_BY_HOP / inet6.ICMPv6MLReport2(), "ICMPv6 multicast listener report"),
        (IPv6(src=A, dst=B, nh=1), "protocol 1, 0 bytes"),
    ],
)
def test_how_a_packet_is_shown(layers, text):
    assert show.describe_layers(bytes(ETHER / layers))[1:] == [f"IPv6 {A} > {B} hlim {layers.hlim}", text]


def test_filters_of_captures():
    def matching(layer):
        summary = capture_expression.summarize_frame(bytes(ETHER / HEADER / layer))
        return [text for text in texts if capture_expression.parse(text, str)(summary)]

    always = ["ip6", f"src host {A}", "net fd00::/64"]
    texts = [*always, "ip", "icmp", "icmp6", "tcp port 80", f"dst host {A}", "net fd01::/64", "net 0.0.0.0/0"]
    assert matching(TCP(dport=80)) == [*always, "tcp port 80"]
    assert matching(inet6.ICMPv6EchoRequest()) == [*always, "icmp6"]


def test_the_flow_hash_is_the_same_both_ways_and_differs_by_port():
    there, other = (flow_hash(bytes(ETHER / HEADER / TCP(sport=port, dport=80))) for port in (1, 2))
    assert other != there == flow_hash(bytes(ETHER / IPv6(src=B, dst=A) / TCP(sport=80, dport=1)))
