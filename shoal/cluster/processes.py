"""Finds, signals and waits for processes on this machine, guarding against PID reuse."""

import functools
import os
import signal
import socket
import sys
import threading
import time
import traceback
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import msgspec

from shoal.system.linux import syscalls
from shoal.system.machine import timeouts

MARKER = "SHOAL_CLUSTER_DIRECTORY"
"""An environment variable that all processes of a cluster inherit, to find them if the record is lost."""


class ProcessIdentity(msgspec.Struct, frozen=True):
    """A PID and the process's start time in clock ticks. The pair is unique within one boot."""

    pid: int
    started: int


@functools.cache
def current_boot_id() -> str:
    """Return the random id that the kernel has chosen at this boot (random(4))."""
    return Path("/proc/sys/kernel/random/boot_id").read_text().strip()


def identify_process(pid: int) -> ProcessIdentity | None:
    """Return the PID with the process's start time, or None if all threads of the process have exited.

    A zombie with remaining threads counts as running, because its file descriptors are still open.
    """
    try:
        # proc(5): the second field is a name in parentheses that may hold anything.
        fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    except OSError:
        return None
    state, threads, started = fields[0], int(fields[17]), int(fields[19])
    has_ended = state == "X" or (state == "Z" and threads <= 1)  # the main thread may exit before others
    return None if has_ended else ProcessIdentity(pid, started)


def is_process_alive(process: ProcessIdentity | None) -> bool:
    """Return whether this process still runs."""
    return process is not None and identify_process(process.pid) == process


def _process_state(process: ProcessIdentity) -> str:
    try:
        return Path(f"/proc/{process.pid}/stat").read_text().rpartition(")")[2].split()[0]
    except OSError:
        return "X"


def is_stopped_by_signal(process: ProcessIdentity) -> bool:
    """Return whether a signal has stopped this process."""
    return _process_state(process) == "T"


def is_process_busy(process: ProcessIdentity | None) -> bool:
    """Return whether a process is runnable or waiting for disk I/O (state R or D)."""
    return process is not None and _process_state(process) in "RD"


def read_process_name(process: ProcessIdentity) -> str:
    """Return the short name of a process (proc(5), comm); "" if it has exited."""
    try:
        return Path(f"/proc/{process.pid}/comm").read_text(errors="replace").rstrip("\n")
    except OSError:
        return ""


def wait_until_processes_idle(processes: list[ProcessIdentity], timeout_s: float) -> bool:
    """Wait until all these processes are asleep. Return False after the timeout.

    They may wake each other, so they count as idle only if no thread has run between two consecutive polls.
    """
    deadline, before = timeouts.Deadline(timeout_s), None
    while not deadline.is_over():
        now = [_count_context_switches(process) for process in processes]
        if now == before and None not in now:
            return True
        before = now
        time.sleep(0.001)
    return False


def _count_context_switches(process: ProcessIdentity) -> int | None:
    """Count the voluntary context switches of all threads of a process.

    Return None if a thread is runnable, or if the main thread waits for a disk.
    """
    total = 0
    for path in Path(f"/proc/{process.pid}/task").glob("*/status"):
        with suppress(OSError):  # it has exited
            fields = dict(line.split(":\t", 1) for line in path.read_text().splitlines() if ":\t" in line)
            if fields["State"][0] in ("RD" if int(path.parent.name) == process.pid else "R"):
                return None
            total += int(fields["voluntary_ctxt_switches"])
    return total


def send_signal(process: ProcessIdentity | None, number: signal.Signals) -> bool:
    """Send a signal to a process; return False if it has exited."""
    if process is None or not is_process_alive(process):
        return False
    try:
        os.kill(process.pid, number)
    except ProcessLookupError:
        return False
    return True


def find_cluster_processes(directory: Path) -> Iterator[ProcessIdentity]:
    """Yield the processes whose environment marks them as part of the cluster in ``directory``."""
    wanted = f"{MARKER}={directory}".encode()
    for entry in Path("/proc").iterdir():
        if not entry.name.isdecimal() or int(entry.name) == os.getpid():
            continue
        try:
            environment = (entry / "environ").read_bytes().split(b"\0")
        except OSError:
            continue
        if wanted in environment and (process := identify_process(int(entry.name))) is not None:
            yield process


