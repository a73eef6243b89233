"""Copies what the relay's clients send and get to the node, with its times, while calls are followed.

The relay accepts a client at once, and its own connection goes on without the client. So packets cannot show
when a client has given up: its request may arrive and be answered long afterwards. Its socket shows that.
node/edge/real_machine/client_calls.py reads the calls from these records.
"""

import itertools
import math
import socket
import struct
import time
from enum import IntEnum
from typing import NamedTuple

BATCH_S = 0.01
"""For how long records are collected."""
UNSENT_BYTES_MAX = 32 << 20
"""If the node is so far behind, the tap ends. No client must wait for it."""
TICK_S = 0.01
"""The kernel's ages count ticks of up to this length. A single tick says nothing."""
RECORD = struct.Struct("=BQdII")
"""The kind, the number of the connection, time.monotonic(), a value, and the length of the data behind."""
_TCP_INFO = struct.Struct("=B43xI4xII60xQ")
_TCP_CLOSE = 7


class Tapped(IntEnum):
    """The kinds of records."""

    OPENED = 1
    """A client has connected. The value is the port, as for the next two."""
    JOINED = 2
    """It had connected before the tap began."""
    PORT_CLOSED = 3
    REQUEST = 4
    """Data from the client; none for its FIN. Then the value is 1 if the server has accepted."""
    REPLY = 5
    """The same from the server."""
    UNREAD = 6
    """The latest reply has found the client's socket closed."""
    CLIENT_GONE = 7
    """The client has reset the connection. The value is 1 if the server has accepted, as for the next."""
    ENDED = 8
    """The connection has ended otherwise."""


class _TcpInfo(NamedTuple):
    """Some fields of struct tcp_info (linux/tcp.h)."""

    state: int
    last_data_sent_ms: int
    """Until the first data, the age of the connection."""
    last_data_received_ms: int
    last_segment_received_ms: int
    bytes_acknowledged: int
    """A SYN counts as one."""


def _read_tcp_info(opened: socket.socket) -> _TcpInfo:
    data = opened.getsockopt(socket.IPPROTO_TCP, socket.TCP_INFO, _TCP_INFO.size)
    return _TcpInfo(*_TCP_INFO.unpack(data.ljust(_TCP_INFO.size, b"\0")))


def _time_of_arrival(age_ms: int) -> float:
    """Return when something came from a client. It has waited in the kernel if the relay was held up."""
    now, age_s = time.monotonic(), age_ms / 1000
    return now - age_s if age_s > TICK_S else now


class Tap:
    """Sends records through the stream socket ``fd``, and never blocks."""

    def __init__(self, fd: int) -> None:
        self._socket = socket.socket(fileno=fd)
        self._socket.setblocking(False)
        self._unsent = bytearray()
        self.numbers = itertools.count(1)
        self.due = math.inf
        """When send() has something to do."""

    def record(self, kind: Tapped, connection: int, at: float, value: int = 0, data: bytes = b"") -> None:
        """Add a record to the next batch."""
        if self.due == math.inf:
            self.due = time.monotonic() + BATCH_S
        self._unsent += RECORD.pack(kind, connection, at, value, len(data))
        self._unsent += data

    def send(self) -> bool:
        """Send as much as the socket takes. Return False if the node has closed it, or is too far behind."""
        try:
            del self._unsent[: self._socket.send(self._unsent, socket.MSG_NOSIGNAL)]
        except BlockingIOError:
            pass  # until the next batch
        except ConnectionError:
            return False
        self.due = time.monotonic() + BATCH_S / 10 if self._unsent else math.inf
        return len(self._unsent) <= UNSENT_BYTES_MAX

    def close(self) -> None:
        """Disconnect from the node."""
        self._socket.close()


class TappedConnection:
    """Records the connection of one client. ``server`` is the relay's own socket on the LAN."""

    def __init__(self, tap: Tap, client: socket.socket, server: socket.socket, *, is_new: bool) -> None:
        self._tap, self._number, self._client, self._server = tap, next(tap.numbers), client, server
        self._has_client_ended = False
        at = _time_of_arrival(_read_tcp_info(client).last_data_sent_ms if is_new else 0)
        tap.record(Tapped.OPENED if is_new else Tapped.JOINED, self._number, at, client.getsockname()[1])

    def record_read(self, source: socket.socket, data: bytes) -> None:
        """Record what the relay has read from one of the two sockets. No data is its end."""
        kind, at = Tapped.REPLY, time.monotonic()
        if source is self._client:
            info = _read_tcp_info(source)
            age_ms = info.last_data_received_ms if data else info.last_segment_received_ms
            kind, at, self._has_client_ended = Tapped.REQUEST, _time_of_arrival(age_ms), not data
        self._tap.record(kind, self._number, at, not data and self._has_server_accepted(), data)

    def check_write(self, target: socket.socket) -> None:
        """Learn whether a client that sends no more still listens. If not, its kernel resets at once."""
        if target is self._client and self._has_client_ended and self._is_client_gone():
            self._tap.record(Tapped.UNREAD, self._number, time.monotonic())

    def record_end(self) -> None:
        """Record the end. The relay must not have closed the sockets yet."""
        kind = Tapped.CLIENT_GONE if self._is_client_gone() else Tapped.ENDED
        self._tap.record(kind, self._number, time.monotonic(), self._has_server_accepted())

    def _is_client_gone(self) -> bool:
        return _read_tcp_info(self._client).state == _TCP_CLOSE

    def _has_server_accepted(self) -> bool:
        return _read_tcp_info(self._server).bytes_acknowledged > 0
