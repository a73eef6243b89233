"""The container runtime for stub programs. It runs a container's main process, and `docker exec` commands.

The main process is PID 1. As in every Linux container, it ignores any signal that it has no handler for,
except SIGKILL. So `docker stop` of a plain `sleep` takes ten seconds (pid_namespaces(7)). When PID 1 exits,
all other processes of the container are killed.
"""

import asyncio
import posixpath
import random
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial

from ..datapath.counters import Counters
from ..errors import Failed, InvalidParameter, NodeError
from ..interfaces import Clock
from ..model import times
from ..model.container import IMPOSSIBLE_PIDS, ContainerRecord, ContainerSpec, DockerTopRow, ExecSpec
from ..model.gaps import Gap
from ..model.mount import OUT_FOLDER, OUT_LABEL, MountPoint
from ..model.output import STDERR, STDOUT
from ..model.processes import ContainerProcesses
from ..runtime import capabilities, users
from ..runtime.catalogue import Image
from ..runtime.console import Console
from ..runtime.environment import environment_for_exec, merge_environment
from ..runtime.runtime import Limit, NotExecutable, ProgramSpec, describe_chdir_failure
from ..runtime.signals import SIGKILL
from ..runtime.users import User
from ..stack.sandbox import Sandbox
from ..tasks import start_task
from . import applets, host_config
from .alternatives import advice_for_missing_stub
from .archive import InMemoryContainerFileSystem, InMemoryVolumeStorage
from .files import DIRECTORIES, InMemoryFileSystem
from .pausing import PausableCoroutine
from .process import IGNORED_BY_DEFAULT, Process, Program, SharedStubContainerState, SignalHandlers
from .streams import BrokenPipe, Pipe, ProgramOutputStream
from .terminal import LineDiscipline, to_terminal_newlines

BROKEN_PIPE_CODE = 141
"""128 + SIGPIPE."""


