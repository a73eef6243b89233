"""The execution context of a stub program: its arguments and streams, and its container's resources."""

import asyncio
import posixpath
import random
from collections.abc import Awaitable, Callable, Coroutine, Mapping, MutableMapping
from dataclasses import dataclass, field, replace
from typing import Any

from ..interfaces import Clock
from ..runtime.users import ROOT, User, name_for_id
from ..stack.sandbox import Sandbox
from ..tasks import start_task
from .files import InMemoryFileSystem
from .pausing import PausableCoroutine, PauseSwitch
from .streams import BrokenPipe, Pipe, ProgramOutputStream

IGNORED_BY_DEFAULT = (17, 18, 23, 28)
"""CHLD, CONT, URG, WINCH."""
TASKS_MAX = 300
"""The most tasks that one container's shells may run at the same time."""


class SignalHandlers:
    """The signal handlers of one program. Unhandled signals terminate it or are ignored."""

    def __init__(self) -> None:
        self._handlers: dict[int, Callable[[], None]] = {}

    def on(self, signal: int, act: Callable[[], None]) -> None:
        """Call ``act`` when the signal arrives."""
        self._handlers[signal] = act

    def off(self, signal: int) -> None:
        """Remove the handler for a signal."""
        self._handlers.pop(signal, None)

    def has_handler(self, signal: int) -> bool:
        """Whether the program has a handler for the signal."""
        return signal in self._handlers

    def deliver(self, signal: int) -> bool:
        """Call the program's handler for a signal, and return whether there was a handler."""
        act = self._handlers.get(signal)
        if act is None:
            return False
        act()
        return True


class ShellLimitExceeded(Exception):
    """Raised when the stub shell starts too many processes or uses too much memory.

    The exception's text is the error message that a real shell would print.
    """


@dataclass(slots=True)
class ProcessEntry:
    """One running process, as `ps` and `docker top` list it."""

    pid: int
    parent: int
    command: str
    started_s: float
    """Seconds since 1970."""
    user: User
    terminal: bool


@dataclass(slots=True, eq=False)
class SharedStubContainerState:
    """The state that all stub programs of a container share, such as files, network and process table."""

    sandbox: Sandbox
    clock: Clock
    rng: random.Random
    hostname: str
    files: InMemoryFileSystem
    pause_switch: PauseSwitch = field(default_factory=PauseSwitch)
    """`docker pause` freezes all programs with it."""
    processes: dict[int, ProcessEntry] = field(default_factory=dict)
    pid_base: int = 0
    """The offset from a PID in the container to the PID on the host."""
    programs: Mapping[str, Program] = field(default_factory=dict)
    """Extra programs that this container has besides the built-in ones, by name."""
    capabilities: tuple[str, ...] = ()
    """The capabilities of the container's root user, without "CAP_". Stub programs check only NET_ADMIN."""
    tasks: dict[asyncio.Task[Any], None] = field(default_factory=dict)
    """The parts of shells that run at the same time, such as the commands of a pipeline."""
    report_gap: Callable[[str, str], None] = lambda _program, _usage: None
    """Reports a missing feature.

    It takes a program, and the usage that its stub refuses ("" without a stub).
    """
    _next_pid: int = 1

    def add_process(self, command: str, parent: int, user: User, *, terminal: bool) -> ProcessEntry:
        """Add a new process to the process table."""
        pid = self._next_pid
        self._next_pid += 1
        entry = ProcessEntry(pid, parent, command, self.clock.wall(), user, terminal)
        self.processes[pid] = entry
        return entry

    def report_missing_program(self, command: str, directory: str) -> None:
        """Report that Shoal cannot emulate a command, because it has no stub program of that name.

        If the command is the path of a file in the container, the report says that the file cannot be
        executed.
        """
        path = posixpath.normpath(posixpath.join(directory, command))
        if "/" in command and self.files.read(path) is not None:
            self.report_gap("the kernel", f"how to execute {path}")
        else:
            self.report_gap(command, "")

    def user_name_of(self, entry: ProcessEntry) -> str:
        """The name of a process's user, or its number if it has no name."""
        return name_for_id(entry.user.uid, self.files.read_text("/etc/passwd"))

    def remove_process(self, entry: ProcessEntry) -> None:
        """Remove a process that has ended."""
        self.processes.pop(entry.pid, None)


