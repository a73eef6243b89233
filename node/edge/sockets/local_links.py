"""Carries super-frames and delayed datagrams between the nodes of one machine, over Unix sockets.

UDP does not suit super-frames: the largest do not fit a datagram, and an ordinary user's receive buffer
overflows after six. A Unix socket makes the sender wait instead. Peers that have no such socket in this
network namespace get ordinary UDP datagrams. Both ends must belong to this user or to root.

The first message on a connection is the sender's IP address. Each later message holds datagrams, each after a
header. Both nodes have the same monotonic clock, so the receiver can measure how late a delayed datagram is.
"""

import asyncio
import errno
import os
import socket
import struct
from collections import deque
from collections.abc import Callable, Iterable, Iterator
from itertools import islice
from time import monotonic

from ...wire import super_frame, vxlan
from ...wire.malformed import MalformedPacket
from ...wire.super_frame import SuperFrame
from .send_batching import Address
from .sender_check import ROOT

QUEUE_BYTES_MAX = 8 << 20
"""The most bytes queued for a peer that does not read: more than the largest send buffer of Linux's TCP."""
QUEUED_COST_BYTES = 256
"""Charged for each waiting datagram, so that short ones count too."""
LINKS_MAX = 256
"""The most links in each direction. Further peers get ordinary UDP datagrams."""
RETRY_S = 1.0
"""How long a peer without a link is not asked again."""
READ_MAX = 16
"""Messages read in a row, before timers and other sockets get their turn."""
MESSAGE_BYTES_MAX = 1 << 17
TOGETHER_MAX = 64
"""Datagrams in one message."""
TOGETHER_BYTES_MAX = 16_384
"""A message of this length takes no further datagram."""

HEADER = struct.Struct("=IHd")
"""Before each datagram: its length, the payload of one segment (0 if it is no super-frame), its due time."""
Timed = tuple[bytes, float]
"""A datagram, and the time of time.monotonic() at which it is due; 0 if it has no delay."""
_CREDENTIALS = struct.Struct("iII")
_KIND = socket.SOCK_SEQPACKET | socket.SOCK_NONBLOCK


def socket_name(address: Address) -> str:
    """Return the abstract Unix socket name of the node with this UDP address.

    The name includes the version of the message format, so that only compatible nodes connect.
    """
    return f"\0shoal-frames-2-{address[0]}:{address[1]}"


def _is_peer_same_user_or_root(link: socket.socket) -> bool:
    _, user, _ = _CREDENTIALS.unpack(
        link.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
    )
    return user in (ROOT, os.getuid())


class UnixSocketLink:
    """Sends datagrams in order to another node on this machine, over a Unix socket.

    When the link closes, the callback ``lost`` is called once for each packet that is still queued.
    """

    def __init__(self, connected: socket.socket, lost: Callable[[], None]) -> None:
        self._socket = connected
        self._lost = lost
        self._loop = asyncio.get_running_loop()
        self._waiting: deque[Timed] = deque()
        self._waiting_bytes = 0
        self._is_blocked = False
        self.is_open = True
        self._loop.add_reader(connected.fileno(), self.close)  # a peer never writes: it has gone

    def send(self, datagram: bytes, due: float = 0.0) -> bool:
        """Send or queue a datagram; return False if the queue is full or the peer has disconnected.

        ``due`` is the monotonic time at which the datagram's delay has ended, or 0 without one. Delayed
        datagrams, except super-frames, are batched until the event loop's next iteration.
        """
        if not self._waiting:
            can_wait = due > 0 and type(datagram) is not SuperFrame
            if not can_wait and self._send_message([(datagram, due)]):
                return True
            if not self.is_open:
                return False
            self._loop.call_soon(self._flush_queue)
        elif self._waiting_bytes >= QUEUE_BYTES_MAX:
            return False
        self._waiting.append((datagram, due))
        self._waiting_bytes += len(datagram) + QUEUED_COST_BYTES
        return True

    def _send_message(self, datagrams: Iterable[Timed]) -> int:
        """Send as many datagrams as fit into one Unix socket message.

        Returns the number of datagrams sent, which is 0 if the socket is full or broken.
        """
        parts: list[bytes] = []
        length = 0
        for datagram, due in islice(datagrams, TOGETHER_MAX):
            size = datagram.layout.segment if type(datagram) is SuperFrame else 0
            parts += HEADER.pack(len(datagram), size, due), datagram
            length += len(datagram)
            if length >= TOGETHER_BYTES_MAX:
                break
        try:
            self._socket.sendmsg(parts, (), socket.MSG_NOSIGNAL)
        except BlockingIOError:
            return 0
        except OSError:
            self.close()
            return 0
        return len(parts) // 2

    def _flush_queue(self) -> None:
        while self._waiting and (written := self._send_message(self._waiting)):
            for _ in range(written):
                self._waiting_bytes -= len(self._waiting.popleft()[0]) + QUEUED_COST_BYTES
        if self.is_open and self._is_blocked != bool(self._waiting):
            self._is_blocked = bool(self._waiting)
            if self._is_blocked:
                self._loop.add_writer(self._socket.fileno(), self._flush_queue)
            else:
                self._loop.remove_writer(self._socket.fileno())

    def close(self) -> None:
        """Close the Unix socket, and report the datagrams that are still queued as lost."""
        if self.is_open:
            self.is_open = False
            self._loop.remove_reader(self._socket.fileno())
            self._loop.remove_writer(self._socket.fileno())
            self._socket.close()
            for _ in range(sum(super_frame.segment_count(datagram) for datagram, _ in self._waiting)):
                self._lost()
            self._waiting.clear()


