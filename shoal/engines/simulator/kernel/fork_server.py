"""Starts users' programs quickly, by asking a fork server: a Python process with modules preloaded.

This is the client side. The server is in ../shim/fork_server.py.
"""

import os
import select
import signal
import socket
import struct
import sys
import tempfile
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from shoal.engines.search.pools.process_pool import register_exit_callback
from shoal.engines.simulator.kernel import fork_server_start
from shoal.engines.simulator.kernel.folders import create_locked_temp_folder, remove
from shoal.node.errors import Failed, TimedOut
from shoal.system.decoding import prepared
from shoal.system.linux import syscalls
from shoal.system.machine import timeouts
from shoal.system.machine.processes import cpu_seconds_if_runnable

END_S_MAX = 10
"""How long to wait for a killed process to exit."""
BUFFER_BYTES = 1 << 20
ERRORS_BYTES_MAX = 65_536
UNSENT_BYTES_MAX = 1 << 18
"""The size of the shared buffer for unsent output (shoal/engines/simulator/shim/link/unsent_output.py)."""
PRELOADED = (
    "ssl",
    "socketserver",
    "uuid",
    "argparse",
    "dataclasses",
    "typing",
    "pathlib",
    "concurrent.futures.thread",
    "urllib.request",
    "http.server",
)
"""Modules that the fork server imports once, so that programs get them at no cost."""

WITHOUT_JAIL = "shoal: programs run without jails, and can reach your files, processes and network"
STARVED_POLL_S = 0.25
FAIR_SHARE = 0.8
"""The part of its timeout for which a program must have had a processor. CPU time is measured coarsely."""


class StartPythonRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A request to the fork server to start a Python program under the shim."""

    arguments: Sequence[str]
    """The command-line arguments after "python"."""
    environment: dict[str, str]
    directory: str
    """The initial working directory."""
    hostname: str
    seed: str
    now: float
    wall: float
    jail: Mapping[str, object]
    """The fields of a Jail (shoal/system/linux/jail.py)."""
    is_terminal: bool = False
    """Whether its standard streams are a terminal (`docker run -t`)."""
    disk_error: int = 0
    data_folders: Sequence[str] = ()
    is_stepped: bool = False
    """Whether the program makes the call Step after each line of stdout and each rename."""
    bytecode: Mapping[str, str] = {}
    """The result of ``ForkServer.compile_to_bytecode`` for this program."""


class CompileRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A request to compile a Python program in a jail, without running it (../shim/bytecode.py)."""

    program: str
    """The absolute path of its file inside the jail."""
    jail: Mapping[str, object]


class ExecRequest(msgspec.Struct, frozen=True, kw_only=True):
    """A request to run a program in any language in a jail, without the shim (../shim/executable.py)."""

    command: Sequence[str]
    """The argv. Its first item is an absolute path inside the jail."""
    environment: Mapping[str, str]
    directory: str
    numbers: Sequence[int]
    """The file descriptor numbers that the program gets, such as 0, 1 and 2."""
    jail: Mapping[str, object]


