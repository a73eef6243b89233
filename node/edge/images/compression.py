"""Detects and decompresses the compression formats of archives."""

import asyncio
import importlib
from collections.abc import AsyncGenerator, Callable
from pathlib import Path

from ...errors import InvalidParameter

PIECE_BYTES = 1 << 20
BYTES_MAX = 40 << 30
_BEGINNINGS = {b"\x1f\x8b\x08": "gzip", b"\x28\xb5\x2f\xfd": "zstd", b"BZh": "bz2", b"\xfd7zXZ\x00": "lzma"}
_SKIPPABLE = {bytes([first]) + b"\x2a\x4d\x18": "zstd" for first in range(0x50, 0x60)}
"""Zstandard data may begin with a skippable frame (RFC 8878, section 3.1.2)."""


def compression_of(path: Path) -> str:
    """Detect a file's compression from its first bytes: "gzip", "zstd", "bz2", "lzma", or "" for none."""
    with path.open("rb") as file:
        first = file.read(8)
    known = _BEGINNINGS | _SKIPPABLE
    return next((name for beginning, name in known.items() if first.startswith(beginning)), "")


async def read_chunks(
    path: Path, compression: str = "", see: Callable[[bytes], None] = lambda piece: None
) -> AsyncGenerator[bytes]:
    """Read and decompress a file in a worker thread, and yield its content in chunks.

    The callback ``see`` gets each chunk in that thread, for example to hash it. Raises InvalidParameter,
    OSError.
    """
    module = importlib.import_module(f"compression.{compression}" if compression else "io")
    with module.open(path, "rb") as file:

        def read() -> bytes:
            try:
                piece: bytes = file.read(PIECE_BYTES)
            except Exception as error:  # noqa: BLE001 - each of these modules has errors of its own
                raise InvalidParameter(f"it cannot be read: {error}") from None
            see(piece)
            return piece

        while piece := await asyncio.to_thread(read):
            if file.tell() > BYTES_MAX:
                raise InvalidParameter(f"it has more than {BYTES_MAX >> 30} GiB")
            yield piece
