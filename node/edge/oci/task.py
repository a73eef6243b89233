"""Controls one real program of a container through the keeper."""

import asyncio
import contextlib
import fcntl
import json
import os
import re
import struct
import termios
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any, Concatenate

import msgspec

from shoal.system.decoding import prepared
from shoal.system.linux import syscalls
from shoal.system.machine import timeouts

from ...errors import Failed, TimedOut
from ...keeper.messages import ReplySender, Request
from ...keeper.own_id import ROOT_STAND_IN, of_container
from ...keeper.requests import FileRequestHandlers, ProgramRequestHandlers
from ...model.container import DockerTopRow, ExecSpec
from ...model.output import STDERR, STDOUT
from ...model.processes import ContainerProcesses
from ...runtime import users
from ...runtime.console import Console
from ...runtime.environment import environment_for_exec
from ...runtime.runtime import NotExecutable, describe_chdir_failure
from ...runtime.users import User
from ...tasks import start_task
from ..keeper_client.connection import ANSWER_S, ExitStatus, KeeperClient, KeeperError
from .bundle import build_oci_user_section, capability_sets
from .confinement import allowed_capabilities
from .limitations import require_existing_user
from .machine import MachineProperties
from .machine_pids import find_machine_pids, take_machine_pid
from .streams import copy_output, drain_pipe, write_input

OUTPUT_S = 2.0
"""How long to wait for output after a program exits: a child that it left behind may hold the pipes open."""
CREATE = (
    "failed to create task for container: failed to create shim task: OCI runtime create failed: "
    "runc create failed: unable to start container process: error during container init: "
)
NO_PROGRAM = "executable file not found in $PATH"
IS_FOLDER = "is a directory: permission denied"
EXEC_FAILED = "OCI runtime exec failed: exec failed: "
EXEC = f"{EXEC_FAILED}unable to start container process: "

Audit = Callable[[], Awaitable[None]]
"""Reports the changes to the host network that have no effect."""


