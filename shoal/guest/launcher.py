"""Starts the guest kernel in a jail, and ends it with Shoal: python -m shoal.guest.launcher SETTINGS.

Its fast mode lets a program of the guest take the kernel over. So without a jail, the safe mode is used.
Without descriptors, it only tries to make the jail (modes.py).
"""

from __future__ import annotations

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

from shoal.linux import crun, jail, syscalls
from shoal.linux.rlimits import Limits

FIRST = 3
"""The kernel finds the plan, the pipe to the host and the archives from this descriptor on."""
PROCESSES_MAX = 16_384
"""Each address space of the guest is a process of the host."""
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
    """Run the kernel until it ends, or until the pipe from the host is closed."""
    kernel = _renumber(settings["descriptors"])
    if settings["way"] == "crun":
        sys.exit(_through_crun(settings, kernel))
    _take_processor(settings["place"])
    template = _prepare(settings) if settings["way"] == "itself" else None
    child = jail.fork(template) if template else os.fork()
    if child == 0:
        if template:
            _enter(template, settings, kernel)
        if not settings["descriptors"]:
            os._exit(0)
        syscalls.end_with_parent()
        if not syscalls.fix_addresses():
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


def _through_crun(settings: dict[str, Any], last: int) -> int:
    """Start this launcher again where it may make namespaces, as Ubuntu 24.04 needs. Return its exit code."""
    descriptors = list(range(FIRST, last + 1))
    again = [*sys.orig_argv[:-1], json.dumps({**settings, "way": "itself", "descriptors": descriptors})]
    with tempfile.TemporaryDirectory(prefix="crun-", dir=settings["place"]) as folder:
        command = crun.as_user(Path(folder, "bundle"), again, os.environ, last)
        return subprocess.run(command, pass_fds=descriptors, check=False).returncode  # noqa: S603 - this module


def _take_processor(place: str) -> None:
    """Stay on one processor, if possible a free one. Only one thread runs, and moving it is slow."""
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


def _renumber(descriptors: list[int]) -> int:
    """Give the descriptors the numbers from FIRST on, and return the last."""
    copies = [fcntl.fcntl(one, fcntl.F_DUPFD_CLOEXEC, FIRST + len(descriptors)) for one in descriptors]
    for one in descriptors:
        os.close(one)
    for number, copy in enumerate(copies, FIRST):
        os.dup2(copy, number)
        os.close(copy)
    return FIRST + len(descriptors) - 1


def _prepare(settings: dict[str, Any]) -> jail.Template:
    """Continue as process 1 of new namespaces. Their mounts cover an empty folder, and leave it empty."""
    jail.unshare()
    template = jail.prepare(f"{settings['place']}/template", settings["shared"])
    jail.make_disk(f"{settings['place']}/root", 1 << 20, 1000, os.geteuid() or jail.NOBODY)
    return template


def _enter(template: jail.Template, settings: dict[str, Any], last: int) -> None:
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