class ProgramProcess:
    """A handle for the real process of a simulated program, with the socket on which it sends its calls."""

    def __init__(self, connection: socket.socket, errors: int, pidfd: int, unsent: int) -> None:
        self.connection = connection
        self._errors = errors
        self._errors_poll = select.poll()
        self._errors_poll.register(errors, select.POLLIN)
        self._pidfd = pidfd
        self._unsent = unsent

    def send_signal(self, number: int) -> None:
        """Send an operating system signal, not a simulated one, to the process, unless it has exited."""
        with suppress(ProcessLookupError):
            syscalls.pidfd_send_signal(self._pidfd, number)

    def signal_group(self, number: int) -> None:
        """Send a real signal to the process group. Does nothing if the process has exited."""
        if (pid := self.read_pid()) > 0:
            with suppress(ProcessLookupError):
                os.killpg(pid, number)

    def read_pid(self) -> int:
        """Return the id of the process, or -1 if it has exited."""
        return int(Path(f"/proc/self/fdinfo/{self._pidfd}").read_text().partition("Pid:")[2].split()[0])

    def wait_while_starved(self) -> bool:
        """After a timeout of ``connection``, let a program go on that has had too little of a processor.

        Return whether it has sent something before it has used its time.
        """
        option = self.connection.getsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, struct.calcsize("ll"))
        seconds, microseconds = struct.unpack("ll", option)
        timeout_s, pid = seconds + microseconds / 1e6, self.read_pid()
        first_s = cpu_seconds_if_runnable(pid)
        ready = select.poll()
        ready.register(self.connection, select.POLLIN)
        begun = time.monotonic()
        while not ready.poll(STARVED_POLL_S * 1000):
            used_s = cpu_seconds_if_runnable(pid)
            if first_s is None or used_s is None:
                return bool(ready.poll(0))
            # Its share of a processor so far is taken to be the one that it gets now.
            waited_s = time.monotonic() - begun
            if (used_s - first_s) / waited_s * (timeout_s + waited_s) >= timeout_s * FAIR_SHARE:
                return False
        return True

    def read_native_output(self, within_s: float = 0.0) -> str:
        """Read what the process has written to its real stdout and stderr: C output, or a crash report.

        Waits up to ``within_s`` seconds for data, and returns "" if there is none. Reads at most 64 KiB.
        """
        if not self._errors_poll.poll(within_s * 1000):
            return ""
        with suppress(BlockingIOError):
            return os.read(self._errors, ERRORS_BYTES_MAX).decode(errors="replace")
        return ""

    def unsent_output(self) -> list[bytes]:
        """Return the output that the program has printed but not yet sent to the simulator.

        Each item is a JSON-encoded Output call. They come from shared memory, and so survive a crash.
        """
        return os.pread(self._unsent, UNSENT_BYTES_MAX, 0).partition(b"\0")[0].split(b"\n")[:-1]

    def kill_and_wait(self) -> None:
        """Kill the process and wait for it, so that it can change no more files; close its descriptors."""
        self.send_signal(signal.SIGKILL)
        with suppress(TimeoutError):
            timeouts.Deadline(END_S_MAX).wait_readable(self._pidfd)
        self.connection.close()
        os.close(self._errors)
        os.close(self._pidfd)
        os.close(self._unsent)


