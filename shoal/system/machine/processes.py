"""Reads from /proc what the machine's processes are doing."""

import os
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

TICK_S = 1 / os.sysconf("SC_CLK_TCK")
"""The unit of the CPU times in /proc."""


class Usage(NamedTuple):
    """What some processes have used. Even the shortest process has page faults."""

    cpu_s: float = 0.0
    page_faults: int = 0


def children(pid: int) -> list[int]:
    """Return the children of a process (proc_tid_children(5))."""
    try:
        threads = os.listdir(f"/proc/{pid}/task")
        listed = [Path(f"/proc/{pid}/task/{thread}/children").read_bytes() for thread in threads]
    except OSError:
        return []  # the process has just exited
    return list(map(int, b" ".join(listed).split()))


def descendants(pid: int) -> Iterator[int]:
    """Yield the children of a process, their children, and so on."""
    for child in children(pid):
        yield child
        yield from descendants(child)


def cpu_seconds(pid: int) -> float:
    """Return the exact CPU time of a process, as clock_getcpuclockid(3) would. Raises OSError."""
    return time.clock_gettime(~pid << 3 | 2)


def usage_of_reaped_children(pid: int) -> Usage:
    """Return what the children have used for which a process has waited (proc_pid_stat(5))."""
    try:
        fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    except OSError:
        return Usage()
    return Usage((int(fields[13]) + int(fields[14])) * TICK_S, int(fields[8]))


def is_runnable(pid: int) -> bool:
    """Return whether a thread of a process computes, or waits for a processor."""
    return cpu_seconds_if_runnable(pid) is not None


def cpu_seconds_if_runnable(pid: int) -> float | None:
    """Return the CPU time of a process; None if it has no runnable thread (proc_pid_stat(5))."""
    try:
        whole, *threads = (
            file.read_bytes().rpartition(b")")[2].split()
            for file in (Path(f"/proc/{pid}/stat"), *Path(f"/proc/{pid}/task").glob("*/stat"))
        )
    except OSError:
        return None
    if all(fields[0] != b"R" for fields in threads):
        return None
    return (int(whole[11]) + int(whole[12])) * TICK_S