class UnixSocketLinkPool:
    """Opens and caches the Unix socket connections from one node to the other nodes on this machine."""

    def __init__(self, address: str, buffer_bytes: int, lost: Callable[[], None]) -> None:
        self._address = address
        self._buffer_bytes = buffer_bytes
        self._lost = lost
        self._open: dict[Address, UnixSocketLink] = {}
        self._retry_at: dict[Address, float] = {}

    def link_to(self, peer: Address) -> UnixSocketLink | None:
        """Return the Unix socket link to another node, connecting first if necessary.

        Returns None if no such link is available, in which case the caller must use UDP.
        """
        link = self._open.get(peer)
        if link is not None and link.is_open:
            return link
        is_local = peer[0].startswith("127.") and self._address.startswith("127.")
        if not is_local or monotonic() < self._retry_at.get(peer, 0.0):
            return None
        self._open = {address: other for address, other in self._open.items() if other.is_open}
        if len(self._open) < LINKS_MAX and (connected := self._connect_to_peer(peer)) is not None:
            link = self._open[peer] = UnixSocketLink(connected, self._lost)
            return link
        if len(self._retry_at) >= LINKS_MAX:
            self._retry_at.clear()
        self._retry_at[peer] = monotonic() + RETRY_S
        return None

    def _connect_to_peer(self, peer: Address) -> socket.socket | None:
        opened = None
        try:
            opened = socket.socket(socket.AF_UNIX, _KIND)
            opened.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, self._buffer_bytes)
            if opened.getsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF) < MESSAGE_BYTES_MAX:
                raise OSError(errno.EMSGSIZE, "net.core.wmem_max is too small for a super-frame")
            opened.connect(socket_name(peer))
            if _is_peer_same_user_or_root(opened):
                opened.send(self._address.encode(), socket.MSG_NOSIGNAL)
                return opened
        except OSError:
            pass  # that, or no node at all: UDP reaches it
        if opened is not None:
            opened.close()
        return None

    def close(self) -> None:
        """Close all links."""
        for link in self._open.values():
            link.close()


class UnixSocketLinkListener:
    """Accepts Unix socket connections from other nodes on this machine, and reads their datagrams.

    The datagrams go to the callback ``arrived(source, datagrams)``.
    """

    def __init__(self, address: Address, arrived: Callable[[str, list[Timed]], None]) -> None:
        """Listen on the abstract Unix socket that is named after the node's UDP ``address``.

        This needs a running event loop. Raises OSError if the socket's name is in use.
        """
        self._arrived = arrived
        self._loop = asyncio.get_running_loop()
        self._sources: dict[socket.socket, str] = {}
        """The address of each link's peer; "" until its first message."""
        self._socket = socket.socket(socket.AF_UNIX, _KIND)
        try:
            self._socket.bind(socket_name(address))
            self._socket.listen(LINKS_MAX)
        except OSError:
            self._socket.close()
            raise
        self._buffer = memoryview(b"")
        self._start_accepting()

    def _start_accepting(self) -> None:
        if self._socket.fileno() >= 0:
            self._loop.add_reader(self._socket.fileno(), self._accept_link)

    def _accept_link(self) -> None:
        try:
            link, _ = self._socket.accept()
        except BlockingIOError, ConnectionAbortedError:
            return
        except OSError:  # out of file descriptors: the socket stays readable, so the loop would spin
            self._loop.remove_reader(self._socket.fileno())
            self._loop.call_later(RETRY_S, self._start_accepting)
            return
        if len(self._sources) >= LINKS_MAX or not _is_peer_same_user_or_root(link):
            link.close()
            return
        link.setblocking(False)
        self._buffer = self._buffer or memoryview(bytearray(MESSAGE_BYTES_MAX))
        self._sources[link] = ""
        self._loop.add_reader(link.fileno(), self._read, link)

    def _read(self, link: socket.socket) -> None:
        source = self._sources[link]
        datagrams: list[Timed] = []
        try:
            for _ in range(READ_MAX):
                message = self._buffer[: link.recv_into(self._buffer)]
                if not message:
                    raise ConnectionResetError
                if source:
                    datagrams.extend(_parse_datagrams(message))
                else:
                    source = self._sources[link] = socket.inet_ntoa(socket.inet_aton(str(message, "ascii")))
        except BlockingIOError:
            pass
        except OSError, ValueError:  # the peer has gone, or did not begin with its address
            self._close_link(link)
        if datagrams:
            self._arrived(source, datagrams)

    def _close_link(self, link: socket.socket) -> None:
        del self._sources[link]
        self._loop.remove_reader(link.fileno())
        link.close()

    def close(self) -> None:
        """Stop listening, and close all links."""
        for link in list(self._sources):
            self._close_link(link)
        self._loop.remove_reader(self._socket.fileno())
        self._socket.close()


def _parse_datagrams(message: memoryview) -> Iterator[Timed]:
    """Split a Unix socket message into its datagrams, and yield each with its due time.

    If parsing fails, one empty datagram is yielded last, so that the receiver counts a malformed packet.
    """
    end = 0
    try:
        while end < len(message):
            length, size, due = HEADER.unpack_from(message, end)
            begin = end + HEADER.size
            end = begin + length
            data = bytes(message[begin:end])
            yield super_frame.parse(data, size, ethernet_at=vxlan.HEADER_BYTES) if size else data, due
    except MalformedPacket, struct.error:
        yield b"", 0.0