class RealContainerProcess:
    """Controls one real process in a container, its main program or a `docker exec`, through the keeper.

    It implements Task (node/runtime/runtime.py).
    """

    def __init__(
        self, keeper: KeeperClient, name: str, directory: Path, process: dict[str, Any], user: User
    ) -> None:
        self.user = user
        self.paused = False
        self.out_of_memory = False
        self.ended_cpu_s = 0.0
        self.pid = self.machine_pid = 0
        self._keeper = keeper
        self._name = name
        self._directory = directory
        self._process = process
        """The "process" section of config.json."""
        self._input: int | None = None
        """The file descriptor of the program's stdin pipe, or its pty master."""
        self._copying: list[asyncio.Task[None]] = []
        self.following: asyncio.Task[None] | None = None
        """The task that applies clock faults to the container's clock in the kernel."""
        self.ended = keeper.exit_future(name)
        """Done when the program has ended; cancelled if the program could not start."""
        self.prepare_host_network: Callable[..., Awaitable[Audit | None]] | None = None
        """Set on the host network. It is HostNetworkAdmins.prepare, from the argument ``console`` on."""
        self._audit: Audit | None = None

    async def start_program[**P](
        self,
        request: Callable[Concatenate[Any, ReplySender[int], str, bool, P], None],
        console: Console,
        fds: Sequence[int],
        open_stdin: bool,
        /,
        *args: P.args,
        **kwargs: P.kwargs,
    ) -> None:
        """Have the keeper start this program, and connect the program's standard streams to ``console``.

        ``request`` is the keeper's handler for run or exec, and ``fds`` are extra file descriptors for it.
        Raises NotExecutable, Failed.
        """
        tty = self._process["terminal"]
        if self.prepare_host_network:
            is_admin = "CAP_NET_ADMIN" in self._process["capabilities"]["bounding"]
            self._audit = await self.prepare_host_network(
                console, self.ended, is_terminal=tty, is_admin=is_admin
            )
        theirs, ours = ([], []) if tty else _open_standard_pipes()
        if theirs and not open_stdin:
            os.close(ours.pop(0))
            os.close(theirs[0])
            theirs[0] = os.open(os.devnull, os.O_RDONLY)
        if not tty:  # the program can print before the keeper answers
            console.pipes[ours[-2]] = partial(drain_pipe, ours[-2], STDOUT, console)
            console.pipes[ours[-1]] = partial(drain_pipe, ours[-1], STDERR, console)
        try:
            self.pid, opened = await self._keeper.call_with_descriptors(
                request, [*fds, *theirs], ANSWER_S, self._name, tty, *args, **kwargs
            )
        except KeeperError as error:
            for fd in ours:
                console.pipes.pop(fd, None)
                os.close(fd)
            self.ended.cancel()
            if isinstance(error, TimedOut):
                raise
            raise _crun_error_as_docker_error(
                str(error), self._process, EXEC if request.__name__ == "exec" else CREATE
            ) from None
        finally:
            for fd in theirs:
                os.close(fd)
        terminal = opened.pop(0) if tty else -1
        self.machine_pid = take_machine_pid(self.pid, opened[0] if opened else None)
        if tty:
            os.set_blocking(terminal, False)
            self._input = os.dup(terminal)
            console.pipes[terminal] = partial(drain_pipe, terminal, STDOUT, console)
            self._start_copying_output((terminal, STDOUT, console))
        else:
            self._input = ours.pop(0) if open_stdin else None
            self._start_copying_output((ours[0], STDOUT, console), (ours[1], STDERR, console))

    def _start_copying_output(self, *outputs: tuple[int, Any, Console]) -> None:
        self._copying = [start_task(copy_output(*output), "output of a container") for output in outputs]

    async def wait(self) -> int:
        code, self.out_of_memory, _ = await asyncio.shield(self.ended)
        if self._copying:
            await timeouts.wait(self._copying, OUTPUT_S)
            for copying in self._copying:
                copying.cancel()
        self._close_input()
        if self._audit is not None:
            await self._audit()  # now, while `docker run` still shows the container's output
        return code

    def _close_input(self) -> None:
        if self._input is not None:
            os.close(self._input)
            self._input = None

    def kill(self, signal: int) -> None:
        self._notify_keeper(ProgramRequestHandlers.kill, self.pid, signal)

    async def handles_signal(self, signal: int) -> bool:
        try:
            return await self._keeper.run_request(
                ProgramRequestHandlers.handles_signal, pid=self.pid, signal=signal
            )
        except KeeperError:
            return False

    def pause(self) -> None:
        self.paused = True
        self._notify_keeper(ProgramRequestHandlers.pause, self.pid)

    def resume(self) -> None:
        self.paused = False
        self._notify_keeper(ProgramRequestHandlers.resume, self.pid)

    def _notify_keeper[**P](self, request: Request[None, P], /, *args: P.args, **kwargs: P.kwargs) -> None:
        with contextlib.suppress(KeeperError):  # then the program has ended, too
            self._keeper.send_without_waiting(request, *args, **kwargs)

    def resize_terminal(self, height: int, width: int) -> None:
        if self._input is not None and self._process["terminal"]:
            fcntl.ioctl(
                self._input, termios.TIOCSWINSZ, struct.pack("4H", height & 0xFFFF, width & 0xFFFF, 0, 0)
            )

    async def write_stdin(self, data: bytes) -> None:
        if self._input is None:
            return
        with contextlib.suppress(OSError):  # the pipe is full or closed, which the second attempt handles
            data = data[os.write(self._input, data) :]
        if data:
            own = os.dup(self._input)  # the original may be closed during the wait
            try:
                with contextlib.suppress(OSError):  # the program has closed its stdin
                    await write_input(own, data)
            finally:
                os.close(own)

    def close_stdin(self) -> None:
        """Close the program's stdin pipe. Does nothing if the program runs on a terminal."""
        if not self._process["terminal"]:
            self._close_input()

    async def find_user(self, text: str, groups: tuple[str, ...]) -> User:
        found = await self._keeper.run_request(FileRequestHandlers.read_users, directory=str(self._directory))
        return users.resolve_user(text, found["etc/passwd"], found["etc/group"], groups)

    async def exec(self, spec: ExecSpec, user: User, console: Console) -> RealContainerProcess:
        if spec.working_directory and not spec.working_directory.startswith("/"):
            raise Failed(f"{EXEC_FAILED}Cwd must be an absolute path")
        own_id = of_container(self._directory)
        user = require_existing_user(user, own_id, self._keeper.remedy)
        process = {
            **self._process,
            "terminal": spec.tty,
            "consoleSize": {"height": spec.console_size[0], "width": spec.console_size[1]},
            "args": list(spec.command),
            "env": environment_for_exec(self._process["env"], self.user.home, spec, user.home),
            "cwd": spec.working_directory or self._process["cwd"],
            "user": build_oci_user_section(user, own_id),
        }
        if spec.privileged:
            process["capabilities"] = capability_sets(
                allowed_capabilities({"Privileged": True}, MachineProperties.current())
            )
        name = f"{self._name}-{time.monotonic_ns():x}"
        task = RealContainerProcess(self._keeper, name, self._directory, process, user)
        task.prepare_host_network = self.prepare_host_network
        described = syscalls.memfd_create(name)  # a memfd also works on a full disk
        try:
            with os.fdopen(os.dup(described), "w") as file:
                file.write(json.dumps(process))  # json.dump does not use the encoder in C
            await task.start_program(
                ProgramRequestHandlers.exec, console, [described], spec.attach_stdin, container=self._name
            )
        finally:
            os.close(described)

        def add_cpu_time(ended: asyncio.Future[ExitStatus]) -> None:
            self.ended_cpu_s += 0.0 if ended.cancelled() else ended.result().cpu_s

        task.ended.add_done_callback(add_cpu_time)
        return task

    async def inspect_processes(self) -> ContainerProcesses:
        try:
            fields = await self._keeper.run_request(ProgramRequestHandlers.process_details, pid=self.pid)
        except KeeperError:  # then the processes have ended, too
            return ContainerProcesses()
        processes: ContainerProcesses = msgspec.convert(fields, prepared(ContainerProcesses))
        return processes

    async def list_processes(self) -> list[DockerTopRow]:
        try:
            rows = await self._keeper.run_request(ProgramRequestHandlers.processes, pid=self.pid)
            pids = sorted({row[key] for row in rows for key in ("pid", "parent")})
            shown = await find_machine_pids(self._keeper, pids)
        except KeeperError:
            return []
        rows = [row | {"pid": shown[row["pid"]], "parent": shown[row["parent"]]} for row in rows]
        if own := of_container(self._directory):
            inside = {"0": str(own.uid), str(ROOT_STAND_IN): "0"}
            rows = [row | {"user": inside.get(row["user"], row["user"])} for row in rows]
        boot = time.time() - time.clock_gettime(syscalls.CLOCK_BOOTTIME)
        return [DockerTopRow(started_s=boot + row.pop("after_boot_s"), **row) for row in rows]


