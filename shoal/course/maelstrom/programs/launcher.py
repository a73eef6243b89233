"""The interface between a node and the process that runs its program: stdin, stdout, stderr and exit."""

import math
import os
import resource
import signal
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Literal, Protocol

from shoal.course.maelstrom.messages import LINE_BYTES_MAX
from shoal.engines.simulator.kernel.processes import ChildProcess, UnjailedProcess
from shoal.node.errors import TimedOut
from shoal.node.interfaces import Clock, Timer
from shoal.system.linux import syscalls

FILE_BYTES_MAX = 256 << 20
"""The largest file that a program may write."""


@dataclass(frozen=True, slots=True)
class ProgramStartSpec:
    """The parameters for starting a node's program, such as its command, working directory and seed.

    The program's path in ``command`` is absolute.
    """

    command: tuple[str, ...]
    name: str
    """The name of the node."""
    directory: Path
    """The working directory. Its files survive a restart."""
    seed: str
    """The seed for the program's rng, if it runs on virtual time."""
    clock_offset_s: float = 0.0
    """On virtual time: how far the program's clocks, wall and monotonic, are ahead. It is never negative."""
    is_stepped: bool = False
    """Whether the program waits for ``should_survive_crash_point`` after each stdout line and rename.

    Applies on virtual time.
    """


class ClockWithOffset:
    """A Clock that runs ``offset_s`` seconds ahead of the clock that it wraps, to simulate clock skew."""

    def __init__(self, inner: Clock, offset_s: float) -> None:
        self._inner = inner
        self._offset_s = offset_s

    async def sleep(self, seconds: float) -> None:
        await self._inner.sleep(seconds)

    def now(self) -> float:
        return self._inner.now() + self._offset_s

    def wall(self) -> float:
        return self._inner.wall() + self._offset_s

    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        due = when - self._offset_s
        # Rounding must not wake a program before its time: it would wait again, for no time at all.
        return self._inner.call_at(due if due + self._offset_s >= when else due + math.ulp(when), callback)


class OutputHandler(Protocol):
    """Receives a program's stdout, stderr and exit. Node implements it."""

    def on_stdout_line(self, line: bytes) -> None:
        """Handle a line of the program's stdout, given without its newline."""

    def should_survive_crash_point(self, moment: Literal["line", "write"]) -> bool:
        """Decide whether to crash the program, just after it has printed a line or renamed a file.

        Return True to let it continue. If False is returned, the program must write nothing more to stdout or
        to files, and will be killed shortly. The program is suspended during this call. Such exact crashes
        require ``ProgramStartSpec.is_stepped``.
        """

    def on_stderr(self, text: bytes) -> None:
        """Handle a chunk of the program's stderr."""

    def on_exit(self, how: str) -> None:
        """Handle the end of the program, which has exited or exceeded a limit.

        ``how`` is a phrase for the error message, such as "was ended by SIGSEGV".
        """


class RunningNodeProgram(Protocol):
    """A running program."""

    def write_stdin(self, line: bytes) -> None:
        """Write a line, with its newline, to the program's standard input."""

    async def pause(self) -> None:
        """Suspend the program until ``resume`` is called."""

    async def resume(self) -> None:
        """Resume a paused program."""

    async def kill(self) -> None:
        """Kill the program abruptly, like a power failure. ``OutputHandler.on_exit`` is not called."""


class NodeProgramLauncher(Protocol):
    """Starts the programs of nodes, either in real time or on virtual time."""

    async def start(self, start: ProgramStartSpec, output: OutputHandler) -> RunningNodeProgram:
        """Start a program. Raises StartError."""


class StartError(Exception):
    """A program cannot be started. The message gives the reason and the remedy."""


class StartTimedOut(StartError, TimedOut):
    """The machine was too slow to build or start a program."""


Execute = Callable[[ProgramStartSpec, Mapping[str, str], Sequence[int], Sequence[Path]], ChildProcess]
"""Starts a process, given extra environment variables, its file descriptors (standard streams first), and
the paths on this machine that it needs. Raises StartError.
"""


def execute_without_jail(
    start: ProgramStartSpec, environment: Mapping[str, str], files: Sequence[int], needed: Sequence[Path]
) -> ChildProcess:
    """Start a node's process without a jail, but with a limit on file sizes. Raises StartError."""
    try:
        process = UnjailedProcess(start.command, start.directory, {**os.environ, **environment}, files)
    except OSError as error:
        raise StartError(f"{start.command[0]} does not start: {error.strerror}") from None
    syscalls.prlimit(process.pid, resource.RLIMIT_FSIZE, FILE_BYTES_MAX)
    return process


class LineSplitter:
    """Splits a byte stream into lines, and calls ``too_long`` if a line exceeds LINE_BYTES_MAX."""

    def __init__(self, take: Callable[[bytes], None], too_long: Callable[[str], None]) -> None:
        self._take = take
        self._too_long = too_long
        self._rest = bytearray()

    def feed(self, data: bytes) -> None:
        """Buffer ``data``, and pass each complete line to the ``take`` callback."""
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


def describe_exit(code: int) -> str:
    """Describe how a process exited. A negative ``code`` is the signal that killed it."""
    if code >= 0:
        return f"has ended by itself, with exit code {code}"
    try:
        name = signal.Signals(-code).name
    except ValueError:
        name = f"signal {-code}"
    return f"was ended by {name}"
