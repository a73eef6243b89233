"""The interface between a node and the process that runs its program: lines in, lines out, and its end."""

from __future__ import annotations

import os
import resource
import signal
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Protocol

from shoal.linux import syscalls
from shoal.maelstrom.messages import LINE_BYTES_MAX
from shoal.simulator.kernel.processes import ChildProcess, PlainProcess

FILE_BYTES_MAX = 256 << 20
"""The largest file that a program may write."""


@dataclass(frozen=True, slots=True)
class Start:
    """What a program needs to start. The command has the absolute path of the program."""

    command: tuple[str, ...]
    name: str
    """The name of the node."""
    directory: Path
    """Where it starts. Its files are still there after a restart."""
    seed: str
    """For its random numbers, if the clock is virtual."""


class Output(Protocol):
    """Takes what a program writes, and learns of its end. A node implements it."""

    def take_line(self, line: bytes) -> None:
        """The program has written a line on standard output. It comes without its newline."""

    def take_errors(self, text: bytes) -> None:
        """The program has written something on standard error."""

    def end(self, how: str) -> None:
        """The program has ended by itself, or broke a limit. ``how`` completes "the program ..."."""


class Program(Protocol):
    """A running program."""

    def give(self, line: bytes) -> None:
        """Write a line, with its newline, to the program's standard input."""

    async def pause(self) -> None:
        """Freeze the program."""

    async def resume(self) -> None:
        """Let a frozen program continue."""

    async def kill(self) -> None:
        """End the program, as a power failure does. Its output is not told of this end."""


class Launcher(Protocol):
    """Starts programs on one kind of clock."""

    async def start(self, start: Start, output: Output) -> Program:
        """Start a program. Raises NoStart."""

    def close(self) -> None:
        """Free what all programs have shared."""


class NoStart(Exception):
    """A program cannot start. The text says why, and what to do."""


Execute = Callable[[Start, Mapping[str, str], Sequence[int], Sequence[Path]], ChildProcess]
"""Starts a process. It gets more variables, its open files (the standard streams first), and the files of
this machine that it needs. Raises NoStart."""


def execute_plainly(
    start: Start, environment: Mapping[str, str], files: Sequence[int], needed: Sequence[Path]
) -> ChildProcess:
    """See Execute. The process has no jail."""
    try:
        process = PlainProcess(start.command, start.directory, {**os.environ, **environment}, files)
    except OSError as error:
        raise NoStart(f"{start.command[0]} does not start: {error.strerror}") from None
    syscalls.prlimit(process.pid, resource.RLIMIT_FSIZE, FILE_BYTES_MAX)
    return process


class Lines:
    """Cuts output into lines, and ends a program that writes a line without end."""

    def __init__(self, take: Callable[[bytes], None], too_long: Callable[[str], None]) -> None:
        self._take = take
        self._too_long = too_long
        self._rest = bytearray()

    def feed(self, data: bytes) -> None:
        """Take more output."""
        searched = len(self._rest)
        self._rest += data
        while (end := self._rest.find(b"\n", searched)) >= 0:
            line = bytes(self._rest[:end])
            del self._rest[: end + 1]
            searched = 0
            if len(line) > LINE_BYTES_MAX:
                return self._too_long(f"has written a line of more than {LINE_BYTES_MAX >> 20} MiB")
            self._take(line)
        if len(self._rest) > LINE_BYTES_MAX:
            self._too_long(f"has written more than {LINE_BYTES_MAX >> 20} MiB without a newline")
        return None


def ending(code: int) -> str:
    """Say how a process has ended, from its exit code; a negative one is a signal."""
    if code >= 0:
        return f"has ended by itself, with exit code {code}"
    try:
        name = signal.Signals(-code).name
    except ValueError:
        name = f"signal {-code}"
    return f"was ended by {name}"
