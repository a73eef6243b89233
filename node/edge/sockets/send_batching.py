"""Batches datagrams that are sent in quick succession into one system call.

    a lone one, or the first --> sent at once                       the caller learns if it is refused
    those that follow        --> queued for one loop iteration  --> one call for each flow (UDP_SEGMENT)

So a lone datagram is not delayed, and a busy node needs one system call for up to 64. On the wire each is a
datagram of its own.
"""

from __future__ import annotations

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
"""A datagram that follows the previous one by more than this is sent at once."""

# Values of Linux that Python's socket module does not name.
_SOL_UDP = 17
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
    """Queues the datagrams of one flow until the next iteration of the event loop.

    ``refused_late`` is called for each queued datagram that the kernel refuses.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop, refused_late: Callable[[], None]) -> None:
        self._loop = loop
        self._refused_late = refused_late
        self._waiting: list[bytes] = []
        self._sender: socket.socket | None = None
        self._address: Address = "", 0
        self._room = 0
        """How many more datagrams fit into the current batch."""
        self._next_bytes_max = 0
        """All datagrams of one call have the same length; only the last may be shorter."""
        self._last_s = 0.0

    def send(self, sender: socket.socket, address: Address, datagram: bytes) -> bool:
        """Send a datagram now or soon; return False if it is refused at once."""
        size, now = len(datagram), monotonic()
        is_alone = now - self._last_s > CLOSE_S
        self._last_s = now
        if (
            self._room
            and not is_alone
            and 0 < size <= self._next_bytes_max
            and sender is self._sender
            and address == self._address
        ):
            self._waiting.append(datagram)
            self._room = self._room - 1 if size == self._next_bytes_max else 0
            return True
        if self._waiting:
            self.flush()
        if is_alone or size == 0:  # the kernel would leave out an empty one
            return send(sender, address, datagram)
        self._waiting.append(datagram)
        self._sender, self._address, self._next_bytes_max = sender, address, size
        self._room = min(TOGETHER_MAX, TOGETHER_BYTES_MAX // size) - 1
        self._loop.call_soon(self.flush)
        return True

    def flush(self) -> None:
        """Send the queued datagrams."""
        waiting, self._waiting, self._room = self._waiting, [], 0
        if not waiting:
            return
        assert self._sender is not None
        if len(waiting) > 1:
            segments = _SOL_UDP, _UDP_SEGMENT, len(waiting[0]).to_bytes(2, sys.byteorder)
            try:
                self._sender.sendmsg(waiting, (segments,), 0, self._address)
            except OSError:
                pass  # too long for the path, or an old kernel: one by one it may work
            else:
                return
        for datagram in waiting:
            if not send(self._sender, self._address, datagram):
                self._refused_late()


def send(sender: socket.socket, address: Address, datagram: bytes) -> bool:
    """Send one datagram; return False if the kernel refuses it."""
    try:
        sender.sendto(datagram, address)
    except OSError as error:
        if error.errno not in _REFUSED:
            raise
        return False
    return True
