"""Lets multiprocessing work between threads: ThreadPool, dummy, and its locks, queues and values.

Its real semaphores would block in C, and need /dev/shm, which a jail does not have.
"""

from __future__ import annotations

from typing import Any

from ..link.simulation import Clock
from ..support.after_import import patch_after_import
from ..threads.scheduler import Thread, Threads, count_busy_poll_if_threaded, wait_for
from ..virtual_fds.descriptors import raise_unsupported

RECURSIVE_MUTEX = 0


class SemLock:
    """Replaces _multiprocessing.SemLock."""

    SEM_VALUE_MAX = (1 << 31) - 1
    handle = 0
    name = None
    """With a name, multiprocessing would start its resource tracker process to unlink the semaphore."""

    def __init__(self, kind: int, value: int, maxvalue: int, name: str, unlink: bool) -> None:
        self.kind, self.maxvalue = kind, maxvalue
        self._value = value
        self._taken = 0
        self._owner: Thread | None = None

    def acquire(self, block: bool = True, timeout: float | None = None) -> bool:
        count_busy_poll_if_threaded()
        if self.kind == RECURSIVE_MUTEX and self._is_mine():
            self._taken += 1
            return True
        until = None if timeout is None else Clock.now + timeout
        if not self._value and not (block and wait_for(until, lambda: self._value)):
            return False
        self._value -= 1
        self._taken += 1
        self._owner = Threads.current
        return True

    def release(self) -> None:
        if self.kind == RECURSIVE_MUTEX:
            if not self._is_mine():
                raise AssertionError("attempt to release recursive lock not owned by thread")
            if self._taken > 1:
                self._taken -= 1
                return
        elif self._value >= self.maxvalue:
            raise ValueError("semaphore or lock released too many times")
        self._value += 1
        self._taken -= 1

    def __enter__(self) -> bool:
        return self.acquire()

    def __exit__(self, *_: object) -> None:
        self.release()

    def _count(self) -> int:
        return self._taken

    def _is_mine(self) -> bool:
        return self._taken > 0 and self._owner is Threads.current

    def _get_value(self) -> int:
        count_busy_poll_if_threaded()
        return self._value

    def _is_zero(self) -> bool:
        return not self._get_value()


def _refuse_shared_memory(*_: Any, **__: Any) -> None:
    raise_unsupported("a program here cannot start other processes, and shares no memory with any")


def install() -> None:
    """Replace the parts of multiprocessing that are in C."""
    patch_after_import("_multiprocessing", lambda module: setattr(module, "SemLock", SemLock))
    patch_after_import("_posixshmem", lambda module: setattr(module, "shm_open", _refuse_shared_memory))
    patch_after_import("multiprocessing.heap", lambda module: setattr(module.Arena, "_dir_candidates", []))