@dataclass(eq=False, repr=False)
class SimulatedTask:
    """A handle on one running stub program, used to wait for it, signal it and write to its stdin.

    If the program raises an unexpected exception, the exception is passed to the callback ``_bug``.
    """

    out_of_memory = False
    ended_cpu_s = 0.0

    userland: SharedStubContainerState
    process: Process
    console: Console
    _bug: Callable[[Exception], None]

    def __post_init__(self) -> None:
        self.working_directory = self.process.working_directory
        self.environment = [f"{name}={value}" for name, value in self.process.environment.items()]
        """The environment at the start; `docker exec` begins with it."""
        self.others: dict[SimulatedTask, None] = {}
        """Programs that `docker exec` started; they end with this one."""
        self._discipline = LineDiscipline() if self.process.tty else None
        self._killed_by = 0
        self._work = start_task(self._run_program(), self.process.arguments[0])

    @property
    def pid(self) -> int:
        """The program's PID as seen from the emulated host, rather than from inside the container."""
        return self.userland.pid_base + self.process.pid

    @property
    def machine_pid(self) -> int:
        """The same as ``pid``, which no process of the real machine can have."""
        return self.pid

    @property
    def user(self) -> User:
        """The user that the program runs as."""
        return self.process.user

    @property
    def paused(self) -> bool:
        """Whether the programs of the container are frozen."""
        return self.userland.pause_switch.thawed is not None

    async def _run_program(self) -> int:
        process = self.process
        program = applets.find(process.arguments[0], self.userland.programs)
        assert program is not None, "a program is looked up before it is started"
        try:
            return await PausableCoroutine(
                self.userland.pause_switch, applets.run_stub_program(program, process)
            )
        except asyncio.CancelledError:
            return 128 + (self._killed_by or SIGKILL)
        except BrokenPipe:
            return BROKEN_PIPE_CODE
        except Exception as error:  # noqa: BLE001 - a bug in a program ends that program, not the node
            process.stderr.write(f"{process.arguments[0]}: internal error: {error}\n")
            self._bug(error)
            return 1
        finally:
            process.stdin.close_read_end()
            self.userland.processes.pop(process.pid, None)
            if process.pid == 1:
                for task in list(self.userland.tasks):
                    task.cancel()

    async def wait(self) -> int:
        """Wait until the program ends; return its exit code."""
        try:
            code = await asyncio.shield(self._work)
        except asyncio.CancelledError:  # its node goes down
            self._work.add_done_callback(lambda _: self._kill_exec_processes())
            raise
        self._kill_exec_processes()
        return code

    def _kill_exec_processes(self) -> None:
        for other in list(self.others):
            other.kill(SIGKILL)

    def kill(self, signal: int) -> None:
        """Deliver a signal."""
        if signal == SIGKILL:
            self.userland.pause_switch.resume_coroutines()
        elif self.process.signals.deliver(signal) or self.process.pid == 1 or signal in IGNORED_BY_DEFAULT:
            return
        self._killed_by = signal
        self._work.cancel()

    async def handles_signal(self, signal: int) -> bool:
        """Whether a signal has any effect on the program."""
        return self.process.signals.has_handler(signal) or (
            self.process.pid != 1 and signal not in IGNORED_BY_DEFAULT
        )

    def pause(self) -> None:
        """Freeze all programs of the container."""
        self.userland.pause_switch.pause_coroutines()

    def resume(self) -> None:
        """Let all programs of the container continue."""
        self.userland.pause_switch.resume_coroutines()

    def resize_terminal(self, height: int, width: int) -> None:
        """Set the size of the terminal."""
        self.process.environment["LINES"] = str(height)
        self.process.environment["COLUMNS"] = str(width)

    async def write_stdin(self, data: bytes) -> None:
        """Write to the program's standard input. If the pipe is full, wait until the program reads."""
        if self._discipline is None:
            self.process.stdin.write_nowait(data)
        else:
            typed = self._discipline.process_keystrokes(data)
            if typed.echo:
                self.console.write(STDOUT, typed.echo)
            self.process.stdin.write_nowait(typed.data)
            for signal in typed.signals:
                self.kill(signal)
            if typed.ended:
                self.process.stdin.signal_eof_once()
        try:
            await self.process.stdin.drain()
        except BrokenPipe:
            return  # the program has ended or closed its input, so the data is lost

    def close_stdin(self) -> None:
        """Close the program's standard input, so that it reads EOF."""
        self.process.stdin.close_write_end()

    async def find_user(self, text: str, groups: tuple[str, ...]) -> User:
        """Find a user of the container by "NAME", "UID" or "NAME:GROUP". Raises InvalidParameter."""
        return find_container_user(text, groups, self.userland.files)

    async def exec(self, spec: ExecSpec, user: User, console: Console) -> SimulatedTask:
        """Run another program in this task's container (`docker exec`). Raises NotExecutable."""
        files = self.userland.files
        directory = spec.working_directory or self.working_directory
        reason, exists = "", False
        if not files.is_directory(directory):
            reason = describe_chdir_failure(directory, exists=files.read(directory) is not None)
        elif refusal := _exec_error(spec.command[0], files, self.userland.programs):
            self.userland.report_missing_program(spec.command[0], directory)
            reason, exists = f'exec: "{spec.command[0]}": {refusal}', refusal.exists
        if reason:
            raise NotExecutable(
                f"OCI runtime exec failed: exec failed: unable to start container process: {reason}",
                exists=exists,
            )
        environment = environment_for_exec(self.environment, self.user.home, spec, user.home)
        process = _new_process(self.userland, spec.command, environment, console, user, tty=spec.tty)
        process.working_directory = directory
        process.is_privileged = spec.privileged
        if not spec.attach_stdin:
            process.stdin.close_write_end()
        task = SimulatedTask(self.userland, process, console, self._bug)
        self.others[task] = None
        task._work.add_done_callback(lambda _: self.others.pop(task, None))
        return task

    async def inspect_processes(self) -> ContainerProcesses:
        """Return no processes, because stubs have no real ports or files."""
        return ContainerProcesses()

    async def list_processes(self) -> list[DockerTopRow]:
        """List the container's processes for `docker top`, with their PIDs on the emulated host."""
        base = self.userland.pid_base
        return [
            DockerTopRow(
                user=self.userland.user_name_of(entry),
                pid=base + entry.pid,
                parent=base + entry.parent,
                started_s=entry.started_s,
                command=entry.command,
                terminal="pts/0" if entry.terminal else "?",
            )
            for entry in self.userland.processes.values()
        ]


