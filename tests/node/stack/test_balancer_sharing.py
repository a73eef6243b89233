"""A balancer with busy clients, which reuse their ports and fill its table."""

import pytest
from scapy.layers.inet import TCP, UDP

from shoal.node.model.address import parse_ipv4
from shoal.node.stack.translation import capacity
from shoal.node.stack.translation.balancer import Balancer
from shoal.node.stack.translation.capacity import TranslationTableFull
from tests.node.stack.test_balancer import CLIENT, SERVICE, packet, table, translated
from tests.support.choice import one_in


def task_after(balancer: Balancer, flags: str, port: int, client: str = CLIENT, now: float = 0.0) -> str:
    """Send a TCP segment for each word of ``flags``, or a datagram for "udp"; return where the last goes."""
    for word in flags.split():
        layer = UDP(sport=port, dport=80) if word == "udp" else TCP(sport=port, dport=80, flags=word)
        made = translated(balancer, packet(layer, client), now)
    return made.dst


@pytest.mark.parametrize("is_published", [False, True])
@pytest.mark.parametrize("earlier", ["S", "S A FA", "S A R", "S" + " A" * 10])
def test_a_reused_port_does_not_lead_to_a_stopping_task(earlier: str, is_published: bool) -> None:
    balancer, back_ends = table("10.0.1.5", "10.0.1.6")
    balancer.offloads.on_change = lambda: None
    if is_published:
        balancer.published[6, 80] = balancer.virtual.pop(parse_ipv4(SERVICE)), 80
    assert [task_after(balancer, earlier, 5000) for _ in range(2)] == ["10.0.1.5"] * 2
    back_ends.add_or_update(parse_ipv4("10.0.1.5"), takes_new=False)
    assert task_after(balancer, "S A", 5000) == "10.0.1.6"
    assert not balancer.offloads.connections


def test_a_udp_flow_stays_with_a_stopping_task_until_it_is_gone() -> None:
    balancer, back_ends = table("10.0.1.5", "10.0.1.6")
    first = task_after(balancer, "udp", 5000)
    back_ends.add_or_update(parse_ipv4(first), takes_new=False)
    assert task_after(balancer, "udp", 5000) == first
    balancer.remove_connections_to_task(back_ends, parse_ipv4(first))
    assert task_after(balancer, "udp", 5000) == "10.0.1.6"


@pytest.mark.parametrize("short", one_in(4, ["udp", "S", "S A FA", "S A R"]))
def test_a_busy_client_loses_only_its_own_closed_and_idle_flows(monkeypatch, short: str) -> None:
    monkeypatch.setattr(capacity, "CONNECTIONS_MAX", 20)
    balancer, _ = table("10.0.1.5")
    task_after(balancer, "S A", 1)
    task_after(balancer, "udp", 2, "10.0.1.9")
    for port in range(10, 60):
        task_after(balancer, "udp", 3, now=port / 100)
        task_after(balancer, short, port, now=port / 100)
        kept = {connection.original.source[1] for connection in balancer.unexpired_connections(1.0)}
        assert kept >= {1, 2, 3, port}
        assert len(kept) <= 20


def test_a_client_with_too_many_open_connections_leaves_room_for_others(monkeypatch) -> None:
    monkeypatch.setattr(capacity, "CONNECTIONS_MAX", 27)
    balancer, _ = table("10.0.1.5")
    for port in range(1, 25):
        task_after(balancer, "S A", port)
    with pytest.raises(TranslationTableFull):
        task_after(balancer, "S", 25)
    assert all(task_after(balancer, "S A FA", port, "10.0.1.9") for port in range(1, 10))
    assert all(task_after(balancer, "A", port) for port in range(1, 25))
    assert task_after(balancer, "S", 25, now=900.0), "expired connections make room"


@pytest.mark.long
def test_a_client_that_has_used_every_ephemeral_port_leaves_ports_for_others() -> None:
    balancer, _ = table("10.0.1.5")
    question = packet(UDP(dport=80))
    for port in range(32_768, 61_000):
        balancer.translate_packet(question[:20] + port.to_bytes(2, "big") + question[22:], 0.0)
    assert task_after(balancer, "udp", 40_000, "10.0.1.9")
