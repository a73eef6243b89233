"""Reads the frames that wait in a queue of netfilter, and releases them.

Source: linux/netfilter/nfnetlink_queue.h.
"""

import ctypes
import socket
import struct
import time
from collections.abc import Sequence
from itertools import batched

from ....host_kernel import netlink_messages as netlink
from .lane import Arrival, Verdict

BUFFER_BYTES = 8 << 20
"""Asked for each socket. An ordinary user gets twice net.core.rmem_max, which may hold only 500 messages."""
READ_MAX, _SLOT_BYTES = 512, 256

_NETFILTER, _SOL_NETLINK, _NO_ENOBUFS = 12, 270, 5
_PACKET, _VERDICT, _CONFIG, _VERDICT_BATCH = (3 << 8 | kind for kind in range(4))
_COMMAND, _COPYING, _LENGTH_MAX, _FLAG_MASK, _FLAGS = 1, 2, 3, 4, 5
_BIND, _COPY_PACKET, _KEEPS_SUPER_FRAMES, _ACCEPT = 1, 2, 4, 1
_PACKET_HEADER, _VERDICT_HEADER, _MARK, _TIMESTAMP, _CAPTURED_LENGTH = 1, 2, 3, 4, 13
_FIELDS = {_PACKET_HEADER: "I", _MARK: "I", _TIMESTAMP: "QQ", _CAPTURED_LENGTH: "I"}
_ATTRIBUTES_AT = 20
_SO_MEMINFO, _MEMINFO = 55, struct.Struct("32xI")
_FEW = 16
"""So few messages cannot have filled a buffer."""
_VERDICTS_MAX = 512
"""In one message to the kernel, which must fit the socket's send buffer."""

_receive_messages = ctypes.CDLL(None).recvmmsg


def open_netfilter_socket() -> socket.socket:
    """Return a non-blocking netlink socket of netfilter."""
    return socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, _NETFILTER)


class MessageReader:
    """Reads all waiting messages of a queue with one system call, which Python's sockets do not offer."""

    def __init__(self) -> None:
        self._slots = ctypes.create_string_buffer(READ_MAX * _SLOT_BYTES)
        self._vectors = (ctypes.c_size_t * (2 * READ_MAX))()  # struct iovec
        self._headers = (ctypes.c_size_t * (8 * READ_MAX))()  # struct mmsghdr
        for place in range(READ_MAX):
            self._vectors[2 * place] = ctypes.addressof(self._slots) + place * _SLOT_BYTES
            self._vectors[2 * place + 1] = _SLOT_BYTES
            self._headers[8 * place + 2] = ctypes.addressof(self._vectors) + 16 * place
            self._headers[8 * place + 3] = 1
        self._view = memoryview(self._slots).cast("B")
        self._lengths = self._view.cast("I")[:: _SLOT_BYTES // 4]
        self._layouts: dict[int, struct.Struct] = {}
        """By the length of a message, which tells which optional attributes it has."""

    def read(self, fd: int) -> list[Arrival]:
        """Return the frames whose messages wait in a socket."""
        count = _receive_messages(fd, self._headers, READ_MAX, socket.MSG_DONTWAIT, None)
        view, layouts, arrivals, at = self._view, self._layouts, [], 0
        for length in self._lengths[: max(count, 0)]:
            if (layout := layouts.get(length)) is not None:
                arrivals.append(layout.unpack_from(view, at))
            elif (arrival := self._read_unknown_layout(view[at : at + length])) is not None:
                arrivals.append(arrival)
            at += _SLOT_BYTES
        return arrivals

    def _read_unknown_layout(self, message: memoryview) -> Arrival | None:
        """Read a message, and remember its layout. Return None for an error message."""
        if struct.unpack_from("=H", message, 4)[0] != _PACKET:
            return None
        layout, skipped = "!", _ATTRIBUTES_AT
        for kind, value in netlink.list_attributes(bytes(message[_ATTRIBUTES_AT:])):
            skipped += 4
            if fields := _FIELDS.get(kind, ""):
                layout, skipped = f"{layout}{skipped}x{fields}", 0
            skipped += len(value) + -len(value) % 4 - struct.calcsize(f"!{fields}")
        if "QQ" not in layout:  # the kernel has not yet begun to note the times
            number, mark, length = struct.unpack_from(layout, message)
            return number, mark, *divmod(time.time_ns() // 1000, 1_000_000), length
        self._layouts[len(message)] = struct.Struct(layout)
        return struct.unpack_from(layout, message)


def bind_queue(number: int, *, keeps_super_frames: bool) -> socket.socket:
    """Return the socket of a queue in this namespace. Raises OSError; PermissionError if it is in use."""
    link = open_netfilter_socket()
    settings: netlink.Attributes = [
        (_COMMAND, struct.pack("!B3x", _BIND)),
        # The kernel tells a packet's length only if it copies less than all of it.
        (_COPYING, struct.pack("!IB", 1, _COPY_PACKET)),
        (_LENGTH_MAX, (1 << 31) - 1),  # lane.py has the limit, and counts what exceeds it
        (_FLAG_MASK, _KEEPS_SUPER_FRAMES),
        (_FLAGS, _KEEPS_SUPER_FRAMES if keeps_super_frames else 0),
    ]
    try:
        link.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, BUFFER_BYTES)
        link.setsockopt(_SOL_NETLINK, _NO_ENOBUFS, 1)
        netlink.ask(link, netlink.message(_CONFIG, netlink.ACKNOWLEDGE, _header(number), settings))
    except OSError:
        link.close()
        raise
    return link


class FrameQueue:
    """Sends the verdicts of a bound queue. Closing it drops the frames that wait."""

    def __init__(self, link: socket.socket, number: int) -> None:
        self._socket, self.fd = link, link.fileno()
        self._overflow = 0
        accept = (_VERDICT_HEADER, struct.pack("!II", _ACCEPT, 0))
        # In both, the fields that vary come last.
        self._accept_up_to = netlink.message(_VERDICT_BATCH, 0, _header(number), [accept])[:-4]
        marked = netlink.message(_VERDICT, 0, _header(number), [accept, (_MARK, 0)])
        self._accept_one, self._with_mark = marked[:-12], marked[-8:-4]

    def send(self, verdicts: Sequence[Verdict]) -> None:
        """Let frames go on, in this order."""
        for some in batched(verdicts, _VERDICTS_MAX, strict=False):
            self._socket.send(b"".join(map(self._encode, some)))

    def _encode(self, verdict: Verdict) -> bytes:
        number, mark = verdict
        if not mark:
            return self._accept_up_to + number.to_bytes(4)
        return self._accept_one + number.to_bytes(4) + self._with_mark + mark.to_bytes(4)

    def count_overflow(self, just_read: int) -> int:
        """Return how many frames were dropped since the last call, for lack of room in the socket."""
        if just_read <= _FEW:
            return 0
        (total,) = _MEMINFO.unpack(self._socket.getsockopt(socket.SOL_SOCKET, _SO_MEMINFO, _MEMINFO.size))
        more, self._overflow = (total - self._overflow) % (1 << 32), total
        return int(more)

    def close(self) -> None:
        """Give the queue up."""
        self._socket.close()


def _header(queue: int) -> bytes:
    return struct.pack("!BBH", 0, 0, queue)