class ForkServer:
    """Starts and controls a fork server: a Python process that launches programs quickly by forking itself.

    The server runs the user's interpreter, ``python``, and imports common modules in advance.
    """

    def __init__(
        self, python: str = sys.executable, preloaded: Sequence[str] = PRELOADED, *, debugs: bool = False
    ) -> None:
        """Start the fork server. Raises Failed or TimedOut if it does not start.

        With ``debugs``, `breakpoint()` in a program opens a debugger on this terminal.
        """
        self._debugs = debugs
        self._has_warned = False
        self._folder = create_locked_temp_folder()
        try:
            started = fork_server_start.start(python, self._folder, preloaded, debugs=debugs)
        except BaseException:
            remove(self._folder)
            raise
        self._link, self._process = started.link, started.process
        self.missing: Mapping[str, str] = started.missing
        """The jail features that this machine forbids, with reasons (shoal/system/linux/jail.py)."""
        self.hidden: Sequence[str] = started.hidden
        """Paths at which programs see files of this machine."""
        self._link.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BUFFER_BYTES)
        self._view = f"/proc/{started.pid}/root" if "files" not in self.missing else ""
        """The path prefix under which this process sees the fork server's root directory."""
        self.disk = Path(f"{self._view}{self._folder}/disk")
        """The size-limited tmpfs for the files of all programs. It lives as long as the fork server."""

    def start(
        self,
        description: StartPythonRequest | ExecRequest | CompileRequest,
        timeout_s: float,
        files: Sequence[int] = (),
    ) -> ProgramProcess:
        """Have the fork server start a program, and return a handle for its process. Raises Failed.

        Reads and writes on the socket to the program time out after ``timeout_s``, times the timeout factor.
        For an ExecRequest, the program inherits the descriptors ``files``, as ``description.numbers``.
        """
        if "files" in self.missing and not self._has_warned:
            self._has_warned = True
            print(f"{WITHOUT_JAIL}: {self.missing['files']}", file=sys.stderr)
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        errors, its_errors = os.pipe2(os.O_CLOEXEC | os.O_NONBLOCK)
        unsent = syscalls.memfd_create("unsent-output")
        try:
            if isinstance(description, StartPythonRequest):
                os.ftruncate(unsent, UNSENT_BYTES_MAX)
                files = [unsent]
            for end in (ours, theirs):
                end.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, BUFFER_BYTES)
            # Avoid settimeout, which would turn each receive into a poll and a read.
            microseconds = (
                0 if self._debugs else round(timeout_s * timeouts.timeout_scale_factor() * 1_000_000)
            )  # 0: no timeout
            timeval = struct.pack("ll", *divmod(microseconds, 1_000_000))
            ours.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, timeval)
            ours.setsockopt(socket.SOL_SOCKET, socket.SO_SNDTIMEO, timeval)
            socket.send_fds(
                self._link, [msgspec.json.encode(description)], [theirs.fileno(), its_errors, *files]
            )
            _, passed, _, _ = socket.recv_fds(self._link, 64, 1)
            if not passed:
                raise Failed("the fork server has exited")
            return ProgramProcess(ours, errors, passed[0], unsent)
        except BaseException as error:
            ours.close()
            os.close(errors)
            os.close(unsent)
            if isinstance(error, TimeoutError):
                raise TimedOut(f"the fork server has not answered in time: {timeouts.REMEDY}") from None
            raise
        finally:
            theirs.close()
            os.close(its_errors)

    def compile_to_bytecode(self, request: CompileRequest, timeout_s: float) -> Mapping[str, str]:
        """Compile a Python program in a jail, and return the base64 bytecode of each of its files.

        The result is empty if the compiler crashes or hangs. Raises Failed.
        """
        compiler = self.start(request, timeout_s)
        try:
            return msgspec.json.decode(compiler.connection.recv(BUFFER_BYTES), type=prepared(dict[str, str]))
        except BlockingIOError, ConnectionError, msgspec.DecodeError:
            return {}  # each run then compiles the program itself, and shows what goes wrong
        finally:
            compiler.kill_and_wait()

    def new_folder(self) -> Path:
        """Create an empty directory on the fork server's tmpfs. Programs can traverse it, but not list it."""
        folder = Path(tempfile.mkdtemp(dir=self.disk))
        folder.chmod(0o711)
        return folder

    def path_seen_by_server(self, path: str | Path) -> str:
        """Convert a path in this process to the equivalent path in the fork server's mount namespace."""
        return str(path).removeprefix(self._view)

    def close(self) -> None:
        """Stop the fork server and all remaining programs, and remove their files."""
        self._link.close()
        self._process.wait()
        remove(self._folder)

    def detach_after_fork(self) -> None:
        """Close this process's copy of the socket to the fork server, without stopping the server.

        Call this in a child after os.fork, where the server still belongs to the parent.
        """
        self._link.close()
        self._process.poll()  # finds no such child, and so stops Popen from warning that it still runs


_fork_servers: dict[str, ForkServer] = {}


def get_or_start_fork_server(python: str) -> ForkServer:
    """Return the fork server for the interpreter ``python``, starting it on first use. Raises Failed.

    All simulations in this process share that server.
    """
    if python not in _fork_servers:
        _register_fork_server(python, ForkServer(python))
    return _fork_servers[python]


def enable_debugger(python: str) -> None:
    """Let `breakpoint()` in programs of this interpreter open a debugger on this terminal. Raises Failed."""
    _register_fork_server(python, ForkServer(python, debugs=True))


def _register_fork_server(python: str, server: ForkServer) -> None:
    if not _fork_servers:
        register_exit_callback(end_fork_servers)
    _fork_servers[python] = server


def end_fork_servers() -> None:
    """Stop all fork servers of this process."""
    while _fork_servers:
        _fork_servers.popitem()[1].close()


def _detach_fork_servers() -> None:
    while _fork_servers:
        _fork_servers.popitem()[1].detach_after_fork()


os.register_at_fork(after_in_child=_detach_fork_servers)
