"""The receiving half of a TCP connection: reorders and buffers data, and advertises a receive window."""

from bisect import insort

BUFFER_BYTES = 131_072
"""Linux's default in net.ipv4.tcp_rmem."""
LARGE_BUFFER_BYTES = 524_288
"""The receive buffer of a connection that gets super-frames. It holds eight of them."""
WINDOW_SCALE = 7
OUT_OF_ORDER_MAX = 512


class TcpReceiveBuffer:
    """The receive buffer and window of a TCP connection. Sequence numbers here do not wrap at 32 bits."""

    def __init__(self, first: int) -> None:
        self.next = first
        """RCV.NXT: the next sequence number expected."""
        self.finished = False
        """Everything has arrived, including the FIN."""
        self.buffer_bytes = BUFFER_BYTES
        self._ready = bytearray()
        self._out_of_order: list[tuple[int, bytes]] = []
        self._fin_sequence: int | None = None
        self._right_edge = first + BUFFER_BYTES

    @property
    def readable_bytes(self) -> int:
        """How many bytes read() can return now."""
        return len(self._ready)

    def window_to_advertise(self) -> int:
        """Return the receive window to advertise, in bytes.

        Free buffer space is rounded down to the unit of window scaling. Space that was advertised is never
        withdrawn.
        """
        free = self.buffer_bytes - len(self._ready)
        if (edge := self.next + (free >> WINDOW_SCALE << WINDOW_SCALE)) > self._right_edge:
            self._right_edge = edge
        return self._right_edge - self.next

    def possible_window_growth(self) -> int:
        """Return by how many bytes the advertised window could grow now."""
        return self.next + self.buffer_bytes - len(self._ready) - self._right_edge

    def is_segment_in_window(self, sequence: int, length: int) -> bool:
        """Whether a segment overlaps the window (RFC 9293 section 3.10.7.4)."""
        end = sequence + length
        if length == 0:
            # As in Linux, the right edge counts: a peer that has filled the window sends its ACKs from there.
            return self.next <= sequence <= self._right_edge
        return self.next <= sequence < self._right_edge or self.next < end <= self._right_edge

    def buffer_segment(self, sequence: int, payload: bytes, *, is_last: bool) -> bool:
        """Buffer the payload of a segment that lies in the receive window; return whether it was in order."""
        end = sequence + len(payload)
        if is_last and end <= self._right_edge:
            self._fin_sequence = end
        in_order = sequence <= self.next and not self._out_of_order
        if sequence < self.next:
            payload = payload[self.next - sequence :]
            sequence = self.next
        if end > self._right_edge:
            payload = payload[: self._right_edge - sequence]
        if sequence == self.next:
            self._ready += payload
            self.next += len(payload)
            if self._out_of_order:
                self._merge_out_of_order()
        elif payload and len(self._out_of_order) < OUT_OF_ORDER_MAX:
            insort(self._out_of_order, (sequence, payload))
        if self._fin_sequence == self.next and not self.finished:
            self.finished = True
            self.next += 1
            self._out_of_order.clear()
        return in_order

    def try_append_in_order(self, payload: bytes) -> bool:
        """Append in-order data to the receive buffer; a shortcut for the common case.

        Return False, with no effect, if the data exceeds the window, or if out-of-order data or a FIN has
        arrived.
        """
        end = self.next + len(payload)
        if end > self._right_edge or self._out_of_order or self._fin_sequence is not None:
            return False
        self._ready += payload
        self.next = end
        return True

    def read(self, bytes_max: int) -> bytes:
        """Remove and return data that is in order, up to ``bytes_max``."""
        data = bytes(memoryview(self._ready)[:bytes_max])
        del self._ready[: len(data)]
        return data

    def _merge_out_of_order(self) -> None:
        """Move out-of-order data that has become contiguous to the readable buffer."""
        used = 0
        for sequence, payload in self._out_of_order:
            if sequence > self.next:
                break
            used += 1
            fresh = payload[self.next - sequence :]
            self._ready += fresh
            self.next += len(fresh)
        del self._out_of_order[:used]
