"""IPv6 takes the path of IPv4 through a stack: neighbours, routes, sockets, forwarding and NAT."""

import errno
import random

import pytest
from scapy.layers import inet6
from scapy.layers.inet import TCP, UDP
from scapy.layers.inet6 import IPv6
from scapy.layers.l2 import Ether
from scapy.packet import Raw

from shoal.node.model.address import parse_ip
from shoal.node.stack.echo import EchoError, EchoReply, EchoRequest
from shoal.node.stack.neighbors import ONCE
from shoal.node.stack.sockets import parse_bind_address
from shoal.node.stack.translation.translator import NatTable
from shoal.node.stack.udptable import UdpBinding
from shoal.node.wire import icmp
from tests.node.stack.cable import MAC_A, MAC_B, Cable, Host, pair
from tests.support.ipv6_junk import FRAMES, Target, mutated

A, B, FAR, OUTSIDE = "fd00::3", "fd00::4", "2001:db8::9", "2001:db8::1"
LINK_A, LINK_B = "fe80::42:aff:fe00:103", "fe80::42:aff:fe00:104"


def dual(mtu=1500):
    a, b, cable = pair(mtu)
    a.stack.interfaces["eth0"].add_address(f"{A}/64")
    b.stack.interfaces["eth0"].add_address(f"{B}/64")
    return a, b, cable


def ping(host, to, size=8, ttl=64, now=0.0):
    host.stack.icmp.send_echo_request(host.echo, EchoRequest(parse_ip(to), 1, bytes(size), ttl, False), now)
    return host.answers()


def bound(host, address, port):
    binding = UdpBinding(lambda: None)
    host.stack.udp.bind(binding, parse_bind_address((address, port)))
    return binding


def routed(far_mtu=1500):
    """a -- b -- far, where b masquerades, and publishes a's UDP port 53."""
    a, b, _ = dual()
    outer, far = Cable(), Host(3)
    outer.plug(b.stack, "eth1", "02:00:00:00:00:01", f"{OUTSIDE}/64", far_mtu)
    outer.plug(far.stack, "eth0", "02:00:00:00:00:09", f"{FAR}/64", far_mtu)
    a.stack.routes.add("default", B, "eth0")
    b.stack.forwarding = True
    published = {(parse_ip(OUTSIDE), 5353): (parse_ip(A), 53)}
    b.stack.rules.translator = NatTable(lambda _, to, __: published.get(to), lambda _: False)
    b.stack.rules.snat_address = lambda packet: parse_ip(OUTSIDE) if packet.out_interface == "eth1" else None
    return a, b, far, outer


def test_a_ping_finds_its_neighbour_first():
    a, b, cable = dual()
    assert [(answer.source, answer.ttl) for answer in ping(a, B)] == [(B, 64)]
    asking, answer, *_ = cable.packets()
    assert (asking.dst, asking[IPv6].dst, asking.tgt) == ("33:33:ff:00:00:04", "ff02::1:ff00:4", B)
    assert (answer.dst, answer.S, answer.O, answer.R, answer.lladdr) == (MAC_A, 1, 1, 0, MAC_B)
    assert a.drops() == b.drops() == {}


@pytest.mark.parametrize(("to", "answers"), [("::1", "::1"), (LINK_B, LINK_B), ("ff02::1", LINK_B)])
def test_loopback_link_local_and_all_nodes_answer(to, answers):
    assert [answer.source for answer in ping(dual()[0], to)] == [answers]


def test_without_an_ipv6_address_only_loopback_works():
    a, _, _ = pair()
    a.stack.routes.add("default", "10.0.1.4", "eth0")
    assert ping(a, "::1")
    for to in (B, LINK_B):
        with pytest.raises(OSError, match="unreachable"):
            ping(a, to)


def test_a_silent_neighbour_is_unreachable():
    a, _, _ = dual()
    ping(a, "fd00::99")
    a.let_time_pass(10)
    assert [(answer.kind, answer.code) for answer in a.answers()] == [
        (icmp.UNREACHABLE, icmp.HOST_UNREACHABLE)
    ]


def test_an_announcement_moves_an_address_to_another_mac():
    a, _, cable = dual()
    ping(a, B)
    new = Host(3)
    cable.plug(new.stack, "eth0", "02:00:00:00:00:07", f"{B}/64")
    new.stack.resolution.neighbors.schedule_gratuitous_arps("eth0", parse_ip(B), ONCE, 0.0)
    new.let_time_pass(0)
    told = cable.packets()[-1]
    assert (told.dst, told[IPv6].dst, told.hlim, told.S, told.O) == (
        "33:33:00:00:00:01",
        "ff02::1",
        255,
        0,
        1,
    )
    ping(a, B)
    assert cable.packets()[0].dst == "02:00:00:00:00:07"


@pytest.mark.parametrize("has_ipv6", [True, False])
def test_what_kernels_send_unasked_is_no_drop(has_ipv6):
    a, _, cable = dual() if has_ipv6 else pair()
    alert = inet6.IPv6ExtHdrHopByHop(options=[inet6.RouterAlert()])
    for packet in (
        IPv6(src="::", dst="ff02::16", hlim=1) / alert / inet6.ICMPv6MLReport2(),
        IPv6(src=LINK_B, dst="ff02::2") / inet6.ICMPv6ND_RS(),
        IPv6(src="::", dst="ff02::1:ff00:104") / inet6.ICMPv6ND_NS(tgt=LINK_B),
    ):
        a.stack.receive_frame("eth0", bytes(Ether(src=MAC_B, dst="33:33:00:00:00:02") / packet), 0.0)
    assert (a.drops(), cable.frames) == ({}, [])


