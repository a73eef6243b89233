"""The sending half by itself: what it sends when, and how much it dares."""

import pytest

from shoal.node.stack.tcp.congestion import NewReno, RtoEstimator
from shoal.node.stack.tcp.sending import TcpSender

MSS = 1000
FIRST = 5000


def side(written: int, window: int = 100_000) -> TcpSender:
    """A sender that the other end has offered a window, with something to send."""
    made = TcpSender(FIRST, MSS, RtoEstimator())
    made.update_window(window)
    made.write(bytes(written))
    return made


def sent(sending: TcpSender, now: float = 0.0) -> list[int]:
    """Which segments go out now: their place, in segments."""
    return [(sequence - FIRST) // MSS for sequence, _, _ in sending.segments_to_send(now)]


def duplicates(sending: TcpSender, number: int, count: int) -> None:
    for _ in range(count):
        sending.process_ack(number, 0.1, may_be_duplicate=True)


def test_it_begins_with_ten_segments_and_two_more_for_each_that_arrived() -> None:
    sending = side(100 * MSS)
    assert sent(sending) == list(range(10))
    sending.process_ack(FIRST + MSS, 0.1, may_be_duplicate=False)
    assert sent(sending, 0.1) == [10, 11]


def test_two_losses_in_one_window_are_recovered_one_after_the_other_without_a_time_out() -> None:
    sending = side(10 * MSS)
    sent(sending)
    duplicates(sending, FIRST, 3)  # 0 is missing
    assert sent(sending, 0.1) == [0]
    sending.process_ack(FIRST + 4 * MSS, 0.2, may_be_duplicate=False)  # so is 4
    assert sent(sending, 0.2) == [4]
    sending.process_ack(FIRST + 10 * MSS, 0.3, may_be_duplicate=False)
    assert sent(sending, 0.3) == []
    assert sending.deadline is None


def test_two_duplicates_are_no_loss_and_a_window_that_moves_is_no_duplicate() -> None:
    sending = side(10 * MSS)
    sent(sending)
    duplicates(sending, FIRST, 2)
    for _ in range(5):
        sending.process_ack(FIRST, 0.1, may_be_duplicate=False)
    assert sent(sending, 0.1) == []


def test_after_a_time_out_it_goes_back_with_one_segment() -> None:
    sending = side(10 * MSS)
    sent(sending)
    assert sending.deadline == pytest.approx(1.0)
    assert sending.on_retransmission_timeout(1.0) is None
    assert sent(sending, 1.0) == [0]
    assert sending.deadline == pytest.approx(3.0)
    sending.process_ack(FIRST + 2 * MSS, 1.1, may_be_duplicate=False)  # 1 had arrived
    assert sent(sending, 1.1) == [2, 3, 4]


def test_what_was_sent_twice_measures_nothing() -> None:
    """Karn: nobody knows which of the two was answered."""
    sending = side(MSS)
    sent(sending)
    sending.on_retransmission_timeout(1.0)
    sent(sending, 1.0)
    sending.process_ack(FIRST + MSS, 50.0, may_be_duplicate=False)
    assert sending.rto.timeout_s < 10


def test_the_round_trip_sets_the_time_out() -> None:
    rto = RtoEstimator()
    for _ in range(50):
        rto.add_rtt_sample(0.5)
    assert rto.timeout_s == pytest.approx(0.5, abs=0.01)
    rto.add_rtt_sample(1.0)
    assert rto.timeout_s > 0.9
    for _ in range(50):
        rto.add_rtt_sample(0.001)
    assert rto.timeout_s == pytest.approx(0.2)


def test_no_crumbs() -> None:
    """A window that opens by a little is not worth a segment (silly window syndrome)."""
    sending = side(10 * MSS, window=4 * MSS)
    assert sent(sending) == [0, 1, 2, 3]
    sending.update_window(100)
    sending.process_ack(FIRST + 4 * MSS, 0.1, may_be_duplicate=False)
    assert sent(sending, 0.1) == []
    assert sending.deadline is not None
    piece = sending.on_retransmission_timeout(sending.deadline)
    assert piece is not None
    assert (piece[0], len(piece[1])) == (FIRST + 4 * MSS, 100)


def test_a_window_of_zero_is_probed_with_one_byte() -> None:
    sending = side(10, window=0)
    assert sent(sending) == []
    assert sending.deadline is not None
    piece = sending.on_retransmission_timeout(sending.deadline)
    assert piece is not None
    assert len(piece[1]) == 1
    sending.process_ack(FIRST + 1, 5.0, may_be_duplicate=False)
    sending.update_window(100)
    assert [len(payload) for _, payload, _ in sending.segments_to_send(5.0)] == [9]


def test_the_end_comes_with_the_last_byte_and_counts_as_one() -> None:
    sending = side(MSS + 1)
    sending.queue_fin()
    assert [(len(payload), is_last) for _, payload, is_last in sending.segments_to_send(0.0)] == [
        (MSS, False),
        (1, True),
    ]
    sending.process_ack(FIRST + MSS + 1, 0.1, may_be_duplicate=False)
    assert not sending.is_finished
    sending.process_ack(FIRST + MSS + 2, 0.2, may_be_duplicate=False)
    assert sending.is_finished
    assert sending.free_buffer_bytes > 0


def test_congestion_halves_on_loss_and_grows_by_one_segment_a_round() -> None:
    congestion = NewReno(MSS)
    congestion.window = 20 * MSS
    congestion.enter_fast_recovery(20 * MSS, highest=99)
    assert (congestion.ssthresh, congestion.window) == (10 * MSS, 13 * MSS)
    congestion.exit_fast_recovery(10 * MSS)
    assert congestion.window == 10 * MSS
    for _ in range(10):
        congestion.grow_window(MSS, 10 * MSS)
    assert congestion.window == 11 * MSS
    congestion.on_timeout(11 * MSS)
    assert (congestion.ssthresh, congestion.window) == (11 * MSS // 2, MSS)
    congestion.grow_window(MSS, MSS)
    assert congestion.window == 2 * MSS
    congestion.grow_window(MSS, 100)
    assert congestion.window == 2 * MSS, "a window that is not used does not grow"
