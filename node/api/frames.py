"""Multiplexes stdout and stderr into one stream, with a header before each chunk (moby: pkg/stdcopy).

     0        1  2  3      4  5  6  7      8 ...
    +--------+---------+----------------+----------+
    | stream |  zeros  | length (BE32)  | the data |
    +--------+---------+----------------+----------+

A program with a TTY has only one output stream, which is sent without headers.
"""

import codecs
import struct
from collections import defaultdict
from collections.abc import Collection, Iterator
from functools import partial
from typing import cast

from ..model.output import Output
from ..runtime.console import LINE_BYTES_MAX, Stream

_HEAD = struct.Struct(">BxxxL")
_DECODER = codecs.getincrementaldecoder("utf-8")
_EACH_BYTE = "shoal.replace_each_byte"
"""An error handler that replaces each invalid byte, as Go does.

Python's own handler replaces all bytes of an incomplete character at once.
"""
codecs.register_error(_EACH_BYTE, lambda error: ("\ufffd", cast("UnicodeDecodeError", error).start + 1))
SYSTEM_ERROR = 3
"""The stream id for the engine's own error messages."""


def encode_frame(output: Output) -> bytes:
    """Return a chunk of output with its multiplexing header."""
    return _HEAD.pack(output.stream, len(output.data)) + output.data


def encode_system_error(text: str, *, tty: bool) -> bytes:
    """Encode an error message of the Docker engine for sending in a container's output stream.

    Without a TTY it is sent as a system error frame, which makes the docker CLI fail with this message.
    """
    data = text.encode()
    return data if tty else _HEAD.pack(SYSTEM_ERROR, len(data)) + data


def pop_complete_frames(data: bytearray) -> Iterator[tuple[int, bytes]]:
    """Consume the complete frames in a buffer of multiplexed output, and yield (stream id, payload) pairs."""
    while len(data) >= _HEAD.size:
        stream, size = _HEAD.unpack_from(data)
        if len(data) < (end := _HEAD.size + size):
            return
        yield stream, bytes(data[_HEAD.size : end])
        del data[:end]


def demultiplex_text(data: bytes | bytearray, streams: Collection[int] = range(SYSTEM_ERROR + 1)) -> str:
    """Convert a container's multiplexed output to plain text, keeping only the given ``streams``.

    The streams are merged line by line, so stdout and stderr never share a line.
    """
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


class LogStreamEncoder:
    """Encodes a container's output, chunk by chunk, for the response to `docker logs`.

    If ``timestamps`` is true, each line is prefixed with its time. If ``details`` is true, the prefix also
    includes the text ``attributes`` and a space. As in Docker, a very long line is split into parts that each
    get a prefix. If ``is_text`` is true, bytes that are not valid UTF-8 are replaced.
    """

    def __init__(
        self, *, tty: bool, timestamps: bool, details: bool, attributes: str = "", is_text: bool = False
    ) -> None:
        self._tty = tty
        self._timestamps = timestamps
        self._details = f"{attributes} ".encode() if details else b""
        self._unfinished: dict[int, int] = {}
        """For each stream, the number of bytes of an unfinished line that were written after its prefix."""
        self._decoders = defaultdict[Stream, codecs.IncrementalDecoder](partial(_DECODER, _EACH_BYTE))
        self._is_text = is_text

    def encode(self, output: Output) -> bytes:
        """Encode one chunk of the log."""
        if self._timestamps or self._details:
            output = Output(output.stream, self._add_line_prefixes(output), output.time)
        if self._is_text:  # a character may span two chunks
            output = Output(
                output.stream, self._decoders[output.stream].decode(output.data).encode(), output.time
            )
        return output.data if self._tty else encode_frame(output)

    def flush_incomplete_characters(self) -> bytes:
        """Return the final bytes of the log response, if the log ends in the middle of a UTF-8 character.

        The incomplete character is sent as a replacement character.
        """
        rests = [
            Output(stream, decoder.decode(b"", final=True).encode())
            for stream, decoder in self._decoders.items()
        ]
        return b"".join(rest.data if self._tty else encode_frame(rest) for rest in rests if rest.data)

    def _add_line_prefixes(self, output: Output) -> bytes:
        prefix = f"{pad_to_nanoseconds(output.time)} ".encode() if self._timestamps else b""
        prefix += self._details
        data, parts, begin = output.data, [], 0
        written = self._unfinished.get(output.stream, 0)
        while begin < len(data):
            limit = begin + LINE_BYTES_MAX - written
            part = data[begin : data.find(b"\n", begin, limit) + 1 or limit]
            parts.append(part if written else prefix + part)
            written = 0 if part.endswith(b"\n") else (written + len(part)) % LINE_BYTES_MAX
            begin += len(part)
        self._unfinished[output.stream] = written
        return b"".join(parts)


def pad_to_nanoseconds(time: str) -> str:
    """Pad the fraction of an RFC 3339 time to nine digits (moby: jsonmessage.RFC3339NanoFixed)."""
    stem, _, fraction = time.removesuffix("Z").partition(".")
    return f"{stem}.{fraction:0<9}Z"
