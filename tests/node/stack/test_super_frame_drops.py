"""A super-frame that a stack drops counts as its segments."""

import errno

from shoal.node.datapath.counters import Counters
from shoal.node.datapath.drops import DropReason
from shoal.node.stack import interface
from shoal.node.wire.super_frame import strip_outer_header
from tests.node.stack.test_tcp import Link
from tests.support.super_frames import whole


def test_tcp_without_a_route(monkeypatch) -> None:
    def no_path(*_):
        raise OSError(errno.ENETUNREACH, "no route")

    link = Link()
    host = link.hosts[0]
    host.stack.tcp.sends_super_frames = True
    client, _ = link.pair()
    monkeypatch.setattr(type(host.stack.output), "resolve_route_to", no_path)
    client.write(bytes(2000), link.now)
    link.flush(client)
    assert host.drops() == {"no_route": 2}


def test_a_full_loopback(monkeypatch) -> None:
    monkeypatch.setattr(interface, "WAITING_MAX", 0)
    counters, any_interface = Counters(), Link().hosts[0].stack.interfaces["eth0"]
    interface.Loopback(any_interface, counters, print).enqueue_and_deliver(
        strip_outer_header(whole(), 14), 0.0
    )
    assert counters.total_dropped(DropReason.LOOPBACK_FULL) == any_interface.sent.dropped == 10
