"""Tails a node's log across rotations, and rotates the logs that cannot rotate themselves.

When node.log is renamed to node.log.1, the reader finishes the old file, and then opens the new node.log.

Nodes rotate node.log themselves (node/edge/telemetry/log_output.py). Logs such as output.log are written
through inherited file descriptors that cannot be reopened, so they are rotated by copy and truncate: the tail
goes to output.log.1. A small separate process does this, because the supervisor sometimes blocks, and a
cluster survives its supervisor.
"""

import os
import shutil
import time
from collections.abc import Callable
from io import BufferedReader
from pathlib import Path

from shoal.cluster import processes
from shoal.node.config import NodeConfig
from shoal.node.edge.telemetry.log_output import OLDER, STANDARD_OUTPUT
from shoal.node.keeper.clocks import kernel_supports_clock_faults as is_guest_kernel

LOG_BYTES_MAX = 10 * 1024 * 1024
"""The largest size of a log; one older file of the same size is kept beside it."""
POLL_S = 15.0 if is_guest_kernel() else 5.0  # a guest's system calls are costly
"""The interval between size checks, during which a log can exceed the limit."""
INHERITED = ("supervisor.log", "broker.log", "*/etcd.log", "*/output.log")


class NodeLogFollower:
    """Follows a node's log like `tail -F`, returning each line once."""

    def __init__(self, config: NodeConfig) -> None:
        in_file = config.log_path != STANDARD_OUTPUT
        self._path = config.log_path if in_file else config.directory / "output.log"
        self._open: BufferedReader | None = None
        self._partial_line = b""
        """The incomplete last line."""
        older = self._path.with_name(f"{self._path.name}{OLDER}")
        self._before = older.read_bytes() if older.exists() else b""

    def read_new_lines(self) -> list[str]:
        """Return the lines since the last call; the first call returns all."""
        text = self._partial_line + self._before + self._read_new_bytes()
        self._before = b""
        *lines, self._partial_line = text.split(b"\n")
        return [line.decode(errors="replace") for line in lines if line]

    def close(self) -> None:
        """Close the file."""
        if self._open is not None:
            self._open.close()

    def _read_new_bytes(self) -> bytes:
        text = b""
        while True:
            if self._open is None:
                try:
                    self._open = self._path.open("rb")
                except FileNotFoundError:
                    return text
            is_current = _is_open_file_still_at_path(self._open, self._path)
            if self._open.tell() > os.fstat(self._open.fileno()).st_size:
                self._open.seek(0)  # it was truncated: see rotate()
            text += self._open.read()
            if is_current:
                return text
            self._open.close()
            self._open = None


def _is_open_file_still_at_path(opened: BufferedReader, path: Path) -> bool:
    """Return whether ``path`` still names the file ``opened``."""
    try:
        return os.path.samestat(os.fstat(opened.fileno()), path.stat())
    except FileNotFoundError:
        return True  # the old file was just renamed, and the new one does not exist yet


def start_log_rotation(directory: Path, in_child: Callable[[], None]) -> int:
    """Fork a process that rotates a cluster's logs; return its PID. The child calls ``in_child`` first."""

    def rotate_periodically() -> None:
        in_child()
        while directory.exists():
            rotate_oversized_logs(directory)
            time.sleep(POLL_S)

    return processes.fork(rotate_periodically)


def rotate_oversized_logs(directory: Path, bytes_max: int = LOG_BYTES_MAX) -> None:
    """Rotate a cluster's oversized log files: copy the end of each to a backup, then truncate the log.

    Processes that have the log open can keep writing to it, because they use O_APPEND.
    """
    for pattern in INHERITED:
        for log in directory.glob(pattern):
            try:
                if (size := log.stat().st_size) > bytes_max:
                    _copy_tail_to_backup(log, size - bytes_max)
                    os.truncate(log, 0)
            except FileNotFoundError:
                pass  # the cluster was deleted meanwhile


def _copy_tail_to_backup(log: Path, begin: int) -> None:
    """Copy a log from offset ``begin`` to its backup file; if the disk is full, delete the backup."""
    older = log.with_name(f"{log.name}{OLDER}")
    try:
        with log.open("rb") as source, older.open("wb") as target:
            source.seek(begin)
            shutil.copyfileobj(source, target)
    except OSError:
        older.unlink(missing_ok=True)
