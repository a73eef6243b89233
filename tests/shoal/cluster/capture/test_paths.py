"""A path has only the links that nodes have recorded, and says where it breaks off."""

import random

import pytest

from shoal.cli.packet_trace import PacketPath
from shoal.cli.trace_text import format_path
from shoal.cluster.capture.connection import begins_connection, follow_connection
from shoal.cluster.capture.paths import PathBuilder
from shoal.cluster.capture.reasons import explain_hop
from shoal.node.model.address import parse_ip
from shoal.node.model.capture import CapturedFrames, CapturePoint, FlowDecision, Outer
from shoal.node.stack.translation.back_ends import BalancerBackendPool
from shoal.node.stack.translation.balancer import Balancer
from shoal.node.stack.translation.flow import Flow
from shoal.node.stack.translation.translator import NatTable
from shoal.node.wire import ethernet, icmp, ipv4, tcp
from shoal.web.journal import ClusterEventJournal
from shoal.web.walks import PacketPathRecorder
from tests.support.hops import CLIENT, SERVER, datagram, echo, seen, segment


def ping(source: str = "10.0.0.2") -> bytes:
    ends = parse_ip(source), parse_ip("10.0.1.3")
    packet = ipv4.Packet(*ends, ipv4.PROTOCOL_ICMP, icmp.Echo(True, 1, 1, b"").emit(*ends), identification=7)
    return bytes(12) + ethernet.IPV4 + packet.emit()


def at(stage: str, interface: str, segment: str = "app", vni: int = 0) -> CapturePoint:
    outer = Outer(source="127.0.0.2", destination="127.0.0.3", vni=vni) if vni else None
    is_outgoing = stage in ("transmit", "encapsulate")
    return CapturePoint(
        interface=interface, stage=stage, is_outgoing=is_outgoing, segment=segment, outer=outer
    )


def batch(*points: CapturePoint, frame: bytes = ping()) -> CapturedFrames:
    """One frame at several points, all at the same time."""
    count = len(points)
    return CapturedFrames(
        points=points, where=[*range(count)], at=[1.0] * count, again=[False] * count, frames=[frame] * count
    )


def follow(*batches: tuple[str, CapturedFrames]):
    paths = PathBuilder(100)
    hops = [hop for node, caught in batches for hop in paths.add(node, caught)]
    return follow_connection(next(filter(begins_connection, hops)))


SENT = "node-1", batch(at("transmit", "probe eth0"), at("encapsulate", "tunnel app", vni=1))
TWIN = "node-2", batch(at("receive", "tunnel twin", "twin", 2), at("deliver", "stranger eth0", "twin"))


@pytest.mark.parametrize("order", [1, -1])
def test_an_equal_frame_of_another_network_stays_out_whoever_reports_first(order):
    arrived = "node-2", batch(at("receive", "tunnel app", vni=1), at("deliver", "web eth0"))
    connection = follow(*[SENT, TWIN, arrived][::order])
    assert (connection.places(), connection.gaps()) == (["node-1", "tunnel", "node-2", "web"], [])


def test_a_packet_that_is_not_seen_to_arrive_has_a_gap():
    assert follow(SENT, TWIN).gaps() == ["the packet was last seen at tunnel app of node-1"]


def test_a_translation_without_a_record_is_a_gap():
    came = batch(at("transmit", "probe eth0"), at("deliver", "host docker0"))
    left = batch(at("transmit", "host eth0"), frame=ping("192.168.65.2"))
    connection = follow(("node-1", came), ("node-1", left))
    assert len(connection.request) == 2
    assert "Shoal does not record" in connection.gaps()[0]


def test_a_container_that_routes_is_passed():
    near = at("transmit", "probe eth0"), at("deliver", "router eth0")
    far = at("transmit", "router eth1", "far"), at("deliver", "web eth0", "far")
    connection = follow(("node-1", batch(*near, *far)))
    assert connection.places() == ["node-1", "router", "web"]
    assert explain_hop(connection.request[2], {}) == "routed by router"


@pytest.mark.parametrize(
    ("server", "places", "reason"),
    [
        ("web", ["node-1", "docker-proxy", "web"], "docker-proxy: it relays"),
        ("ingress-sbox", ["node-1", "ingress-sbox"], "DNAT rule of port 80, translation:"),
    ],
)
def test_only_the_port_of_a_container_has_a_docker_proxy(server, places, reason):
    goes = Flow(ipv4.PROTOCOL_TCP, (CLIENT, 40_000), (SERVER, 80))
    relay = CapturedFrames(decisions=(FlowDecision(kind="proxy", before=b"", after=goes.packed),))
    sent = seen(segment(tcp.SYN), "transmit host docker0", f"deliver {server} eth0")
    connection = follow(("node-1", relay), ("node-1", sent))
    assert connection.places() == places
    assert explain_hop(connection.request[0], {}).startswith(reason)


