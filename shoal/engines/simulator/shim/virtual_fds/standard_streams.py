"""Connects the program's stdin, stdout and stderr to its container, instead of to the real process."""

from __future__ import annotations

import errno
import os
import sys
from collections.abc import Callable
from typing import Any

from ..link import simulation, unsent_output
from ..link.simulation import READABLE, WRITABLE, encode_base64, queue_syscall
from .descriptors import FileDescription, fd_table, open_stream


class StdinFile(FileDescription):
    """The program's standard input: what the user types, or sends with `docker run -i`."""

    def __init__(self) -> None:
        super().__init__()
        self._channel = simulation.CachedIoChannelState(0)

    @property
    def ready(self) -> int:
        return self._channel.ready

    def read(self, count: int, flags: int = 0) -> bytes:
        channel = self._channel
        if channel.data is None and channel.has_more == READABLE:
            simulation.send_syscall_and_wait("nothing")  # the response delivers the remaining data
        if channel.data is None:
            if channel.has_more:
                if self.is_terminal:  # more can come after ^D
                    channel.ready = channel.has_more = 0
                    channel.mark_consumed()
                return b""
            raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
        data: bytes = channel.data[:count]
        channel.data = channel.data[count:]
        if not channel.data:
            channel.mark_consumed()
        return data


class StdoutOrStderrFile(FileDescription):
    """Standard output or error. Writes reach the container's log with their virtual time."""

    ready = WRITABLE

    def __init__(self, fd: int, *, is_stepped: bool = False) -> None:
        super().__init__()
        self._is_stepped = is_stepped
        self._fd = fd

    def write(self, data: bytes) -> int:
        piece = data[: simulation.DATA_BYTES_MAX]
        call = f'["output",{self._fd},"{encode_base64(piece)}"]'
        unsent_output.add(call)
        queue_syscall(call, len(piece))
        if self._is_stepped and b"\n" in piece:
            simulation.send_syscall_and_wait("step", "line")
        return len(piece)


def _terminal_size(fd: int = 1) -> os.terminal_size:
    """Replace os.get_terminal_size. `docker run -t` passes the size in COLUMNS and LINES."""
    file = fd_table.get(fd)
    if file is None or not file.is_terminal:
        raise OSError(errno.ENOTTY, os.strerror(errno.ENOTTY))
    return os.terminal_size((int(os.environ.get("COLUMNS", "80")), int(os.environ.get("LINES", "24"))))


def _wrap_rename_with_crash_point(rename: Callable[..., None]) -> Callable[..., None]:
    def rename_and_report(*arguments: object, **keywords: object) -> None:
        rename(*arguments, **keywords)
        simulation.send_syscall_and_wait("step", "write")

    return rename_and_report


def open_standard_streams(*, is_terminal: bool, is_stepped: bool) -> None:
    """Create the virtual descriptors 0, 1 and 2, and point sys.stdin, sys.stdout and sys.stderr to them."""
    files: tuple[FileDescription, ...] = (
        StdinFile(),
        StdoutOrStderrFile(1, is_stepped=is_stepped),
        StdoutOrStderrFile(2),
    )
    for fd, file in enumerate(files):
        file.is_terminal = is_terminal
        fd_table[fd] = file
        file.fds.add(fd)
    streams: dict[str, Any] = {
        "stdin": open_stream(0, "r"),
        "stdout": open_stream(1, "w", 1),
        "stderr": open_stream(2, "w", 1, errors="backslashreplace"),
    }
    for name, opened in streams.items():
        setattr(sys, name, opened)
        setattr(sys, f"__{name}__", opened)
    os.get_terminal_size = _terminal_size
    if is_stepped:
        os.rename, os.replace = (
            _wrap_rename_with_crash_point(os.rename),
            _wrap_rename_with_crash_point(os.replace),
        )
