"""Starts the programs of containers with crun, and reaps them when they exit.

`crun --detach` writes the program's PID to a file, and exits. The program then becomes a child of the keeper,
which is PID 1, and which reports the program's exit code to the node.

Sources: crun(1); for the special role of PID 1, pid_namespaces(7).
"""

import contextlib
import functools
import json
import os
import shutil
import signal
import socket
import subprocess
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

from shoal.system.linux import syscalls
from shoal.system.machine import timeouts

from . import control_groups, crun_state, messages
from .files import PLACE
from .id_watch import MissingIdWatcher
from .messages import ReplySender

UNKNOWN_EXITS_MAX = 100
"""Exit codes kept for processes that exited before their PID was known; usually there are none."""
ERROR_BYTES_MAX = 4096
FINISH_S = 30
"""How long forked workers may keep running after the node has exited."""


@dataclass(slots=True)
class PendingProgramStart:
    """A request to start a container or a `docker exec` command, for which crun has not yet finished."""

    name: str
    """The name of the container, or of a `docker exec` command."""
    reply: ReplySender[int]
    listener: socket.socket | None
    """The console socket, on which crun sends the pty master."""


class ContainerProcessManager:
    """Starts, signals and reaps the processes of a node's containers, and the keeper's worker processes.

    The callback ``notify`` sends the node an event when a container's program exits.
    """

    def __init__(self, notify: Callable[[dict[str, Any]], None]) -> None:
        self._notify = notify
        self.id_watcher = MissingIdWatcher(notify)
        self._crun = f"/proc/{os.getpid()}/fd/{copy_to_sealed_memfd('crun')}"
        manager = "cgroupfs" if control_groups.available_controllers() else "disabled"
        self._cgroup_flag = f"--cgroup-manager={manager}"
        self._starting: dict[int, PendingProgramStart] = {}
        self._running: dict[int, str] = {}
        self._working: dict[int, tuple[int, ReplySender[Any]]] = {}
        self._ended: dict[int, tuple[int, float]] = {}
        """Exit codes and CPU times of processes that exited before crun had reported their PID."""
        self._oom_kills: dict[str, int] = {}
        self._paused: set[int] = set()
        self._left_groups: set[str] = set()
        """Cgroups of exited containers, still to be removed: their last processes may take a moment."""

    def start(
        self,
        name: str,
        command: list[str],
        streams: list[int],
        reply: ReplySender[int],
        *files: int,
        terminal: bool,
        only_ids: Sequence[int] = (),
    ) -> None:
        """Start a program with a crun command such as ["run", "--bundle", DIRECTORY, ID]; reply with its PID.

        ``streams`` are the program's stdin, stdout and stderr. With ``terminal``, that list is empty, and the
        reply carries the pty master. ``files`` are further file descriptors that crun inherits.
        ``only_ids`` are all uids and gids of a container that has no subordinate ones.
        """
        self._left_groups.discard(name)
        listener, options = None, ["--detach", "--pid-file", f"{PLACE}/{name}.pid"]
        if terminal:
            listener = socket.socket(socket.AF_UNIX)
            listener.bind(f"{PLACE}/{name}.tty")
            listener.listen()
            options += ["--console-socket", f"{PLACE}/{name}.tty"]
        verb, *rest = command
        with open(f"{PLACE}/{name}.log", "w") as log, self.id_watcher.watch(name, only_ids) as install_filter:
            standard = streams or [subprocess.DEVNULL] * 3
            crun = subprocess.Popen(
                [*self._crun_command(name), "--log", log.name, verb, *options, *rest],
                executable=self._crun,
                stdin=standard[0],
                stdout=standard[1],
                stderr=standard[2],
                pass_fds=files,
                start_new_session=True,
                preexec_fn=install_filter,  # noqa: PLW1509 - the keeper has no threads
            )
        crun.returncode = 0  # reap_exited_children waits for it, so Popen must not
        self._starting[crun.pid] = PendingProgramStart(name, reply, listener)

    def _crun_command(self, name: str) -> list[str]:
        return ["crun", self._cgroup_flag, "--root", crun_state.root_for(name)]

    def run_in_child[T](self, work: Callable[[], T], reply: ReplySender[T]) -> None:
        """Run ``work`` in a child process, and reply with its result or its exception."""
        results = syscalls.memfd_create("results")
        process = os.fork()
        if process:
            self._working[process] = results, reply
            return
        signal.set_wakeup_fd(-1)
        try:
            result: dict[str, Any] = {"result": work()}
        except Exception as error:  # noqa: BLE001 - any error must be reported to the node
            result = messages.error_response(error)
        with os.fdopen(results, "w") as file:
            json.dump(result, file)
        os._exit(0)

    def reap_exited_children(self) -> None:
        """Reap all child processes that have exited, and remove their cgroups."""
        self._reap_exited_children()
        self._remove_cgroups()

    def _reap_exited_children(self) -> None:
        while True:
            try:
                process, status, used = os.wait4(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if not process:
                return
            code = os.waitstatus_to_exitcode(status)
            code = code if code >= 0 else 128 - code
            if process in self._working:
                results, reply = self._working.pop(process)
                with os.fdopen(results) as file:
                    file.seek(0)
                    failed = f'{{"error": "it ended with exit code {code}"}}'
                    reply.transmit(json.loads(file.read() or (failed if code else "{}")), [])
            elif (start := self._starting.pop(process, None)) is not None:
                self._on_crun_exited(start, code)
            elif (name := self._running.pop(process, None)) is not None:
                self._report_exit(name, code, used.ru_utime + used.ru_stime)
            else:
                self._ended[process] = code, used.ru_utime + used.ru_stime
                while len(self._ended) > UNKNOWN_EXITS_MAX:
                    del self._ended[next(iter(self._ended))]

    def shut_down(self) -> None:
        """Prepare for the keeper's exit by killing the processes of all containers.

        Then wait for the child processes that are doing jobs for the keeper, such as deleting files. If they
        take longer than FINISH_S seconds, the keeper exits anyway.
        """
        signal.signal(signal.SIGALRM, lambda *_: os._exit(0))
        signal.setitimer(signal.ITIMER_REAL, FINISH_S * timeouts.timeout_scale_factor())
        _send_signal_to(
            [pid for pid in all_pids() if pid not in (os.getpid(), *self._working)], signal.SIGKILL
        )
        for process in self._working:
            os.waitpid(process, 0)

    def _on_crun_exited(self, start: PendingProgramStart, code: int) -> None:
        base = f"{PLACE}/{start.name}"
        terminal = []
        if start.listener is not None:
            if not code:
                terminal = _receive_pty_master(start.listener)
            start.listener.close()
            os.unlink(f"{base}.tty")
            crun_state.remove_copy(start.name)
        with open(f"{base}.log", errors="replace") as log:
            error_text = log.read(ERROR_BYTES_MAX)
        os.unlink(f"{base}.log")
        if code:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(f"{base}.pid")
            start.reply.transmit({"error": error_text.strip() or f"crun ended with exit code {code}"}, [])
            return
        with open(f"{base}.pid") as file:
            process = int(file.read())
        os.unlink(f"{base}.pid")
        start.reply.send(process, [*terminal, *open_pidfds([process]).values()])
        if process in self._ended:
            self._report_exit(start.name, *self._ended.pop(process))
        else:
            self._running[process] = start.name

    def _report_exit(self, name: str, code: int, cpu_s: float) -> None:
        if name in self._oom_kills:  # the end itself reports only a container's first kill
            self.report_oom_kills(name)
            del self._oom_kills[name]
        full = control_groups.oom_kill_count(name) > 0
        self._notify({"event": "ended", "name": name, "code": code, "out_of_memory": full, "cpu_s": cpu_s})

    def report_oom_kills(self, *names: str) -> None:
        """Notify the node of containers in which a process was OOM-killed since the previous check.

        Checks the containers in ``names``, or all running containers if no names are given.
        """
        for name in names or self._running.values():
            if (kills := control_groups.oom_kill_count(name)) > self._oom_kills.get(name, 0):
                self._oom_kills[name] = kills
                self._notify({"event": "oom", "name": name})

    def update_resource_limits(self, name: str, resources: dict[str, Any], reply: ReplySender[None]) -> None:
        """Change a running container's resource limits with `crun update`.

        ``resources`` has the format of the "resources" section in an OCI config.json.
        """

        def work() -> None:
            command = [*self._crun_command(name), "update", "--resources", "-", name]
            done = subprocess.run(
                command,
                executable=self._crun,
                input=json.dumps(resources),
                capture_output=True,
                text=True,
                check=False,
            )
            if done.returncode:
                raise OSError(done.stderr.strip())

        self.run_in_child(work, reply)

    def send_signal(self, process: int, number: int) -> None:
        """Send a signal to a program; do nothing if it has exited."""
        if process in self._running:
            os.kill(process, number)

    def pause_container(self, process: int) -> None:
        """Send SIGSTOP to all processes of a container; ``process`` is its main PID."""
        self._paused.add(process)
        _send_signal_to(container_pids(process), signal.SIGSTOP)

    def resume_container(self, process: int) -> None:
        """Send SIGCONT to all processes of a paused container."""
        self._paused.discard(process)
        _send_signal_to(container_pids(process), signal.SIGCONT)

    def resume_after_node_freeze(self) -> None:
        """Resume a frozen node's containers by sending SIGCONT. Paused containers stay paused."""
        self._paused &= self._running.keys()
        others = {os.getpid()}  # SIGCONT to the keeper would trigger resume_after_node_freeze() again
        others |= {pid for process in self._paused for pid in container_pids(process)}
        _send_signal_to([pid for pid in all_pids() if pid not in others], signal.SIGCONT)

    def remove_container_state(self, name: str) -> None:
        """Delete crun's state and the cgroup of a container that has exited."""
        shutil.rmtree(f"{crun_state.STATE}/{name}", ignore_errors=True)
        self._left_groups.add(name)
        self._remove_cgroups()

    def _remove_cgroups(self) -> None:
        self._left_groups = {name for name in self._left_groups if not control_groups.remove(name)}


@functools.cache
def copy_to_sealed_memfd(program: str) -> int:
    """Copy an executable into a sealed memfd, which nobody can modify; return its file descriptor.

    For security, crun insists on running from such a copy. Providing it saves crun from copying itself at
    each start. Forked keepers share one.
    """
    copy = syscalls.memfd_create(program)
    with open(shutil.which(program) or program, "rb") as original, open(copy, "wb", closefd=False) as file:
        shutil.copyfileobj(original, file)
    syscalls.seal_memfd(copy)
    return copy


def _receive_pty_master(listener: socket.socket) -> list[int]:
    connection, _ = listener.accept()
    with connection:
        return socket.recv_fds(connection, 4096, 1)[1]


def _send_signal_to(chosen: list[int], number: int) -> None:
    for pid in chosen:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


def all_pids() -> list[int]:
    """Return the PIDs of all containers' processes, and the keeper's own."""
    return sorted(int(name) for name in os.listdir("/proc") if name.isdecimal())


def open_pidfds(pids: Sequence[int]) -> dict[int, int]:
    """Return a pidfd for each process that still exists. It names the process in any PID namespace."""
    opened = {}
    for pid in pids:
        with contextlib.suppress(OSError):
            opened[pid] = syscalls.pidfd_open(pid)
    return opened


def container_pids(process: int) -> list[int]:
    """Return the PIDs of all processes in the same container as the PID ``process``.

    Processes count as being in the same container if they share a mount namespace.
    """
    try:
        namespace = os.readlink(f"/proc/{process}/ns/mnt")
    except FileNotFoundError:
        return []
    pids = []
    for pid in all_pids():
        with contextlib.suppress(FileNotFoundError, PermissionError):
            if os.readlink(f"/proc/{pid}/ns/mnt") == namespace:
                pids.append(pid)
    return pids


def kill_leftover_processes(root: str) -> None:
    """Kill any processes that remain in a container after its main program has exited.

    They are recognized by their root file system, which is mounted at ``root``. The kernel kills them
    automatically only if the container has its own PID namespace.
    """
    if not os.path.ismount(root):
        return
    device = os.stat(root).st_dev
    for pid in all_pids():
        with contextlib.suppress(FileNotFoundError, PermissionError, ProcessLookupError):
            if os.stat(f"/proc/{pid}/root").st_dev == device:
                os.kill(pid, signal.SIGKILL)


def docker_top_row(process: int) -> dict[str, Any] | None:
    """Return a process's row for `docker top`, from /proc; None if it has exited (proc(5))."""
    try:
        with open(f"/proc/{process}/stat") as file:
            name, _, rest = file.read().partition("(")[2].rpartition(")")
        with open(f"/proc/{process}/cmdline", "rb") as file:
            command = file.read().rstrip(b"\0").replace(b"\0", b" ").decode(errors="replace")
        with open(f"/proc/{process}/statm") as file:
            virtual, resident, shared, *_ = (int(pages) for pages in file.read().split())
        user = os.stat(f"/proc/{process}").st_uid
    except FileNotFoundError, ProcessLookupError:
        return None
    fields = rest.split()
    own, own_kernel, children, children_kernel = (int(ticks) for ticks in fields[11:15])
    ticks, page = os.sysconf("SC_CLK_TCK"), os.sysconf("SC_PAGE_SIZE")
    return {
        "pid": process,
        "name": name,
        "parent": int(fields[1]),
        "user": str(user),
        "terminal": "pts/0" if int(fields[4]) else "?",
        "state": fields[0],
        "cpu_s": (own + own_kernel) / ticks,
        "children_cpu_s": (children + children_kernel) / ticks,
        "after_boot_s": int(fields[19]) / ticks,
        "virtual_bytes": virtual * page,
        "resident_bytes": resident * page,
        "shared_bytes": shared * page,
        "command": command or f"[{name}]",
    }


def docker_top_rows(process: int) -> list[dict[str, Any]]:
    """Return the `docker top` rows of all processes in the same container as the PID ``process``.

    Zombies get no row. Their CPU time is added to ``children_cpu_s`` of their parent.
    """
    rows = {pid: row for pid in container_pids(process) if (row := docker_top_row(pid)) is not None}
    for pid in all_pids():
        # A zombie has no namespaces any more, so it is no member.
        is_zombie = pid not in rows and not os.path.exists(f"/proc/{pid}/ns/mnt")
        if is_zombie and (row := docker_top_row(pid)) is not None and row["parent"] in rows:
            rows[row["parent"]]["children_cpu_s"] += row["cpu_s"] + row["children_cpu_s"]
    return list(rows.values())


def has_signal_handler(process: int, number: int) -> bool:
    """Whether a process has a handler for a signal (proc(5), SigCgt)."""
    try:
        with open(f"/proc/{process}/status") as file:
            (mask,) = (int(line.split()[1], 16) for line in file if line.startswith("SigCgt:"))
    except FileNotFoundError, ProcessLookupError:
        return False
    return bool(mask >> (number - 1) & 1)
