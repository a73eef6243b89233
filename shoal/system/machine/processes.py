"""Reads from /proc what the machine's processes are doing."""

import os
from collections.abc import Iterator
from pathlib import Path


def descendants(pid: int) -> Iterator[int]:
    """Yield the children of a process, their children, and so on (proc_tid_children(5))."""
    try:
        listed = [file.read_text() for file in Path(f"/proc/{pid}/task").glob("*/children")]
    except OSError:
        return  # the process has just exited
    for child in map(int, " ".join(listed).split()):
        yield child
        yield from descendants(child)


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
    return (int(whole[11]) + int(whole[12])) / os.sysconf("SC_CLK_TCK")
