"""Reads an HTTP response for a client, piece by piece (RFC 9112)."""

import re

from ..interfaces import ProgramConnection

HEAD_BYTES_MAX = 32_768
"""A longer head counts as no response, so that a server cannot fill the node's memory."""
_INTERIM = re.compile(r"HTTP/1\.1 1\d\d")
_NO_RESPONSE, _CUT_SHORT = "error getting response", "connection closed prematurely"


class BadResponse(Exception):
    """A response is malformed, incomplete, or has an error status.

    The exception's text is the message that BusyBox's wget would print.
    """


class ResponseReader:
    """Reads an HTTP response from a stream. Its methods raise BadResponse and OSError."""

    def __init__(self, stream: ProgramConnection, *, is_head: bool = False) -> None:
        """``is_head`` says that the request's method was HEAD, so that the response has no body."""
        self.status, self.status_line = 0, ""
        self.headers: dict[str, str] = {}
        """By their names in lower case."""
        self._stream, self._is_head = stream, is_head
        self._buffer = b""
        self._is_chunked = False
        self._left: int | None = None
        """The bytes left in the body, or in its current chunk. None: all until the server closes."""

    async def _read_line(self, otherwise: str) -> str:
        while b"\n" not in self._buffer:
            if len(self._buffer) > HEAD_BYTES_MAX or not (data := await self._stream.read()):
                raise BadResponse(otherwise)
            self._buffer += data
        line, _, self._buffer = self._buffer.partition(b"\n")
        return line.decode("latin-1").strip()

    async def read_head(self) -> None:
        """Read the HTTP status line and headers, and work out how the end of the body will be detected."""
        lines: list[str] = []
        size = 0
        while (line := await self._read_line(_NO_RESPONSE)) or not lines or _INTERIM.match(lines[0]):
            lines = [*lines, line] if line else []
            if (size := size + len(line) + 1) > HEAD_BYTES_MAX:
                raise BadResponse(_NO_RESPONSE)
        self.status_line = ascii(lines[0])[1:-1]
        if not (status := re.fullmatch(r"HTTP/1\.[01] ([2-9]\d\d)( .*)?", lines[0])):
            raise BadResponse(f"server returned error: {self.status_line}")
        fields = (header.partition(":") for header in lines[1:])
        self.status, self.headers = int(status[1]), {name.lower(): text.strip() for name, _, text in fields}
        if self._is_head or self.status in (204, 304):
            self._left = 0
        elif self.headers.get("transfer-encoding", "").lower().endswith("chunked"):
            self._is_chunked, self._left = True, 0
        elif (length := self.headers.get("content-length")) is not None:
            if not re.fullmatch(r"[0-9]{1,15}", length):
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