@pytest.mark.parametrize(
    ("source", "destination"),
    [("::", A), ("::1", A), ("ff02::1", A), (A, A), ("::ffff:10.0.1.4", A), (B, "::1")],
)
def test_impossible_addresses_are_martians(source, destination):
    a, _, _ = dual()
    a.stack.receive_frame(
        "eth0", bytes(Ether(src=MAC_B, dst=MAC_A) / IPv6(src=source, dst=destination) / UDP()), 0
    )
    assert a.drops() == {"martian": 1}


@pytest.mark.parametrize(("address", "hears"), [("0.0.0.0", [4]), ("::", [16]), ("*", [4, 16]), (B, [16])])
def test_a_wildcard_has_one_family_or_both(address, hears):
    a, b, _ = dual()
    server = bound(b, address, 7)
    listener = b.stack.tcp.listen(parse_bind_address((address, 7)), 5, lambda: None)
    for to in ("10.0.1.4", B):
        a.stack.udp.send(bound(a, "*", 0), b"x", (parse_ip(to), 7), 0.0)
        a.stack.tcp.connect((parse_ip(to), 7), (bytes(4), 0), lambda: None, 0.0)
    assert [len(sender[0]) for _, sender, _ in server.inbox] == hears
    assert [len(connection.block.ends.remote[0]) for connection in listener.queue] == hears
    assert [connection.block.sending.mss for connection in listener.queue] == [
        {4: 1460, 16: 1440}[address_bytes] for address_bytes in hears
    ]


def test_the_families_share_a_port_unless_one_socket_has_both():
    a, _, _ = dual()
    four, _ = bound(a, "0.0.0.0", 7), bound(a, "::", 7)
    with pytest.raises(OSError, match="in use"):
        bound(a, "*", 7)
    with pytest.raises(OSError, match="family"):
        a.stack.udp.send(four, b"", (parse_ip(B), 7), 0.0)


def test_each_family_has_its_routes():
    a, _, _ = dual()
    a.stack.routes.add("default", B, "eth0")
    assert a.stack.routes.find_route(parse_ip("8.8.8.8")) is None
    a.stack.routes.add("default", "10.0.1.4", "eth0")
    a.stack.interfaces["eth0"].remove_address(f"{A}/64")
    assert {len(route.destination) for route in a.stack.routes.list_routes()} == {4}


def test_a_link_below_1280_bytes_gets_no_ipv6():
    with pytest.raises(OSError, match="Invalid argument"):
        dual(1279)


@pytest.mark.parametrize("size", [8, 5000])
def test_a_ping_is_masqueraded_also_in_fragments(size):
    a, b, _, outer = routed(far_mtu=1300)
    (reply,) = ping(a, FAR, size)
    assert isinstance(reply, EchoReply)
    assert (reply.source, reply.ttl, len(reply.payload)) == (FAR, 63, size)
    assert max(map(len, outer.frames)) <= 1314
    sent = [packet[IPv6] for packet in outer.packets() if packet[IPv6].dst == FAR]
    assert {packet.src for packet in sent} == {OUTSIDE}
    assert inet6.ICMPv6EchoRequest in IPv6(bytes(inet6.defragment6(sent) if size > 8 else sent[0]))
    assert b.drops() == {}


def test_a_router_reports_too_big_and_the_sender_fragments():
    a, _, _, _ = routed(far_mtu=1300)
    (error,) = ping(a, FAR, 1400)
    assert isinstance(error, EchoError)
    assert (error.source, error.mtu) == (B, 1300)
    assert [answer.source for answer in ping(a, FAR, 1400)] == [FAR]
    assert [(answer.source, answer.kind) for answer in ping(a, FAR, ttl=1)] == [(B, icmp.TIME_EXCEEDED)]


def test_errors_find_back_through_nat_in_both_directions():
    a, _, far, _ = routed()
    for host, to in ((a, (parse_ip(FAR), 9)), (far, (parse_ip(OUTSIDE), 5353))):
        client = UdpBinding(lambda: None)
        host.stack.udp.connect(client, to)
        host.stack.udp.send(client, b"anybody?", None, 0.0)
        assert client.error == errno.ECONNREFUSED
    server = bound(a, "::", 53)
    far.stack.udp.send(bound(far, FAR, 1000), b"hello", (parse_ip(OUTSIDE), 5353), 0.0)
    assert server.pop_datagram() == (b"hello", (parse_ip(FAR), 1000))


def test_link_local_packets_stay_on_their_link():
    _, b, far, outer = routed()
    assert [answer.source for answer in ping(far, "ff02::1")] == ["fe80::ff:fe00:1"]
    outer.frames.clear()
    frame = Ether(src=MAC_A, dst=MAC_B) / IPv6(src=LINK_A, dst=FAR) / TCP() / Raw(b"x")
    b.stack.receive_frame("eth0", bytes(frame), 0.0)
    assert (outer.frames, b.drops()) == ([], {"martian": 1})


@pytest.mark.long
def test_junk_raises_nothing_and_what_is_malformed_is_counted():
    rng, target = random.Random(27), Target()
    for _ in range(1500):
        target.feed(mutated(rng.choice(FRAMES), rng))
    assert target.malformed > 100