@dataclass(slots=True, eq=False)
class Process:
    """The context in which a stub program runs: its arguments, streams, environment, network and files."""

    userland: SharedStubContainerState
    arguments: tuple[str, ...]
    environment: MutableMapping[str, str]
    working_directory: str
    stdin: Pipe
    stdout: ProgramOutputStream
    stderr: ProgramOutputStream
    tty: bool
    pid: int
    signals: SignalHandlers
    user: User = ROOT
    is_privileged: bool = False
    """Whether `docker exec --privileged` has given all capabilities to this program and its children."""

    @property
    def sandbox(self) -> Sandbox:
        """The container's network."""
        return self.userland.sandbox

    @property
    def clock(self) -> Clock:
        """The clock of the container."""
        return self.userland.clock

    @property
    def rng(self) -> random.Random:
        """The random number generator of the node on which this process runs."""
        return self.userland.rng

    @property
    def is_network_admin(self) -> bool:
        """Whether the process has CAP_NET_ADMIN. Only root gets capabilities."""
        return self.user.uid == 0 and (self.is_privileged or "NET_ADMIN" in self.userland.capabilities)

    def start[**Arguments, Result](
        self,
        work: Callable[Arguments, Coroutine[Any, Any, Result]],
        *arguments: Arguments.args,
        **named: Arguments.kwargs,
    ) -> asyncio.Task[Result]:
        """Start ``work(*arguments)`` as a background asyncio task, which the caller must cancel when done.

        If the task raises anything other than OSError or BrokenPipe, that is reported as a bug in Shoal.
        """
        running = self.run_pausable(work, *arguments, **named)
        return start_task(running, f"task of {self.arguments[0]}", raises=(OSError, BrokenPipe))

    def fork[**Arguments, Result](
        self,
        work: Callable[Arguments, Coroutine[Any, Any, Result]],
        *arguments: Arguments.args,
        **named: Arguments.kwargs,
    ) -> asyncio.Task[Result]:
        """Start a shell command or pipeline stage as an asyncio task, where a real shell would fork.

        The caller must handle the task's exceptions. Raises ShellLimitExceeded if the container has too many
        tasks.
        """
        tasks = self.userland.tasks
        if len(tasks) >= TASKS_MAX:
            raise ShellLimitExceeded("can't fork: Resource temporarily unavailable")
        task = start_task(self.run_pausable(work, *arguments, **named), "shell", raises=(Exception,))
        tasks[task] = None
        task.add_done_callback(tasks.pop)
        return task

    async def run_pausable[**Arguments, Result](
        self,
        work: Callable[Arguments, Coroutine[Any, Any, Result]],
        *arguments: Arguments.args,
        **named: Arguments.kwargs,
    ) -> Result:
        """Await ``work(*arguments)``, suspending it whenever the container is paused by `docker pause`."""
        return await PausableCoroutine(self.userland.pause_switch, work(*arguments, **named))

    def path(self, name: str) -> str:
        """Return the normalized absolute path of ``name``, relative to the working directory."""
        full = name if name.startswith("/") else f"{self.working_directory.rstrip('/')}/{name}"
        return "/" + posixpath.normpath(f"/{full}").lstrip("/")

    def with_arguments(self, arguments: tuple[str, ...]) -> Process:
        """Return a copy of this process with other arguments, as for exec."""
        return replace(self, arguments=arguments)

    def fail(self, message: str, code: int = 1) -> int:
        """Print an error on standard error, and return the exit code."""
        self.stderr.write(message + "\n")
        return code


Program = Callable[[Process], Awaitable[int]]
"""A stub program: a coroutine function that takes its Process and returns its exit code."""