class SimulatedRuntime:
    """The container runtime that runs stub programs as asyncio tasks.

    It implements Runtime (node/runtime/runtime.py). If a program raises an unexpected exception, the callback
    ``bug`` gets the container's name and the exception.
    """

    name = "simulated"
    limits: Sequence[Limit] = ("memory", "cpu", "cpuset", "pids")
    security_options: Sequence[str] = ()

    def __init__(
        self,
        clock: Clock,
        rng: random.Random,
        counters: Counters,
        bug: Callable[[str, Exception], None],
        programs: Mapping[str, Program] | None = None,
    ) -> None:
        """Create the runtime.

        ``programs`` maps command names to additional stub programs for its containers.
        """
        self._programs = programs or {}
        self._clock = clock
        self._rng = rng
        self._counters = counters
        self._bug = bug
        self.volumes = InMemoryVolumeStorage(clock)
        self.clock_of: Callable[[str], Clock] = lambda name: clock
        """Returns the clock for a container that starts. Faults can make it differ from the node's."""
        self.report_gap: Callable[[ContainerRecord, str, str], None] = lambda *_: None
        """Gets the container, and the arguments of ``SharedStubContainerState.report_gap``."""
        self.sends_super_frames = False
        """Whether the TCP stacks of its containers send super-frames (node/stack/tcp/protocol.py)."""

    async def warnings_for(self, container: ContainerRecord) -> Sequence[str]:
        return ()

    async def unavailable_error(self, image: Image, mounts: Sequence[MountPoint]) -> NodeError | None:
        if not image.is_simulated:
            advice = "".join(map(advice_for_missing_stub, image.entrypoint))
            return InvalidParameter(f"{image.name} has real programs only{advice}")
        sources = [mount.source for mount in mounts if mount.type == "bind" or mount.subpath]
        if sources:
            return InvalidParameter(
                f"stub programs cannot see {sources[0]} of this machine; real programs can "
                "(--runtime crun, or the images host and python)"
            )
        return None

    def drop_unsupported_options(self, spec: ContainerSpec) -> tuple[ContainerSpec, Sequence[str]]:
        return spec, host_config.ignored_option_warnings(spec)

    def gaps_of_options(self, name: str, spec: ContainerSpec) -> Iterator[Gap]:
        return host_config.gaps_of_options(name, spec)

    def new_sandbox(self, name: str) -> Sandbox:
        sandbox = Sandbox(name, self._clock, self._rng, self._counters)
        sandbox.stack.tcp.sends_super_frames = self.sends_super_frames
        sandbox.stack.forwarded_versions.add(4)  # a container inherits ip_forward from its host
        return sandbox

    def host_sandbox(self, host: Sandbox, name: str) -> Sandbox:
        return host.share_namespace(host.name)

    def container_file_system(self, container: ContainerRecord, image: Image) -> InMemoryContainerFileSystem:
        """Return a new file system with the image's files and the container's mounts."""
        release = {"/etc/os-release": image.os_release}
        given = {"/etc/passwd": users.USERS, "/etc/group": users.GROUPS, **release}
        folders = (*DIRECTORIES, OUT_FOLDER) if OUT_LABEL in container.spec.labels else DIRECTORIES
        created_s = times.parse_rfc3339(container.created)
        files = InMemoryContainerFileSystem(given, created_s, self._clock.wall, folders)
        files.mount(container.mounts, self.file_system_for_mount)
        return files

    def file_system_for_mount(self, mount: MountPoint) -> InMemoryFileSystem:
        """Return the files of a mount: those of its volume, or a new empty file system for a tmpfs."""
        if mount.type == "volume":
            return self.volumes.files_of_volume(mount.name)
        return InMemoryFileSystem(None, self._clock.wall(), self._clock.wall, ("/",))

    async def start(self, program: ProgramSpec) -> SimulatedTask:
        container, files = program.container, program.files
        spec, arguments = container.spec, container.arguments
        assert isinstance(files, InMemoryContainerFileSystem), "each runtime gets the files that it has made"
        files.given = program.etc_files
        files.mount(container.mounts, self.file_system_for_mount)
        for file in program.private_files:
            files.make_directory(posixpath.dirname(file.path))
        files.private = {file.path: file.data for file in program.private_files}
        directory = spec.working_directory or "/"
        if files.read(directory) is not None:
            raise Failed(f"Cannot mkdir: {directory} is not a directory")
        files.make_directory(directory)
        try:
            user = find_container_user(spec.user, tuple(spec.host_config.get("GroupAdd") or ()), files)
        except InvalidParameter as error:
            raise Failed(str(error)) from None
        if refusal := _exec_error(arguments[0], files, self._programs):
            self.report_gap(container, arguments[0], "")
            message = f'{host_config.NOT_STARTED}exec: "{arguments[0]}": {refusal}'
            raise NotExecutable(message, exists=refusal.exists)
        host_config.apply_sysctls(spec, program.sandbox.stack)
        userland = SharedStubContainerState(
            sandbox=program.sandbox,
            clock=self.clock_of(container.name),
            rng=self._rng,
            hostname=program.hostname,
            files=files,
            pid_base=IMPOSSIBLE_PIDS + self._rng.randrange(2_000, 4_000_000),
            programs=self._programs,
            capabilities=capabilities.effective_capabilities(spec.host_config),
            report_gap=partial(self.report_gap, container),
        )
        environment = _main_environment(program, user.home)
        process = _new_process(userland, arguments, environment, program.console, user, tty=spec.tty)
        process.working_directory = directory
        if not spec.open_stdin:
            process.stdin.close_write_end()
        return SimulatedTask(
            userland, process, program.console, lambda error: self._bug(container.name, error)
        )

    async def apply_resource_limits(self, container: ContainerRecord) -> None:
        """Ignore a container's resource limits, because stub programs use hardly any CPU or memory."""


