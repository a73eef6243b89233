"""Writes and reads the messages of netlink(7), for routes, nftables and conntrack alike."""

import os
import struct
from collections.abc import Iterator, Sequence
from typing import Protocol

ACKNOWLEDGE, ECHO, REPLACE, EXCLUSIVE, CREATE, APPEND, DUMP = 0x4, 0x8, 0x100, 0x200, 0x400, 0x800, 0x300
RECEIVED_BYTES_MAX = 1 << 16
IPV4 = 2

_REQUEST, _NESTED, _TYPE_MASK = 0x1, 0x8000, 0x3FFF
_ERROR, _DONE = 2, 3
_BATCH_BEGIN, _BATCH_END, _NFTABLES = 0x10, 0x11, 10
_HEADER, _ATTRIBUTE = struct.Struct("=IHHII"), struct.Struct("=HH")

type Attributes = Sequence[tuple[int, int | str | bytes | Attributes]]
"""Types with their values. A number is sent in 32 bits and in network byte order, as netfilter wants it."""


class NetlinkSocket(Protocol):
    """A non-blocking netlink socket. The kernel has answered by the time that send() returns."""

    def send(self, data: bytes, /) -> int:
        """Send messages."""

    def recv(self, size: int, /) -> bytes:
        """Return messages. Raises BlockingIOError if there are none."""


def message(kind: int, flags: int, header: bytes, attributes: Attributes = ()) -> bytes:
    """Return a request. ``header`` is the fixed part that the subsystem puts before the attributes."""
    body = header + _encode(attributes)
    return _HEADER.pack(_HEADER.size + len(body), kind, _REQUEST | flags, 0, 0) + body


def transaction(changes: bytes) -> bytes:
    """Return a request that makes these changes of nftables together, or none of them."""
    header = struct.pack("!BBH", 0, 0, _NFTABLES)
    return message(_BATCH_BEGIN, 0, header) + changes + message(_BATCH_END, 0, header)


def _encode(attributes: Attributes) -> bytes:
    encoded = b""
    for kind, value in attributes:
        flags = 0
        match value:
            case int():
                data = struct.pack("!i", value)
            case str():
                data = value.encode() + b"\0"
            case bytes():
                data = value
            case _:
                data, flags = _encode(value), _NESTED
        encoded += _ATTRIBUTE.pack(_ATTRIBUTE.size + len(data), kind | flags) + data + bytes(-len(data) % 4)
    return encoded


def receive_all(link: NetlinkSocket) -> Iterator[tuple[int, bytes]]:
    """Yield the type and the body of each waiting message. Raises OSError if the kernel has dropped any."""
    while True:
        try:
            data, at = link.recv(RECEIVED_BYTES_MAX), 0
        except BlockingIOError:
            return
        while at < len(data):
            length, kind, *_ = _HEADER.unpack_from(data, at)
            yield kind, data[at + _HEADER.size : at + length]
            at += length + -length % 4


def ask(link: NetlinkSocket, request: bytes) -> list[bytes]:
    """Send a request, and return the bodies of the answers. Raises OSError with the kernel's error."""
    link.send(request)
    answers = list(receive_all(link))
    for kind, body in answers:
        if kind == _ERROR and (error := -struct.unpack_from("=i", body)[0]):
            raise OSError(error, os.strerror(error))
    return [body for kind, body in answers if kind not in (_ERROR, _DONE)]


def list_attributes(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yield the type and the value of each attribute."""
    at = 0
    while at < len(data):
        length, kind = _ATTRIBUTE.unpack_from(data, at)
        yield kind & _TYPE_MASK, data[at + _ATTRIBUTE.size : at + length]
        at += length + -length % 4


def parse_attributes(data: bytes) -> dict[int, bytes]:
    """Return the values of attributes by their type."""
    return dict(list_attributes(data))