def test_broken_frames_do_not_stop_the_page():
    rng, recorder = random.Random(0), PacketPathRecorder(journal := ClusterEventJournal(), dict)
    recorder.watched = ["app"]
    for now in range(2000):
        frame = bytearray(ping() + ping()[ethernet.HEADER_BYTES :])
        for _ in range(4):
            frame[rng.choice((13, 14, 23, 34, rng.randrange(len(frame))))] = rng.choice(
                (1, 3, 6, 17, 0x60, 0x4F)
            )
        caught = batch(*SENT[1].points, frame=bytes(frame[: rng.randrange(2 * len(frame))]))
        recorder.add_captured_frames("node-1", caught, 0.0, now)
        recorder.record_completed_paths(now)
    assert {"packet", "connection"} <= {record.kind for record in journal.records_for_initial_page_load}


def test_a_delivered_retry_counts_and_not_the_syn_that_was_dropped_at_its_last_hop():
    ends = "container_fault web eth0", "deliver web eth0"
    tries = [("node-1", seen(segment(tcp.SYN), "transmit probe eth0", end)) for end in ends]
    assert follow(*tries).places() == ["node-1", "web"]


@pytest.mark.parametrize(("data", "number", "hops"), [(b"a", 1, 3), (b"a", 2, 2), (b"b", 1, 2)])
def test_another_datagram_of_equal_flow_and_length_is_not_joined(data, number, hops):
    came = seen(datagram(b"a", 1), "transmit probe eth0", "deliver router eth0")
    left = seen(datagram(data, number), "transmit router eth1", network="far")
    assert len(follow(("node-1", came), ("node-1", left)).request) == hops


@pytest.mark.parametrize("sent_unseen", [0, 1])
@pytest.mark.parametrize(("sandbox", "rule"), [("host", "MASQUERADE rule"), ("lb-app", "balancer: ")])
def test_a_rule_decides_only_about_the_packet_that_makes_the_row(sandbox, rule, sent_unseen):
    decisions: list[FlowDecision] = []
    nat, balancer = (
        NatTable(lambda *_: None, lambda *_: False, [decisions.append]),
        Balancer([decisions.append]),
    )
    balancer.virtual[SERVER] = pool = BalancerBackendPool("shop")
    pool.add_or_update(parse_ip("10.0.1.9"), takes_new=True)
    frame, paths = datagram(b"a"), PathBuilder(100)

    def translate() -> bytes:
        if sandbox != "host":
            return frame[:14] + (balancer.translate_packet(frame[14:], 0) or b"")
        packet = ipv4.Packet(CLIENT, SERVER, ipv4.PROTOCOL_UDP, frame[34:])
        arrived = nat.translate_destination(packet, "docker0", 0)
        return frame[:14] + nat.apply_source_nat(arrived, packet, parse_ip("192.168.65.2"), 0).emit()

    translated = [translate() for _ in range(3)][sent_unseen:]
    paths.add("node-1", CapturedFrames(decisions=tuple(dict.fromkeys(decisions[sent_unseen:]))))
    for number, left in enumerate(translated, sent_unseen):
        paths.add("node-1", seen(frame, "transmit probe eth0", f"deliver {sandbox} eth1"))
        (hop,) = paths.add("node-1", seen(left, f"transmit {sandbox} eth0"))
        assert (" row, " if number else rule) in explain_hop(hop, {})


@pytest.mark.parametrize(("end", "is_lost"), [("deliver web eth0", False), ("not_for_me host eth0", True)])
def test_a_flooded_packet_is_not_lost_with_the_copy_for_a_bystander(end, is_lost):
    sent = seen(echo(), "transmit probe eth0", "encapsulate lan", "underlay_fault lan", "encapsulate lan")
    way = follow(("node-1", sent), ("node-2", seen(echo(), "receive lan", end))).request
    told = "".join(
        format_path(PacketPath(tuple(way), True, reasons=tuple(explain_hop(hop, {}) for hop in way)))
    )
    assert ("DROPPED" in told, "to every host" in told) == (is_lost, not is_lost)