def _open_standard_pipes() -> tuple[list[int], list[int]]:
    """Create pipes for stdin, stdout and stderr; return the program's ends, and our non-blocking ends."""
    (stdin, feed), (out, stdout), (err, stderr) = os.pipe(), os.pipe(), os.pipe()
    for fd in (feed, out, err):
        os.set_blocking(fd, False)
    return [stdin, stdout, stderr], [feed, out, err]


def _crun_error_as_docker_error(message: str, process: Mapping[str, Any], prefix: str) -> Exception:
    """Convert crun's error message to an exception with the text that the Docker engine would report.

    The docker command derives its exit code from that text. The differing messages of crun 0.17, 1.8 and 1.21
    are all recognized.
    """
    command, folder = process["args"][0], process["cwd"]
    if found := re.fullmatch(r"chdir(?: (?:to )?`.*`)?: (No such file or|Not a) directory", message):
        exists = found[1] == "Not a"
        if prefix == CREATE and exists:
            return Failed(f"Cannot mkdir: {folder} is not a directory")
        return NotExecutable(f"{prefix}{describe_chdir_failure(folder, exists=exists)}")
    missing = f"stat {command}: no such file or directory" if "/" in command else NO_PROGRAM
    for pattern, reason in (
        (r"executable file .*not found", missing),
        (r"open executable: Operation not permitted|the path `.*` is not a regular file", IS_FOLDER),
        (r"the path `.*` exists but it is not executable", "permission denied"),
        (rf"(exec.*|cannot open `{re.escape(command)}`): Permission denied", "permission denied"),
    ):
        if re.search(pattern, message):
            return NotExecutable(f'{prefix}exec: "{command}": {reason}', exists=reason != missing)
    return Failed(f"{prefix}{message}")
