"""Lets a parser read a byte stream as if it could wait: it is a generator that yields when bytes run out."""

import zlib
from collections.abc import Generator
from dataclasses import dataclass

MAX_HEAD_BYTES = 65536
"""The most that is kept of one line, header block or message. Bodies only pass through."""
MAX_SAMPLE_BYTES = 4096

type Reading[_Result] = Generator[None, None, _Result]


class Unreadable(Exception):
    """The rest of a connection is in another protocol, or exceeds a limit."""


class Encrypted(Unreadable):
    """The rest of a connection uses TLS."""


@dataclass(slots=True)
class Content:
    """The size and checksum of bytes that have passed."""

    size: int = 0
    digest: int = 0
    sample: bytearray | None = None
    """If it is set, it receives the first bytes. They never leave the parser."""

    def add(self, data: bytes) -> None:
        if self.sample is not None and len(self.sample) < MAX_SAMPLE_BYTES:
            self.sample += data[: MAX_SAMPLE_BYTES - len(self.sample)]
        self.size += len(data)
        self.digest = zlib.crc32(data, self.digest)

    def add_to_digest(self, data: bytes) -> None:
        self.digest = zlib.crc32(data, self.digest)

    def include(self, part: Content) -> None:
        self.size += part.size
        self.add_to_digest(part.digest.to_bytes(4))


class ByteStream:
    """Holds the unread bytes of one direction."""

    def __init__(self) -> None:
        self.unread = bytearray()

    def peek(self, count: int) -> Reading[bytes]:
        while len(self.unread) < count:
            yield
        return bytes(self.unread[:count])

    def take(self, count: int) -> Reading[bytes]:
        if not 0 <= count <= MAX_HEAD_BYTES:
            raise Unreadable(f"a field has {count} bytes")
        while len(self.unread) < count:
            yield
        return self.take_available(count)

    def take_available(self, limit: int) -> bytes:
        data = bytes(self.unread[:limit])
        del self.unread[:limit]
        return data

    def take_line(self, ending: bytes = b"\n") -> Reading[bytes]:
        """Return the next line with its ending, which is one byte."""
        searched = 0
        while (end := self.unread.find(ending, searched, MAX_HEAD_BYTES)) < 0:
            searched = len(self.unread)
            if searched >= MAX_HEAD_BYTES:
                raise Unreadable("a line is too long")
            yield
        return self.take_available(end + 1)

    def pass_into(self, content: Content, count: int) -> Reading[None]:
        """Add the next bytes to `content`, without keeping them."""
        while count > 0:
            while not self.unread:
                yield
            available = min(count, len(self.unread))
            content.add(self.take_available(available))
            count -= available

    def take_head(self, count: int, limit: int = MAX_HEAD_BYTES) -> Reading[tuple[bytes, Content]]:
        """Read `count` bytes. Return the first `limit` of them, and a summary of the rest."""
        head = yield from self.take(min(count, limit))
        rest = Content()
        if count > limit:
            yield from self.pass_into(rest, count - limit)
        return head, rest


def summarize(head: bytes, rest: Content) -> Content:
    """Return the content of a message that `take_head` has read."""
    return Content(len(head) + rest.size, zlib.crc32(head, rest.digest))
