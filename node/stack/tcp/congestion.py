"""TCP congestion control: slow start, congestion avoidance and fast recovery (RFC 5681, RFC 6582).

The congestion window grows exponentially at first, and then linearly. Three duplicate ACKs halve it, and a
retransmission timeout resets it to one segment.
"""

INITIAL_SEGMENTS = 10
"""The initial congestion window in segments (RFC 6928)."""
WINDOW_BYTES_MAX = 1 << 22
RTO_INITIAL_S = 1.0
RTO_MIN_S = 0.2
"""Linux's TCP_RTO_MIN. RFC 6298 says one second, because clocks were slower then."""
RTO_MAX_S = 120.0
_GRANULARITY_S = 0.001


class NewReno:
    """Calculates the congestion window of one connection by NewReno, in bytes."""

    def __init__(self, mss: int) -> None:
        self.mss = mss
        self.window = INITIAL_SEGMENTS * mss
        self.ssthresh = WINDOW_BYTES_MAX
        self.recover: int | None = None
        """During fast recovery: the highest number sent when the loss was noticed."""
        self._bytes_acked = 0

    def grow_window(self, count: int, in_flight: int, burst: int = 0) -> None:
        """Grow the congestion window after ``count`` bytes were acknowledged.

        The window does not grow if less than half of it was in use. A whole super-frame gets only one ACK, so
        in slow start one ACK may add up to ``burst`` bytes, the size of a super-frame.
        """
        if in_flight * 2 < self.window:
            return
        if self.window < self.ssthresh:
            self.window += min(count, max(2 * self.mss, burst))
        else:
            self._bytes_acked += count
            if self._bytes_acked >= self.window:
                self._bytes_acked -= self.window
                self.window += self.mss
        self.window = min(self.window, WINDOW_BYTES_MAX)

    def enter_fast_recovery(self, in_flight: int, highest: int) -> None:
        """Start fast recovery after three duplicate acknowledgments (RFC 6582 section 3.2)."""
        self.ssthresh = max(in_flight // 2, 2 * self.mss)
        self.window = self.ssthresh + 3 * self.mss
        self.recover = highest

    def on_duplicate_ack(self) -> None:
        """Inflate the window for another duplicate ACK: one more segment has left the network."""
        self.window = min(self.window + self.mss, WINDOW_BYTES_MAX)

    def on_partial_ack(self, count: int) -> None:
        """Deflate the window after a partial ACK of ``count`` bytes; fast recovery continues."""
        self.window = max(self.window - count, self.mss) + (self.mss if count >= self.mss else 0)

    def exit_fast_recovery(self, in_flight: int) -> None:
        """End fast recovery."""
        self.window = min(self.ssthresh, max(in_flight, self.mss) + self.mss)
        self.recover = None
        self._bytes_acked = 0

    def on_timeout(self, in_flight: int) -> None:
        """Restart slow start from one segment after a retransmission timeout (RFC 5681 section 3.1)."""
        self.ssthresh = max(in_flight // 2, 2 * self.mss)
        self.window = self.mss
        self.recover = None
        self._bytes_acked = 0


class RtoEstimator:
    """Calculates the retransmission timeout of one connection from its round-trip times (RFC 6298)."""

    def __init__(self) -> None:
        self.timeout_s = RTO_INITIAL_S
        """The current RTO in seconds."""
        self._srtt = 0.0
        self._rttvar = 0.0

    def add_rtt_sample(self, measured_s: float) -> None:
        """Add the RTT of a segment that was not retransmitted (RFC 6298 section 2)."""
        if self._srtt == 0.0:
            self._srtt, self._rttvar = measured_s, measured_s / 2
        else:
            difference = abs(self._srtt - measured_s)
            self._rttvar += (difference - self._rttvar) / 4
            self._srtt += (measured_s - self._srtt) / 8
        self._update_timeout()

    def back_off(self) -> None:
        """Double the RTO after a timeout (RFC 6298 section 5.5)."""
        self.timeout_s = min(self.timeout_s * 2, RTO_MAX_S)

    def reset_backoff(self) -> None:
        """Undo the exponential backoff, by recomputing the retransmission timeout from the measured RTT."""
        if self._srtt:
            self._update_timeout()

    def _update_timeout(self) -> None:
        wait = self._srtt + max(_GRANULARITY_S, 4 * self._rttvar)
        self.timeout_s = min(max(wait, RTO_MIN_S), RTO_MAX_S)
