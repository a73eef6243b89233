"""Super-frames reach a node of this machine whole and without loss; every other peer gets wire frames."""

import asyncio
import errno
import os
import socket
import time
from collections.abc import AsyncIterator
from contextlib import closing
from types import SimpleNamespace

import pytest

from shoal.node.edge.sockets import local_links, underlay
from shoal.node.interfaces import Channel
from shoal.node.wire import vxlan
from shoal.node.wire.super_frame import cut, segment_count
from tests.support.addresses import free_port, some_address
from tests.support.super_frames import flat, whole
from tests.support.waiting import TIMEOUT_S, until

DEFAULT_MEM_MAX = 212_992
"""Linux's default of net.core.rmem_max and wmem_max."""
LARGEST = vxlan.header(7) + whole(65_535 - 52)
SMALL = vxlan.header(7) + whole()


@pytest.fixture
async def ends(monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[SimpleNamespace]:
    """Two underlays with the buffers of an ordinary machine; ``heard`` by the second."""
    monkeypatch.setattr(underlay, "BUFFER_BYTES", DEFAULT_MEM_MAX)
    made = SimpleNamespace(here=some_address(), there=some_address(), heard=[], lost=[])
    made.port = free_port(made.there, socket.SOCK_DGRAM)
    made.one, made.two = (
        underlay.UdpUnderlay(address, {Channel.DATA: made.port}) for address in (made.here, made.there)
    )
    made.one.refused_late = lambda: made.lost.append(1)
    made.one.register_receiver(lambda *_: None)
    made.two.register_receiver(
        lambda _, source, datagram: made.heard.append(datagram if source == made.here else None)
    )
    made.send = lambda datagram: made.one.send(Channel.DATA, made.there, 1, datagram)
    yield made
    made.one.close()
    made.two.close()


async def test_a_window_of_four_megabytes_arrives_whole_and_in_order(ends: SimpleNamespace) -> None:
    sent = [b"first", *(datagram for number in range(64) for datagram in (LARGEST, b"short %d" % number))]
    assert all(ends.send(datagram) for datagram in sent)  # meanwhile the peer reads nothing
    await until(lambda: len(ends.heard) >= len(sent))
    assert ends.heard == sent
    assert list(map(segment_count, ends.heard)) == list(map(segment_count, sent))
    assert (ends.two.kernel_drop_count, ends.lost) == (0, [])


async def test_the_queue_has_a_limit_and_what_it_loses_is_counted(ends: SimpleNamespace) -> None:
    taken = sum(ends.send(LARGEST) for _ in range(200))
    assert 100 < taken < 150
    ends.two.close()
    await until(lambda: ends.lost)
    assert (taken - 10) * LARGEST.segments < len(ends.lost) < taken * LARGEST.segments


async def test_a_plain_udp_socket_in_place_of_a_node_gets_wire_frames(ends: SimpleNamespace) -> None:
    assert ends.send(SMALL)
    await until(lambda: ends.heard)
    ends.two.close()
    with socket.socket(type=socket.SOCK_DGRAM | socket.SOCK_NONBLOCK) as plain:
        plain.bind((ends.there, ends.port))
        await until(lambda: ends.send(SMALL))
        for datagram in cut(SMALL):
            assert (
                await asyncio.wait_for(asyncio.get_running_loop().sock_recv(plain, 65_535), TIMEOUT_S)
                == datagram
            )


async def test_the_socket_of_another_user_gets_nothing(ends: SimpleNamespace, monkeypatch) -> None:
    monkeypatch.setattr(local_links, "ROOT", -1)
    monkeypatch.setattr(local_links, "os", SimpleNamespace(getuid=lambda: os.getuid() + 1))
    assert ends.send(SMALL)
    await until(lambda: len(flat(ends.heard)) == 10)
    assert ends.heard == cut(SMALL)
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET | socket.SOCK_NONBLOCK) as stranger:
        stranger.connect(local_links.socket_name((ends.there, ends.port)))
        assert await asyncio.wait_for(asyncio.get_running_loop().sock_recv(stranger, 1), TIMEOUT_S) == b""


