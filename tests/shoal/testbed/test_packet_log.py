"""The packets of a failure say what is missing, and call no packet lost whose arrival may be missing."""

from shoal.node.datapath.hop import ObservationPoint, ObservedFrameHop
from shoal.node.wire import ethernet, ipv4, tcp
from shoal.testbed.packets import FRAME_BYTES, GAP, LOST, NOT_SHOWN, PacketLog

ONE, TWO = bytes((10, 0, 1, 2)), bytes((10, 0, 1, 3))


def frame(size: int) -> bytes:
    segment = tcp.Segment(5000, 80, 7, 1, tcp.ACK, 100, bytes(size)).emit(ONE, TWO)
    packet = ipv4.Packet(ONE, TWO, ipv4.PROTOCOL_TCP, segment).emit()
    return ethernet.emit(bytes(6), bytes(6), ethernet.TYPE_IPV4, packet)[:FRAME_BYTES]


def shown(size: int, *, has_gap: bool) -> list[str]:
    log = PacketLog(lambda: 2.0)
    log.record_hop(
        "node-1",
        ObservedFrameHop(1.0, ObservationPoint("encapsulate", "app", peer="127.0.0.3"), frame(size)),
        1.0,
    )
    if has_gap:
        log.mark_incomplete()
    return [line.what for line in log.report_lines()]


def test_a_packet_that_did_not_arrive_is_lost() -> None:
    packet, note = shown(1000, has_gap=False)
    assert (LOST in packet, note) == (True, NOT_SHOWN)


def test_a_packet_before_a_gap_is_not_called_lost() -> None:
    packet, *notes = shown(1000, has_gap=True)
    assert (LOST in packet, notes) == (False, [GAP, NOT_SHOWN])


def test_a_truncated_super_frame_is_not_called_malformed() -> None:
    assert shown(30_000, has_gap=False)[0].endswith("TCP 5000 > 80 seq 7, 30040 bytes with headers")


def test_a_packet_that_arrived_is_not_lost() -> None:
    log = PacketLog(lambda: 2.0)
    for node, stage in (("node-1", "encapsulate"), ("node-2", "receive")):
        log.record_hop(
            node, ObservedFrameHop(1.0, ObservationPoint(stage, "app", peer="127.0.0.3"), frame(100)), 1.0
        )
    assert [LOST in line.what for line in log.report_lines()] == [False] * 3
