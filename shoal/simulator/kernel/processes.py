"""Starts a program of any language as a real process: in a jail, or with all the rights of the user."""

from __future__ import annotations

import os
import select
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Protocol

from shoal.linux import syscalls
from shoal.simulator.kernel.fork_server import END_S_MAX, ExecRequest, ForkServer


class ChildProcess(Protocol):
    """A running program, with all that it has started."""

    def fileno(self) -> int:
        """Return a descriptor that can be read when the program has ended."""

    def signal(self, number: int) -> None:
        """Send a signal to its process group. Harmless if it has ended."""

    def end(self) -> int:
        """Kill what still runs, and return the exit code; a negative one is a signal. Call it once."""


def has_ended(process: ChildProcess, within_s: float) -> bool:
    """Return whether a program ends by itself within so many real seconds."""
    ready = select.poll()
    ready.register(process, select.POLLIN)
    return bool(ready.poll(within_s * 1000))


class PlainProcess:
    """See ChildProcess. It can do all that its user can."""

    def __init__(
        self, command: Sequence[str], directory: Path, environment: Mapping[str, str], files: Sequence[int]
    ) -> None:
        """``files`` are its standard streams, and others, which keep their numbers. Raises OSError."""
        self._process = subprocess.Popen(  # noqa: S603 - the user's program
            command,
            cwd=directory,
            env=environment,
            stdin=files[0],
            stdout=files[1],
            stderr=files[2],
            pass_fds=files[3:],
            start_new_session=True,
        )
        self.pid = self._process.pid
        self._pidfd = syscalls.pidfd_open(self.pid)

    def fileno(self) -> int:
        """See ChildProcess."""
        return self._pidfd

    def signal(self, number: int) -> None:
        """See ChildProcess."""
        with suppress(ProcessLookupError):
            os.killpg(self.pid, number)

    def end(self) -> int:
        """See ChildProcess."""
        self.signal(signal.SIGKILL)
        os.close(self._pidfd)
        return self._process.wait()


class JailedProcess:
    """See ChildProcess, and shoal/linux/jail.py."""

    def __init__(self, server: ForkServer, execution: ExecRequest, files: Sequence[int]) -> None:
        """``files`` are the open files for ``execution.numbers``. Raises Failed."""
        self._first = server.start(execution, END_S_MAX, files)
        self._first.connection.setblocking(False)

    def fileno(self) -> int:
        """See ChildProcess."""
        return self._first.connection.fileno()

    def signal(self, number: int) -> None:
        """See ChildProcess."""
        self._first.signal_group(number)

    def end(self) -> int:
        """See ChildProcess."""
        code = -int(signal.SIGKILL)
        with suppress(BlockingIOError, ValueError):  # it still runs, or was killed
            code = int(self._first.connection.recv(8))
        self.signal(signal.SIGKILL)
        self._first.end()
        return code
