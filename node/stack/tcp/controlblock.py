"""The transmission control block: a TCP connection's send and receive state (RFC 9293 section 3.3.1)."""

from collections import deque
from dataclasses import dataclass

from ...wire.tcp import ACK, FIN, PSH, SYN, Segment
from .congestion import RtoEstimator
from .receiving import BUFFER_BYTES, WINDOW_SCALE, TcpReceiveBuffer
from .sending import OutgoingSegment, TcpSender

DELAYED_ACK_S = 0.04
"""How long an ACK is delayed: Linux's minimum. RFC 9293 section 3.8.6.3 allows half a second."""
UNACKED_SEGMENTS_MAX = 2
"""An ACK is sent at once after this many data segments (RFC 9293 section 3.8.6.3)."""
MSS_DEFAULT = 536
"""For a peer that sends no MSS (RFC 9293 section 3.7.1)."""
MSS_MIN = 48
WINDOW_FIELD_MAX = 0xFFFF

Address = tuple[bytes, int]
"""IPv4 address and port."""

_MASK = 0xFFFF_FFFF
_HALF = 0x8000_0000


def wrap_sequence(number: int) -> int:
    """Truncate a sequence number, which is unbounded internally, to the 32 bits of the TCP header."""
    return number & _MASK


def unwrap_sequence(number: int, reference: int) -> int:
    """Unwrap a 32-bit sequence number to the value nearest to ``reference`` (RFC 9293 section 3.4)."""
    return reference + ((number - reference + _HALF) & _MASK) - _HALF


@dataclass(frozen=True, slots=True)
class FourTuple:
    """The two ends of a connection."""

    local: Address
    remote: Address


class TcpControlBlock:
    """Holds a TCP connection's send and receive state, and builds its outgoing segments.

    ``first`` is the initial sequence number.
    """

    def __init__(self, ends: FourTuple, first: int, mss: int) -> None:
        self.ends = ends
        self.first = first
        self.path_mss = mss
        self.rto = RtoEstimator()
        self.sending = TcpSender(first + 1, mss, self.rto)
        self.receiving = TcpReceiveBuffer(0)
        self.send_scale = 0
        self.window_sequence = 0
        """SND.WL1: the sequence number of the last window update. Older segments are ignored for it."""
        self.ack_deadline: float | None = None
        """When a delayed acknowledgment must be sent."""
        self.acks_on_read = False
        """A super-frame awaits its ACK, which is due when the program has read everything."""
        self.outbox: deque[Segment] = deque()
        """Segments for the owner to send."""
        self._receive_scale = 0
        self._unacked_segments = 0

    def receive_syn(self, syn: Segment) -> None:
        """Take the initial sequence number, window and options from the peer's SYN."""
        self.receiving = TcpReceiveBuffer(unwrap_sequence(syn.sequence, syn.sequence) + 1)
        mss = min(self.path_mss, max(syn.mss or MSS_DEFAULT, MSS_MIN))
        before, self.sending = self.sending, TcpSender(self.first + 1, mss, self.rto)
        self.sending.sends_super_frames = before.sends_super_frames
        if syn.window_scale is not None:
            self.send_scale, self._receive_scale = syn.window_scale, WINDOW_SCALE
        self.window_sequence = self.receiving.next
        self.sending.update_window(syn.window)  # a SYN's window is never scaled

    def send_syn(self, *, is_answer: bool) -> None:
        """Send our SYN, or a SYN-ACK if ``is_answer``."""
        may_scale = not is_answer or self._receive_scale > 0
        self.outbox.append(
            Segment(
                self.ends.local[1],
                self.ends.remote[1],
                wrap_sequence(self.first),
                wrap_sequence(self.receiving.next) if is_answer else 0,
                SYN | ACK if is_answer else SYN,
                min(self.receiving.window_to_advertise(), WINDOW_FIELD_MAX),
                mss=self.path_mss,
                window_scale=WINDOW_SCALE if may_scale else None,
            )
        )

    def send_pending_data(self, now: float) -> None:
        """Send as much buffered data as the peer's receive window and the congestion window allow."""
        if not self.sending.is_idle:
            for piece in self.sending.segments_to_send(now):
                self.send_data_segment(piece)

    def send_data_segment(self, piece: OutgoingSegment) -> None:
        """Send one data segment, with PSH if it carries the last buffered byte."""
        sequence, payload, is_last = piece
        flags = ACK | FIN if is_last else ACK
        if payload and sequence + len(payload) == self.sending.end_sequence_number:
            flags |= PSH
        self.queue_segment(flags, sequence, payload)

    def send_ack(self) -> None:
        """Send an acknowledgment without data."""
        sending = self.sending
        # A timeout moves `next` back, and the peer ignores an ACK below the data that it has.
        # It also ignores one beyond its window, where a probe leaves `highest`.
        in_window = min(sending.highest, sending.unacknowledged + sending.window)
        self.queue_segment(ACK, max(sending.next, in_window))

    def send_ack_after_read(self) -> None:
        """After the program has read data, send an ACK if the peer may be waiting for one to send more.

        An ACK is sent if the read has freed enough of the receive window, or if it has emptied the buffer
        while a super-frame is still unacknowledged.
        """
        receiving = self.receiving
        step = 2 * self.sending.mss if receiving.buffer_bytes == BUFFER_BYTES else receiving.buffer_bytes // 2
        if receiving.possible_window_growth() >= step or (self.acks_on_read and not receiving.readable_bytes):
            self.send_ack()

    def delay_ack(self, now: float) -> None:
        """Acknowledge every second segment at once, and others after a short delay."""
        self._unacked_segments += 1
        if self._unacked_segments >= UNACKED_SEGMENTS_MAX:
            self.send_ack()
        elif self.ack_deadline is None:
            self.ack_deadline = now + DELAYED_ACK_S

    def queue_segment(self, flags: int, sequence: int, payload: bytes = b"") -> None:
        """Queue an outgoing segment other than a SYN, with the current ACK number and receive window."""
        self.ack_deadline = None
        self.acks_on_read = False
        self._unacked_segments = 0
        self.outbox.append(
            Segment(
                self.ends.local[1],
                self.ends.remote[1],
                wrap_sequence(sequence),
                wrap_sequence(self.receiving.next),
                flags,
                min(self.receiving.window_to_advertise() >> self._receive_scale, WINDOW_FIELD_MAX),
                payload,
            )
        )
