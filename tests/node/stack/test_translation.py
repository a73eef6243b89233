"""Translated packets keep right checksums, broken ones stay broken, and the table has its bounds."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from scapy.layers.inet import ICMP, IP, TCP, UDP
from scapy.packet import Raw

from shoal.node.stack.translation import capacity, rewrite, translator
from shoal.node.stack.translation.flow import flow_in_icmp_error, flow_of
from shoal.node.stack.translation.translator import NatTable, PacketAfterDnat
from shoal.node.wire import ipv4

addresses = st.binary(min_size=4, max_size=4)
ports = st.integers(0, 65535)
ends = st.tuples(addresses, ports)
payloads = st.binary(max_size=50)
INSIDE, HOST, FAR = b"\xac\x11\x00\x02", b"\xc0\xa8\x41\x02", b"\xc0\xa8\x41\x03"
LAYERS = (
    lambda data: TCP(sport=1000, dport=80, seq=5) / Raw(data),
    lambda data: UDP(sport=1000, dport=80) / Raw(data),
    lambda data: ICMP(id=1000, seq=3) / Raw(data),
)


def packet(layer, source: str = "172.17.0.2", destination: str = "192.168.65.3") -> ipv4.Packet:  # type: ignore[no-untyped-def]
    return ipv4.parse(bytes(IP(src=source, dst=destination) / layer))


def checks(made: ipv4.Packet) -> None:
    """scapy computes the same checksums."""
    read = IP(made.emit())
    for kind in (TCP, UDP, ICMP):
        if kind in read:
            stood = read[kind].chksum
            del read[kind].chksum
            assert IP(bytes(read))[kind].chksum == stood


@pytest.mark.long
@given(st.sampled_from(LAYERS), payloads, ends)
def test_checksums_stay_right(layer, data: bytes, end: tuple[bytes, int]) -> None:  # type: ignore[no-untyped-def]
    original = packet(layer(data))
    for made in (rewrite.with_source(original, end), rewrite.with_destination(original, end)):
        checks(made)
        assert IP(made.emit()).len == IP(original.emit()).len
    there_and_back = rewrite.with_source(rewrite.with_source(original, end), flow_of(original).source)
    assert there_and_back == original


@pytest.mark.long
@given(st.sampled_from(LAYERS), st.binary(min_size=1, max_size=50), ends)
def test_what_was_broken_stays_broken(layer, data: bytes, end: tuple[bytes, int]) -> None:  # type: ignore[no-untyped-def]
    whole = bytearray(packet(layer(data)).emit())
    whole[-1] ^= 0x55
    made = rewrite.with_source(ipv4.parse(bytes(whole)), end)
    with pytest.raises(AssertionError):
        checks(made)


def masquerade(table: NatTable, sent: ipv4.Packet, now: float = 0.0) -> ipv4.Packet:
    """Out, behind the host's address."""
    return table.apply_source_nat(table.translate_destination(sent, "docker0", now), sent, HOST, now)


def table() -> NatTable:
    return NatTable(lambda protocol, destination, interface: None, lambda answer: False)


@pytest.mark.parametrize("layer", LAYERS)
def test_an_answer_finds_back(layer) -> None:  # type: ignore[no-untyped-def]
    nat = table()
    sent = packet(layer(b"x"))
    out = masquerade(nat, sent)
    assert (out.source, flow_of(out).source[1]) == (HOST, 1000)
    answer = rewrite.with_source(
        rewrite.with_destination(sent, flow_of(out).source), flow_of(sent).destination
    )
    back = nat.translate_destination(answer, "eth0", 1.0)
    assert back.is_known
    assert flow_of(back.packet).destination == (INSIDE, 1000)
    checks(back.packet)


