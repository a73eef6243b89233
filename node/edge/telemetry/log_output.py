"""Writes a node's log to a file of limited size, or to standard output for `docker logs`.

When node.log is full, it is renamed to node.log.1, and a new node.log begins.

Lines that cannot be written, because the disk is full or the reader is blocked, are lost and counted.
The standard library's rotating handler is not used: after a write to a full disk it raises again when it
is closed.
"""

import os
import select
import stat
from pathlib import Path

LOG_BYTES_MAX = 10 * 1024 * 1024
"""Size of the file; one older file of the same size is kept."""
OLDER = ".1"
"""Suffix of the older file."""
STANDARD_OUTPUT = Path("/dev/stdout")


class LogLineWriter:
    """Writes lines to a file of limited size, or to standard output.

    ``lost`` counts lines that could not be written.
    """

    def __init__(self, path: Path, bytes_max: int = LOG_BYTES_MAX) -> None:
        """Open the file to append, or create it with mode 0600. Raises OSError."""
        self.lost = 0
        self._path = path
        self._bytes_max = bytes_max
        self._cut = False
        """Whether the last line is incomplete, because the disk became full."""
        self._open_log_file()

    def write(self, line: str) -> bool:
        """Append a line to the log. Returns False if it could not be written completely."""
        data = (f"\n{line}\n" if self._cut else f"{line}\n").encode()
        try:
            if self._is_bounded and self._bytes_written + len(data) > self._bytes_max:
                self._rotate_file()
            if not self._is_writable():
                raise BlockingIOError
            written = os.write(self._file, data)
        except OSError:
            self.lost += 1
            return False
        self._bytes_written += written
        self._cut = written < len(data)
        if self._cut:
            self.lost += 1
        return not self._cut

    debug = info = warning = error = write
    """structlog calls the method that has the name of the level."""

    def close(self) -> None:
        """Close the file."""
        os.close(self._file)

    def _open_log_file(self) -> None:
        if self._path == STANDARD_OUTPUT:  # a process may lack the permission to open it
            self._file = os.dup(1)
        else:
            self._file = os.open(self._path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_CLOEXEC, 0o600)
        found = os.fstat(self._file)
        self._bytes_written = found.st_size
        self._is_bounded = stat.S_ISREG(found.st_mode) and self._path != STANDARD_OUTPUT
        self._room = select.poll()
        self._room.register(self._file, select.POLLOUT)

    def _is_writable(self) -> bool:
        """Return whether the log can be written without blocking, so a slow reader cannot stall the node."""
        return self._is_bounded or bool(self._room.poll(0))

    def _rotate_file(self) -> None:
        self._path.replace(self._path.with_name(f"{self._path.name}{OLDER}"))
        full = self._file
        self._open_log_file()
        os.close(full)
