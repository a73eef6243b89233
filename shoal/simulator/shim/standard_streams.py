"""Standard input, output and error: those of the container, not of this process."""

from __future__ import annotations

import errno
import os
import sys
from typing import Any

from . import simulation, unsent_output
from .descriptors import OpenFile, open_files, stream
from .simulation import READABLE, WRITABLE, encoded, later


class Input(OpenFile):
    """The program's standard input: what the user types, or sends with `docker run -i`."""

    def __init__(self) -> None:
        super().__init__()
        self._channel = simulation.Channel(0)

    @property
    def ready(self) -> int:
        """See OpenFile."""
        return self._channel.ready

    def read(self, count: int, flags: int = 0) -> bytes:
        """See OpenFile."""
        channel = self._channel
        if channel.data is None and channel.has_more == READABLE:
            simulation.ask("nothing")  # the rest comes with the answer
        if channel.data is None:
            if channel.has_more:
                if self.is_terminal:  # more can come after ^D
                    channel.ready = channel.has_more = 0
                    channel.taken()
                return b""
            raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
        data: bytes = channel.data[:count]
        channel.data = channel.data[count:]
        if not channel.data:
            channel.taken()
        return data


class Output(OpenFile):
    """Standard output or error. What is written comes to the container's log at its virtual time."""

    ready = WRITABLE

    def __init__(self, number: int) -> None:
        super().__init__()
        self._number = number

    def write(self, data: bytes) -> int:
        """See OpenFile."""
        piece = data[: simulation.DATA_BYTES_MAX]
        call = f'["output",{self._number},"{encoded(piece)}"]'
        unsent_output.add(call)
        later(call, len(piece))
        return len(piece)


def _terminal_size(fd: int = 1) -> os.terminal_size:
    """See os.get_terminal_size. `docker run -t` tells the size in the environment."""
    file = open_files.get(fd)
    if file is None or not file.is_terminal:
        raise OSError(errno.ENOTTY, os.strerror(errno.ENOTTY))
    return os.terminal_size((int(os.environ.get("COLUMNS", "80")), int(os.environ.get("LINES", "24"))))


def begin(*, is_terminal: bool) -> None:
    """Open the three streams for the program."""
    files: tuple[OpenFile, ...] = (Input(), Output(1), Output(2))
    for number, file in enumerate(files):
        file.is_terminal = is_terminal
        open_files[number] = file
        file.numbers.add(number)
    streams: dict[str, Any] = {
        "stdin": stream(0, "r"),
        "stdout": stream(1, "w", 1),
        "stderr": stream(2, "w", 1, errors="backslashreplace"),
    }
    for name, opened in streams.items():
        setattr(sys, name, opened)
        setattr(sys, f"__{name}__", opened)
    os.get_terminal_size = _terminal_size
