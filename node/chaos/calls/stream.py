"""Reassembles one direction of a TCP connection, and keeps its bytes until the receiver acknowledges them."""

import heapq
from collections.abc import Iterator

from ...wire import tcp
from ...wire.tcp_head import TcpHeaderFields

BYTES_MAX = 8 << 20
"""The most bytes that a stream keeps, in order and out of order each. Linux's buffers are smaller."""
EARLY_MAX = 8192
"""The most segments that wait behind a gap."""
FLIGHT_BYTES_MAX = 64 << 10
_HALF = 1 << 31


class Stream:
    """The bytes that one end sends. Positions are sequence numbers that never wrap, and a FIN takes one.

    It always holds that acknowledged <= sent <= released <= received.
    """

    def __init__(self, start: int) -> None:
        self.start = self.acknowledged = self.sent = self.released = self.received = start
        self.is_finished = False
        """Whether the sender's FIN has been received in order."""
        self.is_sender_gone = False
        """Whether the sender has sent a reset, or has been sent one."""
        self.window = 1024
        """The window field that the sender has last announced, for the opposite stream."""
        self.window_scale: int | None = None
        self._kept = bytearray()
        """The bytes from ``acknowledged`` on."""
        self._early: list[tuple[int, bytes, bool]] = []
        self._early_bytes = 0

    def position_of(self, sequence: int) -> int:
        """Unwrap a sequence number."""
        return self.received + ((sequence - self.received + _HALF) & 0xFFFFFFFF) - _HALF

    @property
    def is_full(self) -> bool:
        """Whether the stream has reached a limit, and ignores segments."""
        return len(self._kept) > BYTES_MAX or self._early_bytes > BYTES_MAX or len(self._early) >= EARLY_MAX

    @property
    def window_bytes(self) -> int:
        """How many bytes may be in flight to the sender. Without its SYN, the scale is a guess."""
        scale = 7 if self.window_scale is None else self.window_scale
        return min(self.window << scale, FLIGHT_BYTES_MAX)

    def receive(self, head: TcpHeaderFields) -> tuple[bytes, bool]:
        """Return the new bytes that a segment puts in order, and whether a new FIN follows them."""
        is_last = bool(head.flags & tcp.FIN)
        if not (head.data or is_last) or self.is_finished or len(self._kept) > BYTES_MAX:
            return b"", False
        position = self.position_of(head.sequence)
        if position > self.received and self.is_full:
            return b"", False
        heapq.heappush(self._early, (position, head.data, is_last))
        self._early_bytes += len(head.data)
        pieces = []
        while self._early and self._early[0][0] <= self.received and not self.is_finished:
            position, data, is_last = heapq.heappop(self._early)
            self._early_bytes -= len(data)
            if position + len(data) >= self.received:
                pieces.append(data[self.received - position :])
                self.append(pieces[-1], is_last=is_last)
        return b"".join(pieces), self.is_finished

    def append(self, data: bytes, *, is_last: bool) -> None:
        """Add bytes at the end of the stream."""
        self._kept += data
        self.received += len(data) + is_last
        self.is_finished = is_last

    def finish_at(self, position: int) -> None:
        """Replace the bytes from a position on, which must not be released yet, by a FIN."""
        del self._kept[position - self.acknowledged :]
        self.received, self.is_finished = position + 1, True

    def acknowledge(self, position: int) -> None:
        """Discard the released bytes before a position."""
        position = min(position, self.released)
        if position > self.acknowledged:
            del self._kept[: position - self.acknowledged]
            self.acknowledged, self.sent = position, max(position, self.sent)

    def segments(self, begin: int, window: int, size: int) -> Iterator[tuple[int, bytes, int]]:
        """Yield (position, data, flags) of the released segments from ``begin`` on, and mark them as sent."""
        limit = min(self.released, self.acknowledged + window)
        for position in range(begin, limit, size):
            end = min(position + size, limit)
            self.sent = max(self.sent, end)
            data = bytes(self._kept[position - self.acknowledged : end - self.acknowledged])
            yield position, data, tcp.ACK | tcp.PSH | (tcp.FIN if len(data) < end - position else 0)
