"""Holds a stream of bytes of any length: a short one in memory, and a long one in a file without a name."""

import os
import tempfile
import threading
import weakref
from collections.abc import Callable, Iterator
from dataclasses import dataclass
lazy from compression import zstd

from shoal.system.machine.cache import cache_folder

MEMORY_BYTES_MAX = 1 << 18
PIECE_BYTES = 1 << 20


@dataclass(slots=True)
class Quota:
    """How many bytes some spools may take together, and what to say when they need more."""

    left_bytes: int
    when_used_up: str


class Spool:
    """Bytes that are appended, from any thread, and read later. Its file disappears with it.

    Filling it never raises. If it cannot take all bytes, it keeps the first, and ``loss`` says why.
    """

    def __init__(self, quota: Quota | None = None) -> None:
        self._quota = quota
        self._memory = bytearray()
        self._file: int | None = None
        self._lock = threading.Lock()
        self._is_sealed = False
        self.size = 0
        self.loss = ""

    def append(self, data: bytes) -> None:
        """Add bytes at the end."""
        with self._lock:
            if self.loss or self._is_sealed:
                return
            if (quota := self._quota) is not None:
                if len(data) > quota.left_bytes:
                    data, self.loss = data[: max(0, quota.left_bytes)], quota.when_used_up
                quota.left_bytes -= len(data)
            try:
                self._store(data)
            except OSError as error:
                self.loss = f"{cache_folder()} cannot hold it ({error.strerror}): make room there"

    def _store(self, data: bytes) -> None:
        if self._file is None and self.size + len(data) <= MEMORY_BYTES_MAX:
            self._memory += data
            self.size += len(data)
            return
        if self._file is None:
            cache_folder().mkdir(parents=True, exist_ok=True)  # /tmp is often in memory
            with tempfile.TemporaryFile(dir=cache_folder()) as file:
                self._file = os.dup(file.fileno())
            weakref.finalize(self, os.close, self._file)
        while data:
            written = os.write(self._file, data)
            data, self.size = data[written:], self.size + written

    def seal(self) -> None:
        """Ignore whatever is appended from now on."""
        with self._lock:
            self._is_sealed = True

    def read(self, start: int, end: int) -> bytes:
        """Return the bytes from offset ``start`` up to ``end``, as far as there are any."""
        with self._lock:
            head = bytes(self._memory[start:end])
            wanted = min(end, self.size) - start - len(head)
            if self._file is None or wanted <= 0:
                return head
            return head + os.pread(self._file, wanted, start + len(head) - len(self._memory))

    def pieces(self, start: int = 0, end: int | None = None) -> Iterator[bytes]:
        """Yield the bytes from offset ``start`` up to ``end``, in pieces that fit into memory."""
        end = self.size if end is None else min(end, self.size)
        for offset in range(start, end, PIECE_BYTES):
            yield self.read(offset, min(end, offset + PIECE_BYTES))

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Spool) or other.size != self.size:
            return False
        return all(own == theirs for own, theirs in zip(self.pieces(), other.pieces(), strict=True))

    def __hash__(self) -> int:
        return self.size

    def __reduce__(self) -> tuple[Callable[[list[bytes], str], Spool], tuple[list[bytes], str]]:
        """Let the bytes travel to another process, compressed."""
        return _unpack, ([zstd.compress(piece, level=1) for piece in self.pieces()], self.loss)


def _unpack(packed: list[bytes], loss: str) -> Spool:
    spool = Spool()
    for piece in packed:
        spool.append(zstd.decompress(piece))
    spool.loss = spool.loss or loss
    return spool
