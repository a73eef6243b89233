"""Multiplexes stdout and stderr into one stream, with a header before each chunk (moby: pkg/stdcopy).

     0        1  2  3      4  5  6  7      8 ...
    +--------+---------+----------------+----------+
    | stream |  zeros  | length (BE32)  | the data |
    +--------+---------+----------------+----------+

Programs on a terminal have only one stream, which has no headers. LogLines does this for `docker logs`.
"""

from __future__ import annotations

import re
import struct
from collections.abc import Collection, Iterator

from ..model.output import Output

_HEAD = struct.Struct(">BxxxL")
_LINES = re.compile(rb"[^\n]*\n|[^\n]+")
SYSTEM_ERROR = 3
"""The stream id for the engine's own error messages."""


def framed(output: Output) -> bytes:
    """Return a chunk of output with its multiplexing header."""
    return _HEAD.pack(output.stream, len(output.data)) + output.data


def system_error(text: str, *, tty: bool) -> bytes:
    """Encode an error message from the engine itself. The docker CLI exits with it as its error."""
    data = text.encode()
    return data if tty else _HEAD.pack(SYSTEM_ERROR, len(data)) + data


def take_frames(data: bytearray) -> Iterator[tuple[int, bytes]]:
    """Remove the whole frames from the beginning of a buffer, and yield their streams and contents."""
    while len(data) >= _HEAD.size:
        stream, size = _HEAD.unpack_from(data)
        if len(data) < (end := _HEAD.size + size):
            return
        yield stream, bytes(data[_HEAD.size : end])
        del data[:end]


def text_of(data: bytes | bytearray, streams: Collection[int] = range(SYSTEM_ERROR + 1)) -> str:
    """Demultiplex some streams, and decode them as text. No line has parts of two streams."""
    lines, at = bytearray(), 0
    unfinished: dict[int, bytearray] = {}
    while at + _HEAD.size <= len(data):
        stream, size = _HEAD.unpack_from(data, at)
        at += _HEAD.size + size
        if stream in streams:
            whole, newline, rest = data[at - size : at].rpartition(b"\n")
            if newline:
                lines += unfinished.pop(stream, b"") + whole + newline
            unfinished.setdefault(stream, bytearray()).extend(rest)
    return (lines + b"\n".join(filter(None, unfinished.values()))).decode(errors="replace")


class LogLines:
    """Encodes a log chunk by chunk, prefixing each line with a timestamp if ``timestamps`` is set.

    ``details`` adds the log attributes to the prefix; without any, that leaves a single space.
    """

    def __init__(self, *, tty: bool, timestamps: bool, details: bool, attributes: str = "") -> None:
        self._tty = tty
        self._timestamps = timestamps
        self._details = f"{attributes} ".encode() if details else b""
        self._unfinished: dict[int, bool] = {}

    def encode(self, output: Output) -> bytes:
        """Encode one chunk of the log."""
        if self._timestamps or self._details:
            output = Output(output.stream, self._with_prefixes(output), output.time)
        return output.data if self._tty else framed(output)

    def _with_prefixes(self, output: Output) -> bytes:
        prefix = f"{fixed(output.time)} ".encode() if self._timestamps else b""
        prefix += self._details
        lines = _LINES.findall(output.data) or [b""]
        first = b"" if self._unfinished.get(output.stream) else prefix
        self._unfinished[output.stream] = not lines[-1].endswith(b"\n")
        return first + prefix.join(lines)


def fixed(time: str) -> str:
    """Pad the fraction of an RFC 3339 time to nine digits (moby: jsonmessage.RFC3339NanoFixed)."""
    stem, _, fraction = time.removesuffix("Z").partition(".")
    return f"{stem}.{fraction:0<9}Z"
