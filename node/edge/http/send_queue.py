"""Asks the kernel how many of the bytes sent to a client the client has not read yet.

Each row below shows a kind of connection and where its byte count comes from:

unix socket             ioctl TIOCOUTQ of this end (unix(7): SIOCOUTQ)
TCP within this host    the client's receive queue, asked for by its addresses (sock_diag(7))
TCP from elsewhere      unknown
"""

import fcntl
import socket
import struct
import termios
from typing import Any

_DIAG_PROTOCOL = 4
_SOCK_DIAG_BY_FAMILY = 20
_REQUEST_FLAG = 1
_ALL_STATES = 0xFFFFFFFF
_NO_COOKIE = b"\xff" * 8
_ANSWER_BYTES_MAX = 8192

_HEADER = struct.Struct("=IHHII")
"""linux/netlink.h, nlmsghdr: length, type, flags, sequence number, port."""
_REQUEST = struct.Struct("=BBBxI2s2s16s16s4x8s")
"""linux/inet_diag.h, inet_diag_req_v2: family, protocol, extensions, states, and the socket's id."""
_QUEUE = struct.Struct("=I")
_QUEUE_OFFSET = _HEADER.size + 4 + 48 + 4
"""linux/inet_diag.h, inet_diag_msg: idiag_rqueue follows four bytes, the socket's id and a timer."""


def bytes_unread_by_client(connection: Any) -> int | None:
    """Return how many bytes the other end of a socket has not read yet; None if this is unknown."""
    if connection.family == socket.AF_UNIX:
        return int.from_bytes(fcntl.ioctl(connection.fileno(), termios.TIOCOUTQ, bytes(4)), "little")
    try:
        return _receive_queue_bytes(connection.family, connection.getpeername(), connection.getsockname())
    except OSError:
        return None


def _receive_queue_bytes(family: int, own: tuple[Any, ...], peer: tuple[Any, ...]) -> int | None:
    """Ask the kernel how many unread bytes are in a TCP socket's receive queue.

    The socket is identified by its local address ``own`` and its remote address ``peer``. Returns None if
    this machine has no such socket. Raises OSError.
    """
    places = [
        part
        for address in (own, peer)
        for part in (address[1].to_bytes(2, "big"), socket.inet_pton(family, address[0]).ljust(16, b"\0"))
    ]
    own_port, own_address, peer_port, peer_address = places
    request = _REQUEST.pack(
        family,
        socket.IPPROTO_TCP,
        0,
        _ALL_STATES,
        own_port,
        peer_port,
        own_address,
        peer_address,
        _NO_COOKIE,
    )
    with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _DIAG_PROTOCOL) as kernel:
        head = _HEADER.pack(_HEADER.size + len(request), _SOCK_DIAG_BY_FAMILY, _REQUEST_FLAG, 0, 0)
        kernel.send(head + request)
        answer = kernel.recv(_ANSWER_BYTES_MAX)
    if _HEADER.unpack_from(answer)[1] != _SOCK_DIAG_BY_FAMILY:
        return None  # an error message: no such socket here
    return int(_QUEUE.unpack_from(answer, _QUEUE_OFFSET)[0])
