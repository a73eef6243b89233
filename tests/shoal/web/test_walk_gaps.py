"""A report calls no packet lost whose arrival a busy node may have left out."""

import math
from typing import Any

import pytest

from shoal.node.model.capture import CapturedFrames, CapturePoint
from shoal.node.wire import tcp
from shoal.web.journal import ClusterEventJournal
from shoal.web.walks import ALIKE_MAX, PACKETS_PER_S_MAX, PacketPathRecorder
from tests.support.hops import datagram, seen, segment


class Noted(ClusterEventJournal):
    def __init__(self) -> None:
        super().__init__()
        self.kinds: list[str] = []

    def record_event(self, kind, *_) -> None:
        self.kinds.append(kind)


def watching(journal: ClusterEventJournal) -> PacketPathRecorder:
    walks = PacketPathRecorder(journal, dict)
    walks.watched = ["app"]
    return walks


@pytest.mark.parametrize(("left_out", "kinds"), [({}, ["packet"]), ({"tunnel app": 3}, ["left_out"])])
def test_a_packet_without_arrival_is_shown_only_if_nothing_was_left_out(left_out, kinds) -> None:
    journal, point = Noted(), CapturePoint(interface="web eth0", stage="transmit", segment="app")
    walks = watching(journal)
    sent = CapturedFrames(points=(point,), where=[0], at=[1.0], again=[False], frames=[bytes(60)])
    walks.add_captured_frames("node-1", sent, 0.0, 1.0)
    walks.add_captured_frames("node-2", CapturedFrames(left_out=left_out), 0.0, 1.1)
    walks.record_completed_paths(math.inf)
    assert journal.kinds == kinds


def test_an_old_gap_hides_no_later_loss() -> None:
    journal, point = Noted(), CapturePoint(interface="web eth0", stage="transmit", segment="app")
    walks, gap = watching(journal), CapturedFrames(left_out={"tunnel app": 3})
    sent = CapturedFrames(points=(point,), where=[0], at=[9.0], again=[False], frames=[bytes(60)])
    for node, caught, now in (("node-2", gap, 1.0), ("node-1", sent, 9.0), ("node-2", gap, 9.1)):
        walks.add_captured_frames(node, caught, 0.0, now)  # a node repeats its totals in each batch
    walks.record_completed_paths(math.inf)
    assert journal.kinds == ["packet", "left_out"]


def recorded(kind: str, *rounds: list[CapturedFrames]) -> list[Any]:
    """The records of a kind, after rounds of batches that are five seconds apart."""
    walks = watching(journal := ClusterEventJournal())
    for number, batches in enumerate(rounds):
        for caught in batches:
            walks.add_captured_frames("node-1", caught, 0.0, 5.0 * number)
        walks.record_completed_paths(5.0 * number + 4)
    return [record.value for record in journal.records_for_initial_page_load if record.kind == kind]


@pytest.mark.parametrize("is_left_out_by_node", [False, True])
def test_a_busy_network_hides_no_loss_in_another(is_left_out_by_node) -> None:
    busy = [seen(datagram(b"a"), "transmit pump eth0", network="busy")] * (PACKETS_PER_S_MAX + 1)
    if is_left_out_by_node:
        busy = [CapturedFrames(left_out={"pump eth0": 3}, overflowed=("busy",))]
    batches = [seen(datagram(b"b"), "transmit probe eth0"), *busy]
    assert [packet["lost"] for packet in recorded("packet", batches)] == ["not_arrived"]
    assert "too many" not in str(recorded("connection", batches)[0]["gaps"])


def test_a_retry_that_is_answered_replaces_the_drop() -> None:
    lost = seen(segment(tcp.SYN), "transmit probe eth0", "container_fault web eth0")
    again = seen(segment(tcp.SYN), "transmit probe eth0", "deliver web eth0")
    answer = seen(segment(tcp.SYN | tcp.ACK, is_back=True), "transmit web eth0", "deliver probe eth0")
    first, last = recorded("connection", [lost], [lost], [again, answer])
    assert (first["fate"], last["fate"], last["id"]) == ("dropped", "answered after a retry", first["id"])


@pytest.mark.parametrize("protocol", ["TCP", "UDP"])
def test_dropped_replies_have_no_direction_and_share_a_row(protocol) -> None:
    replies = [
        segment(tcp.ACK, b"a", port=port, is_back=True)
        if protocol == "TCP"
        else datagram(b"a", port=port, is_back=True)
        for port in range(40_000, 40_020)
    ]
    batches = [seen(reply, "transmit web eth0", "container_fault probe eth0") for reply in replies * 2]
    connections = recorded("connection", batches)
    assert [one["what"] for one in connections] == [f"{protocol} data"] * ALIKE_MAX
    assert not any(one["has_direction"] or one["steps"][0]["part"] == "Request" for one in connections)


def test_a_transfer_beyond_the_limit_is_counted_and_hides_no_handshake() -> None:
    places = "transmit probe eth0", "deliver web eth0"
    batches = [
        *[seen(segment(tcp.ACK), *places)] * (PACKETS_PER_S_MAX + 7),
        seen(segment(tcp.SYN, port=40_001), *places),
    ]
    assert recorded("left_out", batches) == [7]
    assert [(one["what"], one["gaps"]) for one in recorded("connection", batches)] == [("TCP 80", [])]
