"""Runs in the guest: starts a command as the student's user, and keeps the end of its output."""

import asyncio
import os
import re
import signal
import subprocess
from collections.abc import Awaitable, Mapping, Sequence
from contextlib import ExitStack, suppress
from pathlib import Path
from typing import NamedTuple

from shoal.course import shell
from shoal.course.guest.inside import HOME, HOSTS, PROGRAMS, STUDENT_ID
from shoal.system.linux import syscalls

LINE_CHARACTERS_MAX = 200
_COLOR = re.compile(r"\x1b\[[\d;]*m")


class CommandEnded(NamedTuple):
    """The result of a command."""

    code: int | None
    """Its exit code; None if it was ended at its time limit."""
    output: bytes

    def last_lines(self, count: int) -> str:
        """Return the last lines of its output that are not empty, indented and without colors."""
        lines = _COLOR.sub("", self.output.decode(errors="replace")).splitlines()
        return "\n".join([f"  {line[:LINE_CHARACTERS_MAX]}" for line in lines if line.strip()][-count:])


def environment_for(node: str) -> dict[str, str]:
    """Return the variables with which the docker command uses a host."""
    return shell.environment(HOME, HOSTS, PROGRAMS) | {"DOCKER_HOST": f"unix://{HOSTS}/{node}.sock"}


async def run_as_student(
    command: Sequence[str], folder: Path, environment: Mapping[str, str], time_limit: Awaitable[None]
) -> CommandEnded:
    """Run a command until it exits or ``time_limit`` is done, and then kill its process group."""
    loop, output, has_exited = asyncio.get_running_loop(), bytearray(), asyncio.Event()
    ours, theirs = os.pipe()
    os.fchmod(theirs, 0o622)  # the user opens it again for `>/dev/stderr`
    os.set_blocking(ours, False)

    def read() -> None:
        with suppress(BlockingIOError):
            output.extend(os.read(ours, shell.OUTPUT_BYTES_MAX))
            del output[: -shell.OUTPUT_BYTES_MAX]

    with ExitStack() as opened:
        process = subprocess.Popen(  # noqa: ASYNC220, S603 - the guest confines it
            command,
            stdin=subprocess.DEVNULL,
            stdout=theirs,
            stderr=theirs,
            cwd=folder,
            env=environment,
            user=STUDENT_ID,
            group=STUDENT_ID,
            start_new_session=True,
        )
        opened.callback(os.close, theirs)
        for descriptor, on_ready in ((ours, read), (syscalls.pidfd_open(process.pid), has_exited.set)):
            opened.callback(os.close, descriptor)
            loop.add_reader(descriptor, on_ready)
            opened.callback(loop.remove_reader, descriptor)
        waits = asyncio.ensure_future(has_exited.wait()), asyncio.ensure_future(time_limit)
        await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
        for wait in waits:
            wait.cancel()
        os.killpg(process.pid, signal.SIGKILL)
        code = process.wait()
        read()
    return CommandEnded(code if has_exited.is_set() else None, shell.BUILDER_NOTICE.sub(b"", output))
