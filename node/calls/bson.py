"""Reads the top level of a BSON document from a stream, and keeps only the fields that are wanted."""

import struct
from collections.abc import Container
from dataclasses import dataclass, field
from typing import NamedTuple

from .stream import MAX_HEAD_BYTES, ByteStream, Content, Reading, Unreadable, summarize

_DOUBLE, _STRING, _REGEX = 0x01, 0x02, 0x0B
_FIXED_SIZES = {
    _DOUBLE: 8, 0x06: 0, 0x07: 12, 0x08: 1, 0x09: 8, 0x0A: 0, 0x10: 4, 0x11: 8, 0x12: 8, 0x13: 16,
    0x7F: 0, 0xFF: 0,
}  # fmt: skip
_UNCOUNTED_BYTES = {_STRING: 4, 0x03: 0, 0x04: 0, 0x05: 5, 0x0C: 16, 0x0D: 4, 0x0E: 4, 0x0F: 0}
"""For each type that begins with a length, how many of its bytes that length leaves out."""


class Value(NamedTuple):
    """The beginning of a field's value."""

    type_code: int = 0
    head: bytes = b""
    is_cut_short: bool = False

    @property
    def text(self) -> str:
        """The value if it is a string, or else ""."""
        return self.head[4:-1].decode(errors="replace") if self.type_code == _STRING else ""

    @property
    def number(self) -> float:
        """The value of a number or a boolean."""
        if self.type_code == _DOUBLE:
            return float(struct.unpack("<d", self.head)[0])
        return int.from_bytes(self.head[:8], "little")


@dataclass(slots=True)
class Document:
    """What is kept of a document."""

    size: int = 0
    fields: dict[bytes, Value] = field(default_factory=dict)
    """The first field, and then those that were wanted."""
    content: Content = field(default_factory=Content)

    def get(self, name: bytes) -> Value:
        return self.fields.get(name, Value())


def peek_length(stream: ByteStream) -> Reading[int]:
    return int.from_bytes((yield from stream.peek(4)), "little")


def read_document(
    stream: ByteStream, limit: int, *, wanted: Container[bytes], left_out: Container[bytes]
) -> Reading[Document]:
    """Read a document of at most `limit` bytes. The fields in `left_out` do not count as its content."""
    document = Document(int.from_bytes((yield from stream.take(4)), "little"))
    if document.size > limit:
        raise Unreadable("a document is longer than its message")
    missing = document.size - 5
    while missing > 0:
        type_code = (yield from stream.take(1))[0]
        name = (yield from stream.take_line(b"\0"))[:-1]
        missing -= len(name) + 2
        head, rest = yield from _read_value(stream, type_code, missing)
        missing -= len(head) + rest.size
        if not document.fields or name in wanted:
            document.fields[name] = Value(type_code, head, is_cut_short=rest.size > 0)
        if name not in left_out:
            document.content.add_to_digest(name)
            document.content.include(summarize(head, rest))
    if missing or (yield from stream.take(1)) != b"\0":
        raise Unreadable("a document is longer than announced")
    return document


def _read_value(stream: ByteStream, type_code: int, limit: int) -> Reading[tuple[bytes, Content]]:
    if type_code == _REGEX:
        pattern = yield from stream.take_line(b"\0")
        return pattern + (yield from stream.take_line(b"\0")), Content()
    if type_code in _FIXED_SIZES:
        size = _FIXED_SIZES[type_code]
    elif type_code in _UNCOUNTED_BYTES:
        size = (yield from peek_length(stream)) + _UNCOUNTED_BYTES[type_code]
    else:
        raise Unreadable("a value has no type")
    if size > limit:
        raise Unreadable("a value is longer than its document")
    return (yield from stream.take_head(size, MAX_HEAD_BYTES))
