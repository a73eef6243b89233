"""The program's side of IPv4 TCP and UDP sockets, whose state is in the simulation.

Received data is buffered here (CachedIoChannelState.data), so most reads need no call to the simulation.
"""

from __future__ import annotations

import _socket as real

from ..link import simulation
from ..link.simulation import (
    DATA_BYTES_MAX,
    ENDED,
    FINISHED,
    READABLE,
    WRITABLE,
    CachedIoChannelState,
    encode_base64,
    queue_syscall,
)
from ..virtual_fds.descriptors import CLOSED, FileDescription, allocate_fd

STREAM, DATAGRAM = int(real.SOCK_STREAM), int(real.SOCK_DGRAM)
DATAGRAM_BYTES_MAX = 1200
"""Longer datagrams are sent with a blocking call, because they can fail with EMSGSIZE."""


class NetworkSocket(FileDescription):
    """The program's side of a TCP or UDP socket on the simulated network.

    In messages to the simulator, the socket is identified by the file descriptor that it was created with.
    """

    family = int(real.AF_INET)
    is_socket = True

    def __init__(self, kind: int) -> None:
        super().__init__()
        self.kind = kind
        self.channel = CachedIoChannelState(allocate_fd(self), 0 if kind == STREAM else WRITABLE)
        self.is_closed = False
        self.aborts = False
        self.known: set[tuple[str, int]] = set()
        """The addresses to which a datagram has already been sent without an error."""
        self.local: tuple[str, int] | None = None
        self.remote: tuple[str, int] | None = None

    def open(self) -> None:
        """Ask the simulator to create this socket, without waiting for a response."""
        queue_syscall(f'["socket",{self.channel.number},{self.kind}]')

    @property
    def ready(self) -> int:
        return self.channel.ready

    def read(self, count: int, flags: int = 0) -> bytes:
        """Return up to ``count`` bytes, or b"" at EOF. Raises EAGAIN, or the connection's OSError."""
        if self.kind == DATAGRAM:
            return self.receive_datagram(count, flags)[0]
        channel = self.channel
        if channel.data is None:
            if channel.ready & FINISHED and not channel.ready & ENDED:
                return b""
            data: bytes = simulation.send_syscall_and_wait("receive", channel.number)
            if not data:
                return b""
            # The same response may have delivered the bytes that follow.
            channel.data = data if channel.data is None else data + channel.data
            channel.ready |= READABLE
        taken: bytes = channel.data[:count]
        if not flags & real.MSG_PEEK:
            channel.data = channel.data[count:]
            if not channel.data:
                channel.mark_consumed()
        return taken

    def receive_datagram(self, count: int, flags: int) -> tuple[bytes, tuple[str, int]]:
        """Return the oldest datagram, cut to ``count`` bytes, and its sender."""
        channel = self.channel
        if channel.data is None:
            first = [simulation.send_syscall_and_wait("receive_from", channel.number)]
            channel.data = first if channel.data is None else first + channel.data
        data, host, port = channel.data[0]
        if not flags & real.MSG_PEEK:
            del channel.data[0]
            if not channel.data:
                channel.mark_consumed()
        return data[:count], (host, port)

    def write(self, data: bytes) -> int:
        """Send data, and return the number of bytes accepted.

        TCP data that fits into the send buffer is queued, without waiting for the simulator's response.
        """
        channel = self.channel
        if self.kind == STREAM:
            data = data[:DATA_BYTES_MAX]
            if 0 < len(data) <= channel.room and not channel.ready & ENDED:
                channel.room -= len(data)
                if not channel.room:
                    channel.ready &= ~WRITABLE
                queue_syscall(f'["send",{channel.number},"{encode_base64(data)}"]', len(data))
                return len(data)
        taken: int = simulation.send_syscall_and_wait("send", channel.number, encode_base64(data))
        return taken

    def send_datagram(self, data: bytes, to: tuple[str, int]) -> int:
        """Send a UDP datagram to the address ``to``, and return its length.

        For a new address or a large datagram, this waits for the simulator, so that errors can be raised.
        """
        number = self.channel.number
        if to in self.known and len(data) <= DATAGRAM_BYTES_MAX:
            queue_syscall(f'["send_to",{number},"{encode_base64(data)}","{to[0]}",{to[1]}]', len(data))
        else:
            simulation.send_syscall_and_wait("send_to", number, encode_base64(data), *to)
            self.known.add(to)
        return len(data)

    def end(self) -> None:
        """Close the socket.

        A TCP connection is reset if it has unread data, or if SO_LINGER is set with a timeout of 0.
        """
        channel = self.channel
        del simulation.channels[channel.number]
        aborts = self.aborts or (self.kind == STREAM and channel.data is not None)
        queue_syscall(f'["close",{channel.number},{"true" if aborts else "false"}]')
        self.is_closed = True
        channel.ready = CLOSED
