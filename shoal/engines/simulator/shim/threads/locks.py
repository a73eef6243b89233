"""Replaces the locks of _thread, and queue.SimpleQueue, with versions that wait on virtual time.

Using them sometimes switches to another thread, as the seed decides. This exposes code that relies on a
particular order of threads.
"""

from __future__ import annotations

import _thread
import sys
from collections import deque
from types import GenericAlias
from typing import Any

from ..link.simulation import Clock
from .scheduler import Thread, Threads, count_busy_poll, count_busy_poll_if_threaded, wait_for

PREEMPT_PROBABILITY = 0.05
"""The probability that a thread yields to others before it acquires a free lock."""


class Lock:
    """Replaces _thread.lock with a lock that waits on virtual time.

    The class reports "_thread" as its ``__module__``, because the trio library checks that attribute.
    """

    __module__ = "_thread"
    __slots__ = ("__weakref__", "_is_held")

    def __init__(self) -> None:
        self._is_held = False

    def __repr__(self) -> str:
        state = "locked" if self._is_held else "unlocked"
        return f"<{state} _thread.lock object at {id(self):#x}>"

    def _is_free(self) -> bool:
        return not self._is_held

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        """Acquire the lock, waiting on virtual time.

        To expose races, the scheduler sometimes lets another thread run first, even if the lock is free.
        """
        if timeout != -1:
            if not blocking:
                raise ValueError("can't specify a timeout for a non-blocking call")
            if timeout < 0:
                raise ValueError("timeout value must be a non-negative number")
            if timeout > _thread.TIMEOUT_MAX:
                raise OverflowError("timeout value is too large")
        if Threads.waiting:
            count_busy_poll()
            if blocking and not self._is_held and Threads.rng.random() < PREEMPT_PROBABILITY:
                wait_for(None, self._is_free)
        if self._is_held and not (
            blocking and wait_for(None if timeout < 0 else Clock.now + timeout, self._is_free)
        ):
            return False
        self._is_held = True
        return True

    def release(self) -> None:
        if not self._is_held:
            raise RuntimeError("release unlocked lock")
        self._is_held = False

    def locked(self) -> bool:
        count_busy_poll_if_threaded()
        return self._is_held

    def __exit__(self, *_: object) -> None:
        self.release()

    def _at_fork_reinit(self) -> None:
        self._is_held = False

    __enter__ = acquire
    acquire_lock, release_lock, locked_lock = acquire, release, locked


class RLock:
    """Replaces _thread.RLock."""

    __module__ = "_thread"
    __slots__ = ("__weakref__", "_count", "_lock", "_owner")

    def __init__(self) -> None:
        self._lock = Lock()
        self._owner: Thread | None = None
        self._count = 0

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        if self._owner is Threads.current:
            self._count += 1
            return True
        if not self._lock.acquire(blocking, timeout):
            return False
        self._owner, self._count = Threads.current, 1
        return True

    def release(self) -> None:
        if self._owner is not Threads.current:
            raise RuntimeError("cannot release un-acquired lock")
        self._count -= 1
        if not self._count:
            self._owner = None
            self._lock._is_held = False

    def locked(self) -> bool:
        return self._lock.locked()

    __enter__ = acquire

    def __exit__(self, *_: object) -> None:
        self.release()

    def _is_owned(self) -> bool:
        return self._owner is Threads.current

    def _recursion_count(self) -> int:
        return self._count if self._is_owned() else 0

    def _release_save(self) -> tuple[int, Thread | None]:
        if not self._count:
            raise RuntimeError("cannot release un-acquired lock")
        state = self._count, self._owner
        self._count, self._owner = 0, None
        self._lock.release()
        return state

    def _acquire_restore(self, state: tuple[int, Thread | None]) -> None:
        self._lock.acquire()
        self._count, self._owner = state

    def _at_fork_reinit(self) -> None:
        self.__init__()  # type: ignore[misc]  # as after a fork: nobody holds it


def _set_sentinel() -> Lock:
    """Replace _thread._set_sentinel: return a lock that is released when the calling thread ends.

    Only Python 3.12 and earlier use this function.
    """
    Threads.current.sentinel = lock = Lock()
    return lock


class SimpleQueue:
    """Replaces queue.SimpleQueue, through which thread pools pass their work.

    The standard C version would block the whole process, and the standard Python version is slow. This
    version sometimes switches to another thread, to expose races.
    """

    __class_getitem__ = classmethod(GenericAlias)  # type: ignore[var-annotated]

    def __init__(self) -> None:
        self._items: deque[Any] = deque()

    def put(self, item: Any, block: bool = True, timeout: float | None = None) -> None:
        _maybe_switch_thread()
        self._items.append(item)

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        if block and timeout is not None and timeout < 0:
            raise ValueError("'timeout' must be a non-negative number")
        _maybe_switch_thread()
        if block and not self._items:
            wait_for(None if timeout is None else Clock.now + timeout, self._items.__len__)
        if not self._items:
            raise sys.modules["queue"].Empty
        return self._items.popleft()

    def put_nowait(self, item: Any) -> None:
        self.put(item)

    def get_nowait(self) -> Any:
        return self.get(block=False)

    def empty(self) -> bool:
        return not self.qsize()

    def qsize(self) -> int:
        count_busy_poll_if_threaded()
        return len(self._items)


def _maybe_switch_thread() -> None:
    """Let another thread run, if the seeded rng so decides.

    The call also counts toward busy-loop detection.
    """
    if Threads.waiting:
        count_busy_poll()
        # A finalizer may put an item while its thread waits.
        if Threads.rng.random() < PREEMPT_PROBABILITY and Threads.current not in Threads.waiting:
            wait_for(Clock.now)


def install() -> None:
    """Replace the locks of _thread. Call this before importing any module that creates locks."""
    _thread.allocate_lock = _thread.allocate = _thread.LockType = Lock  # type: ignore[assignment]
    _thread.RLock = RLock  # type: ignore[misc,assignment]
    if hasattr(_thread, "start_joinable_thread"):
        vars(_thread).update(lock=Lock, Lock=Lock)  # pickle looks for a class by its name
    else:
        vars(_thread)["_set_sentinel"] = _set_sentinel


def patch_queue_and_event() -> None:
    """Replace queue.SimpleQueue, and patch threading.Event.is_set to detect busy loops.

    Otherwise a thread that spins on is_set would never let other threads run.
    """
    import queue
    import threading

    is_set = threading.Event.is_set

    def poll(event: threading.Event) -> bool:
        count_busy_poll_if_threaded()
        return is_set(event)

    threading.Event.is_set = poll  # type: ignore[method-assign,assignment]
    queue.SimpleQueue = SimpleQueue  # type: ignore[misc,assignment]
