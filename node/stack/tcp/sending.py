"""The sending half of a TCP connection: keeps written data until the peer acknowledges it.

The data in flight is limited by the peer's receive window and by the congestion window. A single timer drives
retransmission, zero-window probes and the connection's timeout (RFC 6298, RFC 9293 section 3.8.6.1).
"""

from collections.abc import Iterator

from .congestion import NewReno, RtoEstimator

BUFFER_BYTES = 262_144
RETRIES_MAX = 15
"""Linux's net.ipv4.tcp_retries2: about a quarter of an hour."""
DUPLICATE_ACK_THRESHOLD = 3
SUPER_FRAME_BYTES_MAX = 65_400
"""The payload of a super-frame, which with its headers is one IP packet."""

OutgoingSegment = tuple[int, bytes, bool]
"""Sequence number, payload, and whether to set FIN."""


class TcpSender:
    """The send buffer and retransmission state of a TCP connection.

    Sequence numbers here do not wrap at 32 bits.
    """

    def __init__(self, first: int, mss: int, rto: RtoEstimator) -> None:
        self.unacknowledged = first
        """SND.UNA: the oldest sequence number that is not acknowledged."""
        self.next = first
        """SND.NXT; a timeout moves it back, so that everything is retransmitted."""
        self.highest = first
        """The highest sequence number ever sent; an ACK beyond it is invalid."""
        self.window = 0
        """SND.WND: the window that the peer advertises, in bytes."""
        self.deadline: float | None = None
        """When to call on_retransmission_timeout()."""
        self.retries = 0
        self.mss = mss
        self.rto = rto
        self.sends_super_frames = False
        """Whether a piece may hold many segments (node/wire/super_frame.py)."""
        self._congestion = NewReno(mss)
        self._buffer = bytearray()
        self._fin_sequence: int | None = None
        self._largest_window = 0
        self._duplicates = 0
        self._resend = False
        self._recovered_to = first
        self._timed: tuple[int, float] | None = None
        """The RTT measurement in progress: the ACK number that ends it, and the send time."""

    @property
    def free_buffer_bytes(self) -> int:
        """How many bytes write() accepts now."""
        return BUFFER_BYTES - len(self._buffer)

    @property
    def _max_burst_bytes(self) -> int:
        """The maximum number of payload bytes to send as one segment or super-frame.

        A super-frame is limited to a quarter of the congestion window. If one is lost, the three that follow
        it can then produce the three duplicate ACKs that trigger a fast retransmit.
        """
        if not self.sends_super_frames:
            return self.mss
        size = min(self._congestion.window // (DUPLICATE_ACK_THRESHOLD + 1), SUPER_FRAME_BYTES_MAX)
        return max(size - size % self.mss, self.mss)

    @property
    def is_idle(self) -> bool:
        """Whether no data and no FIN waits to be sent or acknowledged."""
        return not self._buffer and self._fin_sequence is None and not self._resend

    @property
    def is_finished(self) -> bool:
        """Whether the peer has acknowledged all sent data and the FIN."""
        return self._fin_sequence is not None and self.unacknowledged > self._fin_sequence

    @property
    def end_sequence_number(self) -> int:
        """The sequence number after the last written byte."""
        return self.unacknowledged + len(self._buffer)

    def write(self, data: bytes | memoryview) -> int:
        """Append as much of ``data`` as fits to the send buffer, and return the number of bytes appended."""
        assert self._fin_sequence is None, "nothing is written after the end"
        taken = data[: self.free_buffer_bytes]
        self._buffer += taken
        return len(taken)

    def queue_fin(self) -> None:
        """Send a FIN after the written data."""
        if self._fin_sequence is None:
            self._fin_sequence = self.end_sequence_number

    def update_window(self, window: int) -> None:
        """Set the window that the peer advertises."""
        if window > 0 and self.window == 0:
            self.deadline = None  # no more probing
        self.window = window
        self.retries = 0  # the other end is alive
        if window > self._largest_window:
            self._largest_window = window

    def process_ack(self, number: int, now: float, *, may_be_duplicate: bool) -> bool:
        """Process an ACK with acknowledgment number ``number``; return whether it covers anything new."""
        if number > self.unacknowledged:
            self._process_new_ack(number, now)
            return True
        in_flight = self.highest - self.unacknowledged
        if number == self.unacknowledged and in_flight and may_be_duplicate:
            self._duplicates += 1
            if self._congestion.recover is not None:
                self._congestion.on_duplicate_ack()
            elif self._duplicates == DUPLICATE_ACK_THRESHOLD and self.unacknowledged >= self._recovered_to:
                self._congestion.enter_fast_recovery(in_flight, self.highest)
                self._resend = True
        return False

    def _process_new_ack(self, number: int, now: float) -> None:
        count = number - self.unacknowledged
        in_flight = self.highest - self.unacknowledged
        if self._timed is not None and number >= self._timed[0]:
            self.rto.add_rtt_sample(now - self._timed[1])
            self._timed = None
        elif self.retries:
            self.rto.reset_backoff()
        del self._buffer[:count]  # a FIN counts as one, and has no byte
        self.unacknowledged = number
        self.next = max(self.next, number)
        self._duplicates = self.retries = 0
        self.deadline = None
        congestion = self._congestion
        if congestion.recover is None:
            congestion.grow_window(count, in_flight, self._max_burst_bytes)
        elif number >= congestion.recover:
            congestion.exit_fast_recovery(self.highest - number)
            self._recovered_to = number
        else:
            congestion.on_partial_ack(count)
            self._resend = True

    def segments_to_send(self, now: float) -> Iterator[OutgoingSegment]:
        """Yield the segments that may be sent now, in order, and set the retransmission timer."""
        if self._resend:
            self._resend = False
            self._timed = None  # Karn's rule: the ACK of a retransmission is ambiguous
            yield self._segment_at(self.unacknowledged, self.mss)
        while (size := self._next_segment_size()) >= 0:
            piece = self._segment_at(self.next, size)
            end = self.next + len(piece[1]) + piece[2]
            if self._timed is None and end > self.highest:
                self._timed = (end, now)
            self.next = end
            if end > self.highest:
                self.highest = end
            yield piece
        if self.deadline is None and (self.highest > self.unacknowledged or self._needs_window_probe()):
            self.deadline = now + self.rto.timeout_s

    def _next_segment_size(self) -> int:
        """Return the payload size in bytes of the next segment to send.

        Return 0 if only a FIN is left to send, and -1 if nothing can be sent now.
        """
        in_flight = self.next - self.unacknowledged
        waiting = len(self._buffer) - in_flight
        if waiting <= 0:
            return 0 if self.next == self._fin_sequence else -1
        size = min(
            waiting, self._max_burst_bytes, self.window - in_flight, self._congestion.window - in_flight
        )
        if size > self.mss:
            return size if size == waiting else size - size % self.mss
        # Send a small piece only if it is the last one, or at least half of the largest window so far.
        # This avoids the silly window syndrome (RFC 9293 section 3.8.6.2.1).
        if size == self.mss or (size > 0 and (size == waiting or size * 2 >= self._largest_window)):
            return size
        return -1

    def _segment_at(self, sequence: int, size: int) -> OutgoingSegment:
        offset = sequence - self.unacknowledged
        payload = bytes(memoryview(self._buffer)[offset : offset + size])
        return sequence, payload, sequence + len(payload) == self._fin_sequence

    def _needs_window_probe(self) -> bool:
        """Whether unsent data is waiting, so that an idle sender must probe the peer's receive window."""
        return self.next < self.end_sequence_number

    def on_retransmission_timeout(self, now: float) -> OutgoingSegment | None:
        """Handle the expiry of the retransmission timer.

        If the peer's window blocks sending, return a window probe to send. Otherwise mark all unacknowledged
        data for retransmission, and return None.
        """
        self.deadline = now + self.rto.timeout_s * 2
        self.rto.back_off()
        self.retries += 1
        self._timed = None
        self._duplicates = 0
        if self.window == 0 or self.highest == self.unacknowledged:
            # One byte beyond the window makes the other end report its current window.
            piece = self._segment_at(self.unacknowledged, min(max(self.window, 1), self.mss))
            self.highest = max(self.highest, piece[0] + len(piece[1]) + piece[2])
            return piece
        self._congestion.on_timeout(self.highest - self.unacknowledged)
        self._recovered_to = self.highest
        self.next = self.unacknowledged
        self._resend = False
        self.deadline = None
        return None

    def lower_mss(self, mss: int) -> None:
        """Lower the MSS, and retransmit all unacknowledged data."""
        if mss < self.mss:
            self.mss = self._congestion.mss = mss
            self.next = self.unacknowledged
            self._timed = None