def find_container_user(text: str, groups: tuple[str, ...], files: InMemoryFileSystem) -> User:
    """Find the user that "NAME", "UID" or "NAME:GROUP" means in a container. Raises InvalidParameter."""
    return users.resolve_user(text, files.read_text("/etc/passwd"), files.read_text("/etc/group"), groups)


def _exec_error(
    command: str, files: InMemoryFileSystem, programs: Mapping[str, Program]
) -> NotExecutable | None:
    """Return the error that runc would report if ``command`` cannot be executed, or None if it can."""
    if applets.find(command, programs) is not None:
        return None
    if "/" not in command:
        return NotExecutable(f"executable file not found in $PATH{advice_for_missing_stub(command)}")
    if files.is_directory(command):
        return NotExecutable("is a directory", exists=True)
    if files.read(command) is not None:
        return NotExecutable("permission denied", exists=True)
    return NotExecutable(f"stat {command}: no such file or directory{advice_for_missing_stub(command)}")


def _new_process(
    userland: SharedStubContainerState,
    arguments: tuple[str, ...],
    environment: Sequence[str],
    console: Console,
    user: User,
    *,
    tty: bool,
) -> Process:
    shown = to_terminal_newlines if tty else bytes
    entry = userland.add_process(" ".join(arguments), 0, user, terminal=tty)
    return Process(
        userland=userland,
        arguments=arguments,
        environment=dict(variable.partition("=")[::2] for variable in environment),
        working_directory="/",
        stdin=Pipe(),
        stdout=ProgramOutputStream(
            lambda data: console.write(STDOUT, shown(data)), console.wait_for_slow_readers
        ),
        stderr=ProgramOutputStream(
            lambda data: console.write(STDOUT if tty else STDERR, shown(data)), console.wait_for_slow_readers
        ),
        tty=tty,
        pid=entry.pid,
        signals=SignalHandlers(),
        user=user,
    )


def _main_environment(program: ProgramSpec, home: str) -> list[str]:
    """Return the environment variables of a container's main program.

    The variables of the image and the user override Docker's defaults, such as PATH and HOSTNAME.
    """
    defaults = [
        "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin",
        f"HOSTNAME={program.hostname}",
        *(["TERM=xterm"] if program.container.spec.tty else []),
    ]
    return merge_environment([*defaults, *program.environment], home)
