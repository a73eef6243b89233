"""Stands in for each end of a TCP connection towards the other, while a fault withholds bytes.

The relay acknowledges what it withholds. So no sender backs off or gives up, and a caller's FIN is not stuck
behind its request. Sequence numbers stay the same, so the relay can leave once all bytes are delivered.
"""

import math
from collections.abc import Callable

from ...wire import tcp
from ...wire.tcp_head import TcpHeaderFields
from .stream import Stream

BACKLOG_BYTES = 256 << 10
"""With so many bytes undelivered, the relay closes the sender's window."""
RESEND_S, RESEND_S_MAX = 0.2, 2.0
SILENCE_S_MAX = 900.0
"""An end that acknowledges nothing for this long is given up, as Linux does."""

SendSegment = Callable[[int, int, int, int, bytes], None]
"""Takes the sequence number, acknowledgment, flags, window and payload."""


class RelayEnd:
    """Talks to one end: it acknowledges the stream ``own``, and delivers what is released of ``other``."""

    def __init__(self, own: Stream, other: Stream, send: SendSegment, segment_bytes: int, now: float) -> None:
        self._own, self._other, self._send, self._segment_bytes = own, other, send, segment_bytes
        self._owes_ack = True
        self._is_window_closed = False
        self._lacks_older_bytes = False
        """Whether this end waits for bytes that were sent before the node followed the connection."""
        self._heard_at = now
        self._progress = other.acknowledged
        self._pause_s = RESEND_S
        self.resend_at = math.inf

    def hear(self, head: TcpHeaderFields, now: float) -> None:
        """Note a segment from this end, which the next flush() answers."""
        self._heard_at = now
        if not self._own.is_sender_gone:
            other = self._other
            self._lacks_older_bytes = (
                other.position_of(head.acknowledgment) < other.start == other.acknowledged
            )
            is_probe = self._own.position_of(head.sequence) < self._own.received
            self._owes_ack |= bool(is_probe or head.data or head.flags & tcp.FIN)
        elif head.flags & (tcp.RST | tcp.ACK) == tcp.ACK:  # it has missed its reset (RFC 5961 section 3.2)
            self._send(head.acknowledgment, 0, tcp.RST, 0, b"")

    def reset(self) -> None:
        """Reset this end, unless it is gone."""
        if not self._own.is_sender_gone:
            self._own.is_sender_gone = True
            self._send(self._other.sent, 0, tcp.RST, 0, b"")

    def is_stuck(self, now: float) -> bool:
        """Return whether this end has ignored its bytes for too long, or needs some that nobody has."""
        has_lasting_gap = self._lacks_older_bytes and self._pause_s == RESEND_S_MAX
        return self.resend_at <= now and (has_lasting_gap or now - self._heard_at > SILENCE_S_MAX)

    def flush(self, now: float) -> None:
        """Send the bytes and the acknowledgment that are due."""
        own, other = self._own, self._other
        if own.is_sender_gone:
            self.resend_at = math.inf
            return
        window = 0 if own.received - own.acknowledged > BACKLOG_BYTES else other.window
        self._owes_ack |= self._is_window_closed and window > 0
        self._is_window_closed = not window
        begin, room = other.sent, own.window_bytes
        if other.acknowledged == other.released:
            self.resend_at = math.inf
        elif other.acknowledged > self._progress or self.resend_at == math.inf:
            self._pause_s, self.resend_at, self._heard_at = RESEND_S, now + RESEND_S, now
        elif self.resend_at <= now:
            self._pause_s = min(2 * self._pause_s, RESEND_S_MAX)
            begin, self.resend_at = other.acknowledged, now + self._pause_s
            if not room:
                self._send(begin - 1, own.received, tcp.ACK, window, b"")  # asks for the window
        self._progress = other.acknowledged
        for position, data, flags in other.segments(begin, room, self._segment_bytes):
            self._send(position, own.received, flags, window, data)
            self._owes_ack = False
        if self._owes_ack:
            self._send(other.sent, own.received, tcp.ACK, window, b"")
            self._owes_ack = False