def test_an_error_from_outside_finds_back_with_what_it_quotes() -> None:
    nat = table()
    out = masquerade(nat, packet(LAYERS[1](b"x")))
    error = ipv4.parse(bytes(IP(src="192.168.65.9", dst="192.168.65.2") / ICMP(type=11) / Raw(out.emit())))
    back = nat.translate_destination(error, "eth0", 1.0)
    assert back.packet.destination == INSIDE
    quoted = flow_in_icmp_error(back.packet)
    assert quoted is not None
    assert quoted.source == (INSIDE, 1000)
    checks(back.packet)


def test_an_error_from_inside_shows_the_host_not_the_container() -> None:
    served = (INSIDE, 80)
    nat = NatTable(lambda protocol, destination, interface: served, lambda answer: False)
    sent = packet(UDP(sport=1000, dport=8080) / Raw(b"x"), "192.168.65.3", "192.168.65.2")
    inside = nat.apply_source_nat(
        arrived := nat.translate_destination(sent, "eth0", 0.0), arrived.packet, None, 0.0
    )
    assert flow_of(inside).destination == served
    refusal = ipv4.parse(
        bytes(IP(src="172.17.0.2", dst="192.168.65.3") / ICMP(type=3, code=3) / Raw(inside.emit()))
    )
    arrived = nat.translate_destination(refusal, "docker0", 1.0)
    told = nat.apply_source_nat(arrived, arrived.packet, HOST, 1.0)
    assert (told.source, told.destination) == (HOST, FAR)
    quoted = flow_in_icmp_error(told)
    assert quoted is not None
    assert quoted.destination == (HOST, 8080)
    checks(told)


def test_a_conversation_that_is_silent_is_forgotten() -> None:
    nat = table()
    sent = packet(LAYERS[1](b"x"))
    out = masquerade(nat, sent)
    answer = rewrite.with_source(
        rewrite.with_destination(sent, flow_of(out).source), flow_of(sent).destination
    )
    assert nat.translate_destination(answer, "eth0", translator.UDP_S - 1).is_known
    assert not nat.translate_destination(answer, "eth0", 2 * translator.UDP_S).is_known
    assert len(nat) == 0


@pytest.mark.parametrize("kind", [TCP, UDP])
def test_unanswered_flows_make_room_and_an_open_connection_stays(monkeypatch, kind) -> None:
    monkeypatch.setattr(capacity, "CONNECTIONS_MAX", 20)
    nat = table()
    masquerade(nat, packet(TCP(sport=1000, dport=80)))
    answer = packet(TCP(sport=80, dport=1000, flags="SA"), "192.168.65.3", "192.168.65.2")
    assert nat.translate_destination(answer, "eth0", 0.0).is_known
    for port in range(1, 100):
        assert masquerade(nat, packet(kind(sport=port, dport=80)), now=port / 100).source == HOST
        assert len(nat) <= 40
    assert nat.translate_destination(answer, "eth0", 1.0).is_known
    assert len(nat.unexpired_connections(121.0)) == 1


def test_the_port_of_a_closed_connection_can_call_another_published_port_of_the_container() -> None:
    nat = NatTable(lambda *_: (INSIDE, 80), lambda answer: False)
    for port, flags in ((8080, "S"), (8080, "FA"), (8081, "S")):
        sent = packet(TCP(sport=1000, dport=port, flags=flags), "192.168.65.3", "192.168.65.2")
        assert nat.translate_destination(sent, "eth0", 0.0).packet.destination == INSIDE


@given(st.binary(max_size=80), st.sampled_from([1, 6, 17, 99]), st.booleans())
def test_any_packet_is_taken(data: bytes, protocol: int, inwards: bool) -> None:
    nat = NatTable(lambda *_: (INSIDE, 80), lambda answer: False)
    for _ in range(2):
        sent = ipv4.Packet(FAR, HOST, protocol, data)
        arrived: PacketAfterDnat = nat.translate_destination(sent, "eth0", 0.0)
        nat.apply_source_nat(arrived, arrived.packet, HOST if inwards else None, 0.0)
