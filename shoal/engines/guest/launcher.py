"""Starts the guest kernel in a jail, and kills it when Shoal exits.

It runs as `python -m shoal.engines.guest.launcher SETTINGS`.

The kernel's fast mode intercepts system calls with seccomp, and a guest program could then take over the
kernel. So without a jail, the slower safe mode (ptrace) is used.

SETTINGS is JSON. If it lists no file descriptors, the launcher only tests whether it can create a jail.
"""

import fcntl
import json
import os
import select
import signal
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from shoal.system.linux import crun, jail, syscalls
from shoal.system.linux.rlimits import Limits

FIRST = 3
"""The number of the first file descriptor that the guest kernel inherits.

The two pipes for talking to Shoal come first, followed by the archives.
"""
PROCESSES_MAX = 16_384
"""The jail's process limit. Each address space in the guest takes one process on the real machine."""
RANDOM_ADDRESSES = (
    "this machine forbids fixed addresses, without which no run repeats. "
    "If it is a container, start it with --security-opt seccomp=unconfined"
)
ARGUMENTS = (
    *("seeded", "time-travel=inf-cpu", "rootfstype=tmpfs"),
    *("uml_dir=/dev/null", "umid=guest", "con=null", "quiet", "noreboot"),
    "panic=-1",
)


def main(settings: dict[str, Any]) -> None:
    """Start the guest kernel and wait for it to exit. Kill it if Shoal closes its pipe to the guest."""
    kernel = _renumber_descriptors(settings["descriptors"])
    if settings["way"] == "crun":
        sys.exit(_relaunch_through_crun(settings, kernel))
    _pin_to_processor(settings["place"])
    template = _prepare_jail(settings) if settings["way"] == "itself" else None
    child = jail.fork(template) if template else os.fork()
    if child == 0:
        if template:
            _enter_jail(template, settings, kernel)
        if not settings["descriptors"]:
            os._exit(0)
        syscalls.set_parent_death_signal()
        if not syscalls.disable_aslr():
            sys.exit(RANDOM_ADDRESSES)
        mode = ["seccomp=on"] if template and settings["is_fast"] else []
        hidden = [] if settings["shared"] else ["hostfs=/dev/null"]
        date = f"time-travel-start={settings['date'] * 10**9}"
        os.set_inheritable(kernel, False)
        # User-mode Linux finds the top of its stack by a variable other than PATH.
        arguments = ["linux", f"mem={settings['memory_mb']}M", *mode, *hidden, date, *ARGUMENTS]
        os.execve(kernel, arguments, {"LC_ALL": "C"})  # noqa: S606 - no shell
    if not settings["descriptors"]:
        sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
    os.close(FIRST + 1)
    poll = select.poll()
    poll.register(FIRST, select.POLLHUP)
    poll.register(syscalls.pidfd_open(child), select.POLLIN)
    poll.poll()
    os.kill(child, signal.SIGKILL)
    os.waitpid(child, 0)


def _relaunch_through_crun(settings: dict[str, Any], last: int) -> int:
    """Run this launcher again under crun, and return its exit code.

    On Ubuntu 24.04, AppArmor lets crun create namespaces, but not Python. The new process inherits the file
    descriptors up to ``last``.
    """
    descriptors = list(range(FIRST, last + 1))
    again = [*sys.orig_argv[:-1], json.dumps({**settings, "way": "itself", "descriptors": descriptors})]
    with tempfile.TemporaryDirectory(prefix="crun-", dir=settings["place"]) as folder:
        command = crun.command_as_user(Path(folder, "bundle"), again, os.environ, last)
        return subprocess.run(command, pass_fds=descriptors, check=False).returncode  # noqa: S603 - this module


def _pin_to_processor(place: str) -> None:
    """Pin this process to one CPU, because moving a guest kernel between CPUs is slow.

    A CPU that no other guest uses is preferred. Guests claim their CPUs with lock files in the folder
    ``place``.
    """
    chosen = syscalls.current_processor()
    for number in (chosen, *sorted(os.sched_getaffinity(0))):
        lock = os.open(f"{place}/processor-{number}", os.O_WRONLY | os.O_CREAT, 0o600)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)  # until this process ends
        except BlockingIOError:
            os.close(lock)
        else:
            chosen = number
            break
    os.sched_setaffinity(0, {chosen})


def _renumber_descriptors(descriptors: list[int]) -> int:
    """Move the file descriptors to the numbers 3, 4, 5 and so on, and return the highest new number."""
    copies = [fcntl.fcntl(fd, fcntl.F_DUPFD_CLOEXEC, FIRST + len(descriptors)) for fd in descriptors]
    for fd in descriptors:
        os.close(fd)
    for number, copy in enumerate(copies, FIRST):
        os.dup2(copy, number)
        os.close(copy)
    return FIRST + len(descriptors) - 1


def _prepare_jail(settings: dict[str, Any]) -> jail.JailTemplate:
    """Become PID 1 of new namespaces, and prepare the mounts from which the kernel's jail is built.

    The mounts are invisible outside these namespaces.
    """
    jail.unshare()
    template = jail.prepare_mounts_shared_by_jails(f"{settings['place']}/template", settings["shared"])
    jail.mount_limited_tmpfs(f"{settings['place']}/root", 1 << 20, 1000, os.geteuid() or jail.NOBODY)
    return template


def _enter_jail(template: jail.JailTemplate, settings: dict[str, Any], last: int) -> None:
    memory = (settings["memory_mb"] + 1024) << 20  # the kernel adds a gap of its own
    limits = Limits(memory, memory, 4 * PROCESSES_MAX, PROCESSES_MAX, 1 << 31, counts_addresses=False)
    jail.enter(
        template, jail.Jail(f"{settings['place']}/root", "guest", limits=limits), range(FIRST, last + 1)
    )


if __name__ == "__main__":
    try:
        main(json.loads(sys.argv[1]))
    except OSError as error:
        sys.exit(str(error))
