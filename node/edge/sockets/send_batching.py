"""Batches UDP datagrams that are sent in quick succession into one system call (UDP_SEGMENT).

The first datagram after a pause is sent at once. Those that follow closely are queued until the event loop's
next iteration, and then up to 64 of one socket are sent together. They remain separate datagrams on the wire.
Each flow keeps its order, because it always uses the same socket.
"""

import asyncio
import errno
import socket
import sys
from collections.abc import Callable
from time import monotonic

TOGETHER_MAX = 64
"""Datagrams in one call: UDP_MAX_SEGMENTS of Linux before 6.9."""
TOGETHER_BYTES_MAX = 65_000
CLOSE_S = 0.00005
"""A datagram that follows the previous one by more than this is sent at once, unless others are queued."""

# Values of Linux that Python's socket module does not name.
_UDP_SEGMENT = 103

_REFUSED = frozenset(
    {
        errno.EAGAIN,
        errno.ENOBUFS,
        errno.ENOMEM,
        errno.ECONNREFUSED,
        errno.EHOSTUNREACH,
        errno.ENETUNREACH,
        errno.ENETDOWN,
        errno.EMSGSIZE,
        errno.EPERM,  # a packet filter of this machine
        errno.EINVAL,  # from a loopback address to one that is not
    }
)

Address = tuple[str, int]


class SendBatcher:
    """Sends bursts of UDP datagrams with few system calls, by queueing them for one event loop iteration.

    ``refused_late`` is called for each queued datagram that the kernel refuses.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, refused_late: Callable[[], None]) -> None:
        self._loop = loop
        self._refused_late = refused_late
        self._waiting: list[tuple[socket.socket, Address, list[bytes]]] = []
        self._newest: dict[tuple[socket.socket, Address], list[bytes]] = {}
        """The last waiting batch of each socket and destination."""
        self._last_s = 0.0

    def send(self, sender: socket.socket, address: Address, datagram: bytes) -> bool:
        """Send a UDP datagram, or queue it for the next batch if it is part of a burst.

        Returns False if the kernel rejects the datagram immediately. Queueing always returns True.
        """
        if not self._waiting:
            if monotonic() - self._last_s > CLOSE_S:
                is_sent = send(sender, address, datagram)
                self._last_s = monotonic()  # the call takes long enough to make the next one seem alone, too
                return is_sent
            self._loop.call_soon(self.flush)
        elif (batch := self._newest.get((sender, address))) and _fits_in_batch(batch, len(datagram)):
            batch.append(datagram)
            return True
        batch = self._newest[sender, address] = [datagram]
        self._waiting.append((sender, address, batch))
        return True

    def flush(self) -> None:
        """Send the queued datagrams."""
        waiting, self._waiting = self._waiting, []
        self._newest.clear()
        for sender, address, batch in waiting:
            if len(batch) > 1:
                for _ in range(_send_together(sender, address, b"".join(batch), len(batch[0]))):
                    self._refused_late()
            elif not send(sender, address, batch[0]):
                self._refused_late()
        if waiting:
            self._last_s = monotonic()


def _fits_in_batch(batch: list[bytes], size: int) -> bool:
    """Return whether a datagram of ``size`` bytes can be sent in the same system call as ``batch``.

    UDP_SEGMENT requires datagrams of equal length, except that the last may be shorter. It cannot send an
    empty datagram.
    """
    full, count = len(batch[0]), len(batch) + 1
    return 0 < size <= full == len(batch[-1]) and count <= TOGETHER_MAX and count * full <= TOGETHER_BYTES_MAX


def send_batch(sender: socket.socket, address: Address, batch: memoryview, size: int) -> int:
    """Send datagrams of ``size`` bytes that lie back to back. Return how many the kernel has refused."""
    step = size * max(1, min(TOGETHER_MAX, TOGETHER_BYTES_MAX // size))
    refused = 0
    for begin in range(0, len(batch), step):
        refused += _send_together(sender, address, batch[begin : begin + step], size)
    return refused


def _send_together(sender: socket.socket, address: Address, batch: bytes | memoryview, size: int) -> int:
    """Send a batch that fits one system call. Return how many datagrams the kernel has refused."""
    if len(batch) <= size:
        return 0 if send(sender, address, batch) else 1
    try:
        sender.sendmsg(
            (batch,), ((socket.SOL_UDP, _UDP_SEGMENT, size.to_bytes(2, sys.byteorder)),), 0, address
        )
    except OSError:  # too long for the path, or an old kernel: one by one it may work
        datagrams = (batch[begin : begin + size] for begin in range(0, len(batch), size))
        return sum(not send(sender, address, datagram) for datagram in datagrams)
    return 0


def send(sender: socket.socket, address: Address, datagram: bytes | memoryview) -> bool:
    """Send one datagram; return False if the kernel refuses it."""
    try:
        sender.sendto(datagram, address)
    except OSError as error:
        if error.errno not in _REFUSED:
            raise
        return False
    return True
