"""Starts a program in any language as a real process: in a jail, or with the user's full privileges."""

import os
import select
import signal
import subprocess
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Protocol

from shoal.engines.simulator.kernel.fork_server import END_S_MAX, ExecRequest, ForkServer
from shoal.system.linux import syscalls
from shoal.system.machine import timeouts


class ChildProcess(Protocol):
    """A handle for a running program and its descendants."""

    def fileno(self) -> int:
        """Return a file descriptor that becomes readable when the program exits."""

    def send_signal(self, number: int) -> None:
        """Send a signal to the program's process group. Does nothing if the program has exited."""

    def kill_and_reap(self) -> int:
        """Kill the program and its descendants if they still run, and return the program's exit code.

        The code is -N if signal N has killed the program. Call this method only once.
        """


def has_ended(process: ChildProcess, within_s: float) -> bool:
    """Wait up to ``within_s`` times the timeout factor, and return whether the program has exited."""
    ready = select.poll()
    ready.register(process, select.POLLIN)
    return bool(ready.poll(within_s * timeouts.timeout_scale_factor() * 1000))


class UnjailedProcess:
    """A ChildProcess without a jail, which has all privileges of the user."""

    def __init__(
        self, command: Sequence[str], directory: Path, environment: Mapping[str, str], files: Sequence[int]
    ) -> None:
        """Start ``command`` in a new session. Raises OSError.

        The first three descriptors in ``files`` become its stdin, stdout and stderr. It inherits any further
        descriptors under their current numbers.
        """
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
        return self._pidfd

    def send_signal(self, number: int) -> None:
        with suppress(ProcessLookupError):
            os.killpg(self.pid, number)

    def kill_and_reap(self) -> int:
        self.send_signal(signal.SIGKILL)
        os.close(self._pidfd)
        return self._process.wait()


class JailedProcess:
    """A ChildProcess that the fork server starts in a jail (shoal/system/linux/jail.py)."""

    def __init__(self, server: ForkServer, execution: ExecRequest, files: Sequence[int]) -> None:
        """Have the fork server start a program in a jail. Raises Failed.

        The program inherits the descriptors ``files``, renumbered to ``execution.numbers``.
        """
        self._first = server.start(execution, END_S_MAX, files)
        self._first.connection.setblocking(False)

    def fileno(self) -> int:
        return self._first.connection.fileno()

    def send_signal(self, number: int) -> None:
        self._first.signal_group(number)

    def kill_and_reap(self) -> int:
        code = -int(signal.SIGKILL)
        with suppress(BlockingIOError, ValueError):  # it still runs, or was killed
            code = int(self._first.connection.recv(8))
        self.send_signal(signal.SIGKILL)
        self._first.kill_and_wait()
        return code
