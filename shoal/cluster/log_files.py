"""Reads a node's log while it grows, and keeps every log of a cluster below a size, whoever writes it.

node.log.1 --> node.log --(it was renamed: read its rest)--> the new node.log --> ...

What nodes open themselves, node.log, is bounded by node/edge/telemetry/log_output.py. Other programs inherit
the file that they write to, output.log, and cannot begin a new one. When it is too big, its end goes to
output.log.1, and it begins anew. A small process does this: the supervisor sometimes waits for others, and a
cluster goes on when its supervisor has died.
"""

from __future__ import annotations

import os
import shutil
import time
from collections.abc import Callable
from io import BufferedReader
from pathlib import Path

from shoal.cluster import processes
from shoal.node.config import NodeConfig
from shoal.node.edge.telemetry.log_output import OLDER, STANDARD_OUTPUT

LOG_BYTES_MAX = 10 * 1024 * 1024
"""The largest size of a log; one older file of the same size is kept beside it."""
LOOK_S = 1.0
"""Between two looks: so long a log may grow beyond its bound."""
INHERITED = ("supervisor.log", "broker.log", "etcd*/etcd.log", "*/output.log")


class LogFile:
    """Returns each line of a node's log once."""

    def __init__(self, config: NodeConfig) -> None:
        in_file = config.log_path != STANDARD_OUTPUT
        self._path = config.log_path if in_file else config.directory / "output.log"
        self._open: BufferedReader | None = None
        self._begun = b""
        """The begin of a line that is not complete yet."""
        older = self._path.with_name(f"{self._path.name}{OLDER}")
        self._before = older.read_bytes() if older.exists() else b""

    def lines(self) -> list[str]:
        """Return the lines since the last call; the first call returns all."""
        text = self._begun + self._before + self._read()
        self._before = b""
        *lines, self._begun = text.split(b"\n")
        return [line.decode(errors="replace") for line in lines if line]

    def close(self) -> None:
        """Close the file."""
        if self._open is not None:
            self._open.close()

    def _read(self) -> bytes:
        text = b""
        while True:
            if self._open is None:
                try:
                    self._open = self._path.open("rb")
                except FileNotFoundError:
                    return text
            is_current = _is_file_at(self._open, self._path)
            if self._open.tell() > os.fstat(self._open.fileno()).st_size:
                self._open.seek(0)  # it was truncated: see rotate()
            text += self._open.read()
            if is_current:
                return text
            self._open.close()
            self._open = None


def _is_file_at(opened: BufferedReader, path: Path) -> bool:
    """Return whether the path still leads to the open file."""
    try:
        return os.path.samestat(os.fstat(opened.fileno()), path.stat())
    except FileNotFoundError:
        return True  # the old file was just renamed, and the new one does not exist yet


def bound_logs(directory: Path, in_child: Callable[[], None]) -> int:
    """Start a small process that bounds the logs of a cluster; return its id. It calls ``in_child`` first."""

    def work() -> None:
        in_child()
        rotate_until_gone(directory)

    return processes.fork(work)


def rotate_until_gone(directory: Path) -> None:
    """Bound the logs of a cluster again and again, as long as its directory exists."""
    while directory.exists():
        rotate(directory)
        time.sleep(LOOK_S)


def rotate(directory: Path, bytes_max: int = LOG_BYTES_MAX) -> None:
    """Truncate every log that has become too big. Its writers append, so they go on at the new end."""
    for pattern in INHERITED:
        for log in directory.glob(pattern):
            try:
                if (size := log.stat().st_size) > bytes_max:
                    _keep_end(log, size - bytes_max)
                    os.truncate(log, 0)
            except FileNotFoundError:
                pass  # the cluster has ended meanwhile


def _keep_end(log: Path, begin: int) -> None:
    """Copy the newest part to the older file; if the disk is full, remove that file instead."""
    older = log.with_name(f"{log.name}{OLDER}")
    try:
        with log.open("rb") as source, older.open("wb") as target:
            source.seek(begin)
            shutil.copyfileobj(source, target)
    except OSError:
        older.unlink(missing_ok=True)
