"""Reads how many more processes, namespaces and open files the kernel grants to this process's user."""

import os
import resource
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from shoal.system.linux.namespaces import read_proc_file
from shoal.system.linux.root_advice import change_kernel
from shoal.system.machine import room


class Headroom(NamedTuple):
    """How much one limit leaves, and how to get more."""

    free: int
    limit: str
    remedy: str


def thread_headrooms(wanted: int) -> Iterator[Headroom]:
    """Yield what each limit on processes and threads leaves. It may leave out those that leave ``wanted``."""
    running = int(read_proc_file("/proc/loadavg").partition("/")[2].partition(" ")[0] or 0)
    for name in ("pid_max", "threads-max"):
        if (limit := read_proc_file(f"/proc/sys/kernel/{name}")).isdecimal():
            yield _sysctl_headroom(f"kernel.{name}", int(limit) - running, int(limit) + wanted)
    for group in room.control_groups("pids"):
        limit, used = (read_proc_file(f"{group}/pids.{name}") for name in ("max", "current"))
        if limit.isdecimal() and used.isdecimal():
            remedy = "raise that limit, which is TasksMax in systemd and --pids-limit in Docker"
            yield Headroom(int(limit) - int(used), f"{group}/pids.max", remedy)
    soft, _ = resource.getrlimit(resource.RLIMIT_NPROC)
    if os.geteuid() and soft != resource.RLIM_INFINITY and soft - running < wanted:
        yield Headroom(soft - _count_own_threads(), '"ulimit -u"', "raise that limit")


def namespace_headroom(kind: str, wanted: int) -> Headroom | None:
    """Return the limit on namespaces of a kind, such as "net"; None if they are off, or have no limit."""
    limit = read_proc_file(f"/proc/sys/user/max_{kind}_namespaces")
    if not limit.isdecimal() or int(limit) == 0:
        return None
    return _sysctl_headroom(f"user.max_{kind}_namespaces", int(limit), int(limit) + wanted)


def open_file_headroom() -> Headroom:
    """Return how many files a process may open after it has raised its soft limit."""
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    return Headroom(hard, '"ulimit -Hn"', "raise that limit")


def _sysctl_headroom(name: str, free: int, enough: int) -> Headroom:
    return Headroom(free, name, change_kernel(f"sysctl {name}={enough}"))


def _count_own_threads() -> int:
    count = 0
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has ended
            if process.stat().st_uid == os.getuid():
                count += len(os.listdir(process / "task"))
    return count
