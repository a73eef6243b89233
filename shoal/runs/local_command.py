"""Runs a command on the user's own machine, for `exec` with `local: true`."""

import asyncio
import os
import signal
import subprocess
from collections.abc import Mapping
from contextlib import suppress
from functools import partial

from shoal.node.model.output import STDERR, STDOUT
from shoal.system.machine import timeouts
from shoal.system.machine.spool import Quota
from shoal.testbed.command_output import CommandOutput
from shoal.testbed.interface import Outcome

DRAIN_S = 1.0
"""How long to wait for the end of the output, which a daemon that the command has started can hold open."""
NOT_FOUND = 127


class _OutputCollectingProtocol(asyncio.SubprocessProtocol):
    def __init__(self, output: CommandOutput) -> None:
        self._output = output
        self.has_exited, self.is_drained = asyncio.Event(), asyncio.Event()

    def pipe_data_received(self, fd: int, data: bytes) -> None:
        self._output.write(STDOUT if fd == STDOUT else STDERR, data)

    def process_exited(self) -> None:
        self.has_exited.set()

    def connection_lost(self, exc: Exception | None) -> None:
        self.is_drained.set()


class LocalCommands:
    """Runs the local commands of one run, and can pause them."""

    def __init__(self) -> None:
        self.prefix: tuple[str, ...] = ()
        """A command that runs each command in its place, such as `nsenter`."""
        self._groups: set[int] = set()

    async def run(
        self,
        command: tuple[str, ...],
        folder: str,
        limit_s: float,
        variables: Mapping[str, str] | None = None,
        output: CommandOutput | None = None,
    ) -> Outcome:
        """Run a command as `run_local_command` does."""
        return await run_local_command(
            (*self.prefix, *command), folder, limit_s, self._groups, variables, output=output
        )

    def set_paused(self, *, is_paused: bool) -> None:
        """Stop or continue the commands that run now, with their children."""
        for group in self._groups:
            with suppress(ProcessLookupError, PermissionError):
                os.killpg(group, signal.SIGSTOP if is_paused else signal.SIGCONT)


async def run_local_command(
    command: tuple[str, ...],
    folder: str,
    limit_s: float,
    groups: set[int] | None = None,
    variables: Mapping[str, str] | None = None,
    *,
    output: CommandOutput | None = None,
) -> Outcome:
    """Run a command on the user's real machine, without a shell or stdin, and return its outcome.

    The command's whole process group is killed when the command exits, or after ``limit_s`` seconds.
    Until then, ``groups`` holds the id of that group. ``variables`` are added to the environment.
    ``output`` gets stdout and stderr apart. Without it, they share a pipe, which keeps the order of lines.
    """
    stderr = subprocess.PIPE if output else subprocess.STDOUT
    output = output or CommandOutput(Quota(0, "only its end is needed"))
    try:
        transport, process = await asyncio.get_running_loop().subprocess_exec(
            partial(_OutputCollectingProtocol, output),
            *command,
            cwd=folder or None,
            env={**os.environ, **(variables or {})},
            stdin=subprocess.DEVNULL,
            stderr=stderr,
            start_new_session=True,
        )
    except (OSError, ValueError) as error:
        return Outcome(NOT_FOUND, f"{command[0]} cannot be started: {error}")
    groups = set() if groups is None else groups
    groups.add(transport.get_pid())
    try:
        with suppress(TimeoutError):
            await asyncio.wait_for(process.has_exited.wait(), limit_s)
        code = transport.get_returncode()
    finally:
        groups.discard(transport.get_pid())
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(transport.get_pid(), signal.SIGKILL)
        with suppress(TimeoutError):
            await asyncio.wait_for(process.is_drained.wait(), DRAIN_S * timeouts.timeout_scale_factor())
        transport.close()
    text = output.recent_text()
    if code is None:
        return Outcome(-1, text, is_late=True)
    return Outcome(code if code >= 0 else 128 - code, text)
