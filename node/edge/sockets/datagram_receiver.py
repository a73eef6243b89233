"""Reads the datagrams of other nodes from a UDP socket, and delivers them in order."""

import asyncio
import socket
import sys
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from time import monotonic

from ...chaos.lateness import LatenessMeter
from ...interfaces import Channel
from .local_links import Timed
from .sender_check import UdpSenderTrustCache

DATAGRAM_BYTES_MAX = 65_535
DELIVERED_MAX = 64
"""Datagrams delivered in a row, before timers and other sockets get their turn."""
BULK_BYTES = 6144
"""A shorter read is not worth joining. Towards DELIVERED_MAX, so many joined bytes count as one datagram."""
FETCHED_MAX = 512
"""Reads from the socket that are queued ahead of delivery. Each has up to 64 datagrams, or 64 KB."""
_NOTES_BYTES = socket.CMSG_SPACE(4)

Receive = Callable[[Channel, str, bytes], None]
Unpack = Callable[[bytes, int], list[bytes]]
"""Takes what the kernel has coalesced, and the size of each datagram in it. Returns the datagrams."""


def split_batch(batch: bytes, size: int) -> list[bytes]:
    """Return the single datagrams of ``size`` bytes that the kernel has coalesced."""
    return [batch[begin : begin + size] for begin in range(0, len(batch), size)]


@dataclass(eq=False, repr=False)
class DatagramReceiver:
    """Reads the datagrams that other nodes send to one UDP socket, and delivers them in order.

    It empties the socket before delivering anything, because the receive buffer of an unprivileged process
    overflows after about 100 datagrams (net.core.rmem_max).
    """

    _loop: asyncio.AbstractEventLoop
    _channel: Channel
    _receiver: socket.socket
    _trusted: UdpSenderTrustCache
    _receive: Receive
    _unpack: Unpack = split_batch
    _lateness: LatenessMeter = field(default_factory=LatenessMeter)
    _fetched: deque[tuple[bytes, int, str, float]] = field(init=False, default_factory=deque)
    """Data, the size of each datagram in it, the sender, and the due time or 0."""
    _is_due: bool = field(init=False, default=False)

    def read(self) -> None:
        """Move the UDP socket's waiting datagrams into the queue, and start to deliver them to the node."""
        self._drain_socket()
        if not self._is_due:
            self._deliver_batch()

    def deliver_unix_socket_datagrams(self, source: str, datagrams: list[Timed]) -> None:
        """Deliver datagrams that came from the node ``source`` over a Unix socket.

        UDP datagrams that have already arrived are delivered first, to keep the order.
        """
        self._drain_socket()
        self._fetched.extend((datagram, len(datagram), source, due) for datagram, due in datagrams)
        # A link is read only as fast as this delivers, so that the queue cannot grow.
        while len(self._fetched) > FETCHED_MAX:
            self._deliver_batch()
        if not self._is_due:
            self._deliver_batch()

    def _drain_socket(self) -> None:
        """Drain the socket's receive buffer into the queue.

        recvmsg with a fresh buffer is faster than recvmsg_into with a reused one, which needs a slice and a
        copy.
        """
        while len(self._fetched) < FETCHED_MAX:
            try:
                data, notes, _, source = self._receiver.recvmsg(DATAGRAM_BYTES_MAX, _NOTES_BYTES)
            except BlockingIOError, ValueError:  # ValueError: it has been closed
                return
            if self._trusted[source]:
                # UDP_GRO coalesces datagrams of one flow: all but the last have the same length.
                size = int.from_bytes(notes[0][2], sys.byteorder) if notes else len(data)
                self._fetched.append((data, size, source[0], 0.0))

    def _deliver_batch(self) -> None:
        self._is_due = False
        channel, receive, left = self._channel, self._receive, DELIVERED_MAX
        while self._fetched:
            if left <= 0:
                self._is_due = True
                self._loop.call_soon(self._continue_delivery)
                return
            data, size, source, due = self._fetched.popleft()
            if due:
                self._lateness.record_delivery(due, monotonic())
            if size >= len(data):
                receive(channel, source, data)
                left -= 1
            elif len(data) < BULK_BYTES:
                for begin in range(0, len(data), size):
                    receive(channel, source, data[begin : begin + size])
                left -= len(data) // size
            else:
                datagrams = self._unpack(data, size)
                for datagram in datagrams:
                    receive(channel, source, datagram)
                left -= max(len(datagrams), len(data) // BULK_BYTES)
                self._drain_socket()

    def _continue_delivery(self) -> None:
        if self._receiver.fileno() >= 0:  # else the channel has moved, and what is left is lost
            self._drain_socket()
            self._deliver_batch()
