"""The flow cache changes nothing but speed: a switchboard with it equals one that is observed throughout."""

import random

import pytest

from shoal.node.datapath import flow_cache
from shoal.node.datapath.counters import Counters
from shoal.node.datapath.segment import Port, Segment
from shoal.node.datapath.switchboard import Switchboard
from shoal.node.datapath.vtep import Vtep
from shoal.node.interfaces import Channel
from shoal.node.wire import ethernet, ipv4, vxlan

PEERS = "127.0.0.3", "127.0.0.4"
KINDS = None, None, "is_encrypted", "learning", "peers_only"


def mac(number):
    return b"\x02\0\0\0\0" + bytes((number,))


def frame(rng, destination, source):
    payload = bytes((0, rng.randrange(2), 0, 80)) + bytes(rng.choice((0, 20, 20, 200)))
    packet = ipv4.Packet(b"\x0a\0\0\1", b"\x0a\0\0\2", rng.choice((1, 6)), payload).emit()
    whole = ethernet.emit(mac(destination), mac(source), ethernet.TYPE_IPV4, packet)
    return whole if rng.random() < 0.95 else whole[: rng.choice((6, 13, 14, 30))]


def play(seed, *, is_cached):
    """Send frames between random changes. Return all that can be seen."""
    rng, seen, counters, is_refusing, stops = random.Random(seed), [], Counters(), False, []

    def send(*datagram):
        seen.append(datagram)
        return not is_refusing

    def deliver(number, data, now):
        if number == 1 and len(data) > 100:
            board.transmit(ports[1], frame(rng, 3, 1), now)
        seen.append((number, data))

    board = Switchboard(send, counters)
    if not is_cached:
        board.observers.add(lambda *_: None, is_passive=True)
    vtep = Vtep(4097)
    if kind := KINDS[seed % len(KINDS)]:
        setattr(vtep, kind, True)
    vtep.add_peer(PEERS[0])
    segment = Segment("app", "app", vtep)
    board.add_segment(segment)
    ports = [Port(f"c{n}", mac(n % 3), lambda *got, n=n: deliver(n, *got)) for n in range(4)]
    for port in ports[:2]:
        board.plug(segment, port)
    vtep.static.update({mac(2): PEERS[0], mac(3): PEERS[1]})
    for step in range(1500):
        port, now, is_usual = rng.choice(ports), step * 2.0, rng.random() < 0.8
        match rng.randrange(120):
            case 0:
                port.up = is_usual
            case 1:
                port.mtu = 1500 if is_usual else 100
            case 2:
                board.unplug_port(port) if port.segment else board.plug(segment, port)
            case 3:
                vtep.static[mac(rng.choice((2, 3)))] = rng.choice(PEERS)
            case 4:
                vtep.static.pop(mac(3), None)
            case 5:
                is_refusing = not is_usual
            case 6:
                board.intercept = None if is_usual else lambda _, data, *__: seen.append(data) is None
            case 7 if stops:
                stops.pop()()
            case 7 if not is_usual:
                stops.append(board.observers.add(lambda *hop: seen.append(repr(hop)), is_passive=True))
            case 8:
                board.transmit(port, frame(rng, 3, rng.choice((0, 2, 3, 4))), now)
            case other if other % 2:
                board.transmit(port, frame(rng, 3 if is_usual else 2, port.mac[5]), now)
            case _:
                datagram = vxlan.header(4097) + frame(rng, rng.randrange(5), 3)
                board.receive(Channel.DATA if is_usual else Channel.CABLE, rng.choice(PEERS), datagram, now)
    return seen, counters


@pytest.mark.parametrize("flows_max", [1, flow_cache.FLOWS_MAX])
@pytest.mark.long
def test_frames_and_counters_are_the_same_with_and_without_the_cache(monkeypatch, flows_max):
    monkeypatch.setattr(flow_cache, "FLOWS_MAX", flows_max)
    for seed in range(15):
        assert play(seed, is_cached=True) == play(seed, is_cached=False), seed
