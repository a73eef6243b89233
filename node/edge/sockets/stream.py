"""Reads and writes a connected socket of the kernel: a byte stream, or one datagram at a time."""

import asyncio
import contextlib
import errno
import socket
import struct
from typing import Self

READ_BYTES_MAX = 256_000
"""About four super-frames."""
_ICMP_ERRORS = errno.ECONNREFUSED, errno.EHOSTUNREACH, errno.ENETUNREACH, errno.EMSGSIZE


class SocketStream:
    """Wraps a connected socket for asynchronous reading and writing.

    It implements ProgramConnection (node/interfaces.py) and ByteStream (node/stack/name_sockets.py).
    """

    def __init__(self, connection: socket.socket) -> None:
        connection.setblocking(False)
        self._socket = connection
        self._loop = asyncio.get_running_loop()

    @classmethod
    async def connect(cls, unconnected: socket.socket, address: tuple[str, int]) -> Self:
        """Connect a socket, and close it if that fails. Raises OSError."""
        stream = cls(unconnected)
        try:
            await stream._loop.sock_connect(unconnected, address)
        except BaseException:
            stream.close()
            raise
        return stream

    async def read(self, bytes_max: int = READ_BYTES_MAX) -> bytes:
        """Wait for data from the socket and return it; b"" at EOF. Raises OSError."""
        await asyncio.sleep(0)  # a fast transfer must leave time to the rest of the node
        return await self._loop.sock_recv(self._socket, bytes_max)

    async def write(self, data: bytes) -> None:
        """Send data; waits while the socket's buffer is full. Raises OSError."""
        await self._loop.sock_sendall(self._socket, data)

    def finish(self) -> None:
        """Send EOF to the peer by shutting down the socket for writing. Reading is still possible."""
        with contextlib.suppress(OSError):  # the peer has closed it, or it carries datagrams
            self._socket.shutdown(socket.SHUT_WR)

    def abort(self) -> None:
        """Close with a reset (RST)."""
        with contextlib.suppress(OSError):
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.close()

    def close(self) -> None:
        """Close the socket gracefully, so that data already written is still delivered."""
        if self._socket.fileno() >= 0:  # the next socket may get this file descriptor at once
            self._loop.remove_reader(self._socket)
            self._loop.remove_writer(self._socket)
            self._socket.close()


class DatagramStream(SocketStream):
    """Wraps a connected UDP socket. It ignores the ICMP errors for earlier datagrams."""

    async def read(self, bytes_max: int = READ_BYTES_MAX) -> bytes:
        while True:
            try:
                return await super().read(bytes_max)
            except OSError as error:
                if error.errno not in _ICMP_ERRORS:
                    raise

    async def write(self, data: bytes) -> None:
        for _ in range(2):  # reporting an error takes the place of one attempt
            try:
                return await super().write(data)
            except OSError as error:
                if error.errno not in _ICMP_ERRORS:
                    raise
        return None
