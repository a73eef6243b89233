"""Replaces the process functions of os: a program is PID 1 of its container, and cannot start processes."""

from __future__ import annotations

import _posixsubprocess
import os
from contextlib import suppress
from typing import Any

from ..link import simulation
from ..virtual_fds.descriptors import raise_unsupported

ABORTED_CODE = 134
SPAWN_FUNCTIONS = ("fork", "forkpty", "posix_spawn", "posix_spawnp", "system", "execv", "execve")


def _refuse_new_process(*_: Any, **__: Any) -> None:
    raise_unsupported("a program here cannot start other processes")


def _exit(status: int) -> None:
    """Replace os._exit: report the exit code to the simulation, which kills the process."""
    simulation.exit_program(status)


def install() -> None:
    """Patch os to report a single CPU and to lack sendfile, and keep subprocess from starting processes.

    Call this before the module subprocess is imported.
    """
    _posixsubprocess.fork_exec = _refuse_new_process  # type: ignore[assignment]
    os.cpu_count = lambda: 1
    if hasattr(os, "sched_getaffinity"):
        os.sched_getaffinity = lambda pid: {0}
    if hasattr(os, "process_cpu_count"):
        os.process_cpu_count = lambda: 1
    if hasattr(os, "sendfile"):
        del os.sendfile  # programs then fall back to read and send


def patch_process_functions() -> None:
    """Patch os so that the program appears as PID 1, cannot fork or exec, and reports its exit.

    Call this in the program's own process, after it has been forked.
    """
    with suppress(OSError):  # it only saves time: a woken thread would preempt the one that holds the GIL
        os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))
    for name in SPAWN_FUNCTIONS:
        setattr(os, name, _refuse_new_process)
    os._exit = _exit  # type: ignore[assignment]
    os.abort = lambda: _exit(ABORTED_CODE)  # type: ignore[assignment,return-value]
    os.getpid = lambda: 1
    os.getppid = lambda: 0
