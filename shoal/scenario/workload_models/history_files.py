"""Reads the input files of `shoal judge`, and rejects files that are too large."""

from pathlib import Path

from shoal.judge.jepsen import BadHistory
from shoal.node.text import TextDecodeError, decode_text

BYTES_MAX = 1 << 30
_CHUNK_BYTES = 1 << 20


def read_text(file: Path) -> str:
    """Return the text of a file or a pipe. Raises BadHistory and OSError."""
    try:
        return decode_text(_read_bytes(file))
    except TextDecodeError as error:
        raise BadHistory(f"{file}: {error}") from None


def _read_bytes(file: Path) -> bytes:
    _check_size(file, file.stat().st_size)
    chunks: list[bytes] = []
    size = 0
    with file.open("rb") as opened:
        while chunk := opened.read(_CHUNK_BYTES):  # a pipe does not tell its size
            size += len(chunk)
            _check_size(file, size)
            chunks.append(chunk)
    return b"".join(chunks)


def _check_size(file: Path, size: int) -> None:
    if size > BYTES_MAX:
        raise BadHistory(f"{file} is larger than {BYTES_MAX >> 20:,} MiB: judge a shorter history")
