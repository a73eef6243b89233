"""What a program can say about processes: it is process 1 of its container, and starts no others."""

from __future__ import annotations

import _posixsubprocess
import os
from typing import Any

from . import simulation
from .descriptors import refuse

ABORTED_CODE = 134
SPAWN_FUNCTIONS = ("fork", "forkpty", "posix_spawn", "posix_spawnp", "system", "execv", "execve")


def _refuse_to_start(*_: Any, **__: Any) -> None:
    refuse("a program here cannot start other processes")


def _exit(status: int) -> None:
    """See os._exit."""
    simulation.end(status)


def install() -> None:
    """Replace what tells about processors, and what subprocess takes when it is imported."""
    _posixsubprocess.fork_exec = _refuse_to_start  # type: ignore[assignment]
    os.cpu_count = lambda: 1
    if hasattr(os, "sched_getaffinity"):
        os.sched_getaffinity = lambda pid: {0}
    if hasattr(os, "process_cpu_count"):
        os.process_cpu_count = lambda: 1
    if hasattr(os, "sendfile"):
        del os.sendfile  # programs then send files by read and send


def begin() -> None:
    """This process is a program now: it starts no others."""
    for name in SPAWN_FUNCTIONS:
        setattr(os, name, _refuse_to_start)
    os._exit = _exit  # type: ignore[assignment]
    os.abort = lambda: _exit(ABORTED_CODE)  # type: ignore[assignment,return-value]
    os.getpid = lambda: 1
    os.getppid = lambda: 0