def wait_for_exit(
    processes: list[ProcessIdentity], timeout_s: float, what: str = ""
) -> list[ProcessIdentity]:
    """Wait up to ``timeout_s`` for processes to exit; return those that have not.

    If ``what`` names what the caller waits for, a long wait is reported on stderr.
    """
    deadline = timeouts.Deadline(timeout_s, what)
    return [process for process in processes if not _wait_for_process_exit(process, deadline)]


def _wait_for_process_exit(process: ProcessIdentity, deadline: timeouts.Deadline) -> bool:
    """Wait for a process to exit; return whether it has."""
    try:
        descriptor = syscalls.pidfd_open(process.pid)
    except ProcessLookupError:
        return True
    try:
        if is_process_alive(process):  # else the PID was reused
            with suppress(TimeoutError):
                deadline.wait_readable(descriptor)
        return not is_process_alive(process)
    finally:
        os.close(descriptor)


def fork(work: Callable[[], int | None]) -> int:
    """Fork a child that runs ``work`` and exits with its result as the exit code; return the PID."""
    pid = os.fork()
    if pid == 0:
        code = 1
        try:
            code = work() or 0
        except BaseException:  # noqa: BLE001 - the child must never return to the caller
            traceback.print_exc()
        finally:
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(code)
    return pid


def port_bind_error(address: str, port: int, kind: str = "tcp") -> OSError | None:
    """Try to bind a "tcp" or "udp" port; return the error, or None if the port is free."""
    with socket.socket(type=socket.SOCK_STREAM if kind == "tcp" else socket.SOCK_DGRAM) as probe:
        if kind == "tcp":  # old connections in TIME_WAIT do not matter
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind((address, port))
        except OSError as error:
            return error
    return None


def describe_port_owner(address: str, port: int, kind: str) -> str:
    """Identify the process that uses a port, for a "port is in use" error message.

    Return a suffix such as ' by "etcd" (pid 12)', or "" if the process cannot be found in /proc.
    """
    raw = "".join(f"{int(part):02X}" for part in reversed(address.split(".")))
    wanted = (f"{raw}:{port:04X}", f"00000000:{port:04X}")
    inodes: set[str] = set()
    try:
        for line in Path(f"/proc/net/{kind}").read_text().splitlines()[1:]:
            fields = line.split()
            if fields[1] in wanted:
                inodes.add(f"socket:[{fields[9]}]")
    except OSError:
        return ""
    for entry in sorted(Path("/proc").glob("[0-9]*/fd/*")):
        try:
            if os.readlink(entry) in inodes:
                pid = entry.parts[2]
                name = Path(f"/proc/{pid}/comm").read_text().strip()
                return f' by "{name}" (pid {pid})'
        except OSError:
            continue
    return ""


ignored_interrupts: set[int] = set()
"""The signals that were ignored during a cleanup, so that the caller can still stop afterwards."""


_replaced_handlers: list[dict[signal.Signals, Any]] = []
"""A stack for all blocks, because those of concurrent tasks end in any order."""


@contextmanager
def ignore_interrupts() -> Iterator[None]:
    """Ignore SIGINT, SIGTERM and SIGHUP in a ``with`` block, so that Ctrl-C cannot interrupt a cleanup.

    The signals that arrive are added to the set ``ignored_interrupts``.
    """
    if threading.current_thread() is not threading.main_thread():
        yield  # only the main thread handles signals
        return
    numbers = (signal.SIGINT, signal.SIGTERM, signal.SIGHUP)
    _replaced_handlers.append(
        {
            number: signal.signal(number, lambda received, _: ignored_interrupts.add(received))
            for number in numbers
            if signal.getsignal(number) is not signal.SIG_IGN  # as SIGHUP under nohup
        }
    )
    try:
        yield
    finally:
        for number, handler in _replaced_handlers.pop().items():
            signal.signal(number, handler)
