"""Lists the entries of a tar archive that lies in a spool."""

import io
from collections.abc import Iterator
lazy import tarfile

from shoal.system.machine.spool import Spool


class _SpoolReader(io.RawIOBase):
    """Reads a spool as a file."""

    def __init__(self, spool: Spool) -> None:
        self._spool, self._offset = spool, 0

    def read(self, size: int = -1) -> bytes:
        data = self._spool.read(self._offset, self._spool.size if size < 0 else self._offset + size)
        self._offset += len(data)
        return data

    def seek(self, offset: int, whence: int = io.SEEK_SET) -> int:
        self._offset = offset + (0, self._offset, self._spool.size)[whence]
        return self._offset


def entries_of(archive: Spool) -> Iterator[tarfile.TarInfo]:
    """Yield the entries of an archive. A file's bytes begin at its ``offset_data``. Raises TarError."""
    with tarfile.open(fileobj=_SpoolReader(archive), mode="r:") as tar:
        yield from tar
