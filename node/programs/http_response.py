"""Reads an HTTP response for a client, piece by piece (RFC 9112)."""

import re
from collections.abc import Mapping
from functools import lru_cache
from typing import NamedTuple

from ..interfaces import ProgramConnection

HEAD_BYTES_MAX = 32_768
"""A longer head counts as no response, so that a server cannot fill the node's memory."""
HEADS_REMEMBERED_MAX = 32
_INTERIM = re.compile(rb"HTTP/1\.1 1\d\d")
_END_OF_HEAD = re.compile(rb"\n[ \t\r]*\n")
_LENGTH = re.compile(r"[0-9]{1,15}")
_NO_RESPONSE, _CUT_SHORT = "error getting response", "connection closed prematurely"


class BadResponse(Exception):
    """A response is malformed, incomplete, or has an error status.

    The exception's text is the message that BusyBox's wget would print.
    """


class _Head(NamedTuple):
    status_line: str
    status: int
    """0 if the line is malformed."""
    headers: Mapping[str, str]
    is_chunked: bool
    is_persistent: bool
    """Whether the server leaves the connection open."""


@lru_cache(HEADS_REMEMBERED_MAX)
def _parse_head(head: bytes) -> _Head:
    """Parse the status line and the headers. Under load, a server sends the same ones for a whole second."""
    first, *lines = head.decode("latin-1").split("\n")
    first = first.strip()
    status = re.fullmatch(r"HTTP/1\.[01] ([2-9]\d\d)( .*)?", first)
    fields = (line.partition(":") for line in lines)
    headers = {name.lstrip().lower(): text.strip() for name, _, text in fields}
    connection = headers.get("connection", "").lower()
    return _Head(
        status_line=ascii(first)[1:-1],
        status=int(status[1]) if status else 0,
        headers=headers,
        is_chunked=headers.get("transfer-encoding", "").lower().endswith("chunked"),
        is_persistent="keep-alive" in connection
        if first.startswith("HTTP/1.0")
        else "close" not in connection,
    )


class ResponseReader:
    """Reads an HTTP response from a stream. Its methods raise BadResponse and OSError."""

    def __init__(self, stream: ProgramConnection, *, is_head: bool = False) -> None:
        """``is_head`` says that the request's method was HEAD, so that the response has no body."""
        self.status, self.status_line = 0, ""
        self.headers: Mapping[str, str] = {}
        """By their names in lower case."""
        self.has_begun = False
        """Whether any byte has arrived."""
        self._stream, self._is_head = stream, is_head
        self._buffer = b""
        self._is_chunked = self._is_persistent = False
        self._left: int | None = None
        """The bytes left in the body, or in its current chunk. None: all until the server closes."""

    async def _read_line(self, otherwise: str) -> str:
        while b"\n" not in self._buffer:
            if len(self._buffer) > HEAD_BYTES_MAX or not (data := await self._stream.read()):
                raise BadResponse(otherwise)
            self._buffer += data
        line, _, self._buffer = self._buffer.partition(b"\n")
        return line.decode("latin-1").strip()

    async def _read_final_head(self) -> bytes:
        """Return the first head that is not that of an interim response, such as 100 Continue."""
        room = HEAD_BYTES_MAX
        while True:
            if end := _END_OF_HEAD.search(self._buffer):
                head, self._buffer = self._buffer[: end.start()].lstrip(), self._buffer[end.end() :]
                if (room := room - end.end()) < 0:
                    raise BadResponse(_NO_RESPONSE)
                if head and not _INTERIM.match(head):
                    return head
            elif len(self._buffer) <= room and (data := await self._stream.read()):
                self._buffer, self.has_begun = self._buffer + data, True
            else:
                raise BadResponse(_NO_RESPONSE)

    async def read_head(self) -> None:
        """Read the HTTP status line and headers, and work out how the end of the body will be detected."""
        head = _parse_head(await self._read_final_head())
        self.status_line = head.status_line
        if not head.status:
            raise BadResponse(f"server returned error: {self.status_line}")
        self.status, self.headers, self._is_persistent = head.status, head.headers, head.is_persistent
        if self._is_head or self.status in (204, 304):
            self._left = 0
        elif head.is_chunked:
            self._is_chunked, self._left = True, 0
        elif (length := self.headers.get("content-length")) is not None:
            if not _LENGTH.fullmatch(length):
                raise BadResponse(f"content-length {ascii(length)[1:-1]} is garbage")
            self._left = int(length)

    async def read(self) -> bytes:
        """Return the next piece of the body; empty at its end."""
        if self._is_chunked and not self._left:
            line = await self._read_line(_CUT_SHORT) or await self._read_line(
                _CUT_SHORT
            )  # a line end follows a chunk
            if not (size := re.match(r"[0-9a-fA-F]+", line)):
                raise BadResponse(f"bad chunk length {line!a}")
            self._left = int(size[0], 16)
        if self._left == 0:
            return b""
        data = self._buffer or await self._stream.read()
        piece = data[: self._left]
        self._buffer = data[len(piece) :]
        if self._left is not None:
            if not piece:
                raise BadResponse(_CUT_SHORT)
            self._left -= len(piece)
        return piece

    async def prepare_reuse(self) -> bool:
        """Read what follows the body, and return whether the connection can take another request."""
        if not self._is_persistent or self._left is None:
            return False
        while self._is_chunked and await self._read_line(_CUT_SHORT):
            pass  # a trailer field
        return not self._buffer