async def test_a_false_super_frame_of_a_peer_is_malformed(ends: SimpleNamespace) -> None:
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as peer:
        peer.connect(local_links.socket_name((ends.there, ends.port)))
        for message in (
            ends.here.encode(),
            local_links.HEADER.pack(len(SMALL), 1, 0) + SMALL,
            local_links.HEADER.pack(60, 1024, 0) + SMALL[:60],
            b"\4",
            local_links.HEADER.pack(len(SMALL), 65_535, 0) + SMALL,
        ):
            peer.send(message)
        await until(lambda: len(ends.heard) == 4)
    assert ends.heard[:3] == [b""] * 3
    assert (type(ends.heard[3]), len(ends.heard[3])) == (bytes, len(SMALL)), (
        "one frame, which no MTU lets pass"
    )


async def test_a_super_frame_beyond_the_send_buffer_goes_as_wire_frames(ends: SimpleNamespace) -> None:
    ends.one._links._buffer_bytes = 16_384  # all that a small net.core.wmem_max grants
    assert ends.send(LARGEST)
    await until(lambda: len(ends.heard) == LARGEST.segments)
    assert ends.heard == cut(LARGEST)


async def test_a_listener_without_file_descriptors_rests_and_accepts_later(ends, monkeypatch) -> None:
    tries, accept = [], socket.socket.accept

    def exhausted(listener):
        tries.append(time.monotonic())
        if len(tries) == 1:
            raise OSError(errno.EMFILE, "Too many open files")
        return accept(listener)

    monkeypatch.setattr(socket.socket, "accept", exhausted)
    monkeypatch.setattr(local_links, "RETRY_S", 0.1)
    assert ends.send(SMALL)
    await until(lambda: ends.heard)
    assert tries[1] - tries[0] >= 0.09


async def test_a_busy_flow_keeps_its_order_while_many_others_come(ends: SimpleNamespace, monkeypatch) -> None:
    monkeypatch.setattr(underlay, "LINKED_FLOWS_MAX", 4)
    sent = []
    for other in range(2, 12):
        sent += [LARGEST, b"short %d" % other]
        assert ends.send(sent[-2])
        assert all(ends.one.send(Channel.DATA, ends.there, flow, SMALL) for flow in (other, other + 100))
        assert ends.send(sent[-1])
    await until(lambda: len(ends.heard) == 40)
    assert [datagram for datagram in ends.heard if datagram != SMALL] == sent


@pytest.mark.parametrize("links_max", [0, 1])
async def test_delayed_datagrams_keep_their_order_and_count_as_late(monkeypatch, links_max: int) -> None:
    monkeypatch.setattr(local_links, "LINKS_MAX", links_max)
    there, heard = some_address(), []
    ports = {Channel.DATA: free_port(there, socket.SOCK_DGRAM)}
    with (
        closing(underlay.UdpUnderlay(some_address(), ports)) as sender,
        closing(underlay.UdpUnderlay(there, ports)) as receiver,
    ):
        sender.register_receiver(lambda *_: None)
        receiver.register_receiver(
            lambda _channel, _source, datagram: heard.append((int(datagram), time.monotonic()))
        )
        dues = [time.monotonic() - 1 for _ in range(100)]
        for number, due in enumerate(dues):
            assert sender.send_at(Channel.DATA, there, 1, b"%d" % number, due)
        await until(lambda: len(heard) == len(dues))
    assert [number for number, _ in heard] == list(range(100))
    totals = sender.lateness.totals + receiver.lateness.totals
    assert totals.delivered == 100
    assert totals.mean_late_s >= 1


async def test_a_machine_joins_the_segments_that_another_has_cut(monkeypatch) -> None:
    choose = underlay._choose_batch_functions
    monkeypatch.setattr(underlay, "_choose_batch_functions", lambda _: choose("10.0.0.1"))
    monkeypatch.setattr(local_links.UnixSocketLinkPool, "link_to", lambda *_: None)
    there, heard = some_address(), []
    ports = {Channel.DATA: free_port(there, socket.SOCK_DGRAM)}

    with (
        closing(underlay.UdpUnderlay(some_address(), ports)) as sender,
        closing(underlay.UdpUnderlay(there, ports)) as receiver,
    ):
        receiver.register_receiver(lambda _channel, _source, datagram: heard.append(datagram))
        assert sender.send(Channel.DATA, there, 1, LARGEST)
        await until(lambda: len(flat(heard)) >= LARGEST.segments)
    assert flat(heard) == cut(LARGEST)
    assert len(heard) < LARGEST.segments
