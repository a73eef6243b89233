"""Reads the CPU time of a tree of processes. It imports only the standard library: both versions use it."""

import ctypes
import os
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

PR_SET_CHILD_SUBREAPER = 36


def adopt_orphans() -> None:
    """Keep processes in this one's tree when their parent ends without waiting for them (prctl(2))."""
    if ctypes.CDLL(None, use_errno=True).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0):
        raise OSError(ctypes.get_errno(), "cannot become a subreaper")


def tree(pid: int) -> Iterator[int]:
    """Yield a process and its descendants."""
    yield pid
    for thread in Path(f"/proc/{pid}/task").iterdir():
        for child in (thread / "children").read_text().split():
            yield from tree(int(child))


def process_s(pid: int, *, with_reaped: bool = True) -> float:
    """Return the user and system time of a process, and of the children that it has waited for."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()  # proc_pid_stat(5)
    return sum(map(int, fields[11 : 15 if with_reaped else 13])) / os.sysconf("SC_CLK_TCK")


def tree_s(pid: int) -> float:
    """Return the CPU time of a process and its descendants, living or not."""
    while True:
        os.kill(pid, 0)
        with suppress(FileNotFoundError, ProcessLookupError):  # one has ended, and counts for its parent now
            return sum(map(process_s, tree(pid)))


def spent_s(work: Callable[[], object]) -> float:
    """Return the CPU time that this process and its descendants spend during ``work``."""
    before = tree_s(os.getpid())
    work()
    return tree_s(os.getpid()) - before
