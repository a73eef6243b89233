"""Replaces threads. They are real, but only one runs at a time, and a seeded rng picks which.

A thread runs until it waits: for a lock, a socket or a time. Then a runnable one takes over. If there is
none, the program calls the simulation, and blocks until there is an event. Locks are in locks.py.

threading, queue and concurrent.futures use the functions of _thread, so they need no change.
"""

from __future__ import annotations

import _imp
import _random
import _thread
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from ..link import simulation
from ..link.simulation import Clock
from .thread_errors import report_uncaught_exception

BUSY_POLLS_MAX = 2000
"""After this many non-blocking polls of clocks or sockets, time advances by TICK_S, so busy waits end."""
TICK_S = 0.001
SWITCH_INTERVAL_S = 1000.0
"""So long that CPython never preempts a thread. Threads switch only where they wait."""
POLL_S = 0.01
"""The polling interval for state that another process can change: file locks and named pipes."""
LARGE_STACKS_MAX, SMALL_STACK_BYTES = 32, 2 << 20
"""Threads beyond this number get small stacks. Otherwise 128 would use up a program's memory limit."""

_allocate_lock, _start_new_thread = _thread.allocate_lock, _thread.start_new_thread
_real_sentinel: Any = getattr(_thread, "_set_sentinel", None)
"""Returns a lock that is released when the real thread has exited (until Python 3.12)."""
_start_joinable_thread: Any = getattr(_thread, "start_joinable_thread", None)
_thread_handle: Any = getattr(_thread, "_ThreadHandle", None)


class Thread:
    """The scheduler's record of one thread: its ID, and the condition or time that it waits for.

    While other threads run, the thread is blocked on its real lock ``turn``.
    """

    __slots__ = ("condition", "ident", "is_in_c", "sentinel", "turn", "until", "value")
    last_ident = 1

    def __init__(self) -> None:
        Thread.last_ident += 1
        self.ident = Thread.last_ident
        """A deterministic thread ID. The real one differs from run to run."""
        self.turn = _allocate_lock()
        self.turn.acquire()
        self.until: float | None = None
        self.condition: Callable[[], Any] | None = None
        self.value: Any = None
        self.sentinel: Any = None
        """A lock that is released when the thread ends."""
        self.is_in_c = False
        """Whether the thread is inside a callback from a C library."""


class _SchedulerState:
    """The global state of the thread scheduler."""

    def __init__(self) -> None:
        self.main = self.current = Thread()
        self.waiting: dict[Thread, None] = {}
        self.polled: set[object] = set()
        """The files that must be polled, because another process can make them ready."""
        self.rng = _random.Random(0)
        self.busy_polls = 0
        self.ticks = 0
        """How many ticks of TICK_S have passed in busy waits."""
        self.ended: Callable[[], object] | None = None
        """If the previous thread has finished, a function that waits until its real thread has exited."""
        self.handle_signals: Callable[[], None] = lambda: None


Threads = _SchedulerState()
"""The scheduler. It is an instance, since writing to a class attribute clears Python's type caches."""


def wait_for(until: float | None = None, condition: Callable[[], Any] | None = None) -> Any:
    """Wait until a condition holds, and return its value; None if the time ``until`` comes first.

    Signals are handled meanwhile, in the main thread (PEP 475); their handlers may raise.
    """
    if simulation.connection < 0:
        return condition and condition()
    thread = Threads.current
    thread.until, thread.condition = until, condition
    Threads.waiting[thread] = None
    while True:
        _switch_thread(thread)
        if thread is Threads.main and simulation.signals and not thread.is_in_c:
            Threads.waiting.pop(thread, None)
            Threads.handle_signals()
            # The handler may have called wait_for too, and overwritten these.
            thread.until, thread.condition = until, condition
            thread.value = condition() if condition is not None else None
            if not thread.value and not (until is not None and until <= Clock.now):
                Threads.waiting[thread] = None
                continue
        return thread.value


def count_busy_poll(count: int = 1) -> None:
    """Count non-blocking calls, such as reading the clock, in order to detect a busy loop.

    After too many of them, the thread sleeps for a virtual millisecond. Otherwise virtual time would never
    advance, and the loop would never end.
    """
    Threads.busy_polls += count
    if Threads.busy_polls > BUSY_POLLS_MAX and simulation.connection >= 0:
        # Do not switch in a finalizer of a thread that already waits, or under the real import lock.
        if Threads.current in Threads.waiting or _imp.lock_held():
            return
        Threads.ticks += 1
        wait_for(Clock.now + TICK_S)


def count_busy_poll_if_threaded() -> None:
    """Count a non-blocking check of a lock or thread, so that a busy loop on it lets other threads run.

    Does nothing if the program has only one thread.
    """
    if Threads.waiting:
        count_busy_poll()


@contextmanager
def defer_signal_handlers() -> Iterator[None]:
    """Defer signal handlers during a callback from C, where their exceptions would be lost."""
    thread = Threads.current
    before, thread.is_in_c = thread.is_in_c, True
    try:
        yield
    finally:
        thread.is_in_c = before


def _switch_thread(thread: Thread | None) -> None:
    """Hand control to the next runnable thread, and block until the calling ``thread`` is picked again.

    A thread that is exiting passes None, and does not block.
    """
    chosen = _pick_next_thread()
    del Threads.waiting[chosen]
    if chosen is thread:
        return
    Threads.current = chosen
    chosen.turn.release()
    if thread is not None:
        _wait_until_scheduled(thread)


def _wait_until_scheduled(thread: Thread) -> None:
    """Block until the scheduler lets ``thread`` run.

    If the previous thread has just finished, also wait until its OS thread has exited. Otherwise the two
    threads would use the allocator concurrently, and memory addresses would differ between runs.
    """
    thread.turn.acquire()
    if Threads.ended is not None:
        ended, Threads.ended = Threads.ended, None
        ended()


def _pick_next_thread() -> Thread:
    """Pick a runnable thread with the seeded rng. If all threads are blocked, let virtual time advance."""
    Threads.busy_polls += 1
    if Threads.busy_polls > BUSY_POLLS_MAX:
        Threads.busy_polls = 0
        simulation.wait(Clock.now + TICK_S)
    while True:
        now, runnable = Clock.now, []
        until = Clock.alarm
        if until is not None and until <= now:
            simulation.signals.append(14)
            Clock.alarm = until = None
        for thread in Threads.waiting:
            condition, due = thread.condition, thread.until
            thread.value = value = None if condition is None else condition()
            if (
                value
                or (due is not None and due <= now)
                or (simulation.signals and thread is Threads.main and not thread.is_in_c)
            ):
                runnable.append(thread)
            elif due is not None and (until is None or due < until):
                until = due
        if len(runnable) == 1:
            return runnable[0]
        if runnable:
            return runnable[int(Threads.rng.random() * len(runnable))]
        Threads.busy_polls = 0
        if Threads.polled and (until is None or until > now + POLL_S):
            until = now + POLL_S
        simulation.wait(until)


def start_new_thread(
    function: Callable[..., object], args: tuple[Any, ...], kwargs: dict[str, Any] | None = None
) -> int:
    """Replace _thread.start_new_thread. The new thread first runs when this one waits or is preempted."""
    if not callable(function):
        raise TypeError("first arg must be callable")
    thread = Thread()
    thread.until = Clock.now

    def run() -> None:
        begun.release()
        gone = _real_sentinel().acquire if _real_sentinel is not None else handles[0].join
        _wait_until_scheduled(thread)
        try:
            function(*args, **(kwargs or {}))
        except SystemExit:
            pass
        except BaseException:  # noqa: BLE001 - as in C, a thread that fails ends alone
            report_uncaught_exception(function)
        if thread.sentinel is not None:
            thread.sentinel._is_held = False
        Threads.ended = gone
        _switch_thread(None)

    handles: list[Any] = []
    begun = _allocate_lock()
    begun.acquire()
    chosen_bytes = _thread.stack_size()
    _thread.stack_size(chosen_bytes or (SMALL_STACK_BYTES if len(Threads.waiting) >= LARGE_STACKS_MAX else 0))
    try:
        if _real_sentinel is not None:
            _start_new_thread(run, ())
        else:
            handles.append(_thread_handle())
            _start_joinable_thread(run, handle=handles[0], daemon=True)
    except RuntimeError as error:
        limit = f"shoal: the program has {len(Threads.waiting) + 1} threads, and its jail permits no more"
        raise RuntimeError(f"{error} ({limit})") from None
    finally:
        _thread.stack_size(chosen_bytes)
    Threads.waiting[thread] = None
    begun.acquire()
    return thread.ident


def _current_thread_id() -> int:
    """Replace _thread.get_ident: return the current thread's deterministic ID."""
    return Threads.current.ident


class ThreadHandle:
    """Replaces _thread._ThreadHandle (Python 3.13 and later)."""

    running: dict[ThreadHandle, None] = {}  # noqa: RUF012 - one program, one table
    """The handles of the non-daemon threads, which the program joins before it exits."""

    def __init__(self, ident: int | None = None) -> None:
        self.ident = ident
        self.is_started = ident is not None
        self._is_done = False
        self._thread: Thread | None = None

    def is_done(self) -> bool:
        """Whether the thread has ended."""
        count_busy_poll_if_threaded()
        return self._is_done

    def _set_done(self) -> None:
        if not self.is_started:
            raise RuntimeError("thread not started")
        self._is_done = True
        ThreadHandle.running.pop(self, None)

    def join(self, timeout: float | None = None) -> None:
        """Wait until the thread has ended."""
        if not self.is_started:
            raise RuntimeError("thread not started")
        if self._thread is Threads.current:
            raise RuntimeError("Cannot join current thread")
        wait_for(None if timeout is None or timeout < 0 else Clock.now + timeout, lambda: self._is_done)


def start_joinable_thread(
    function: Callable[[], object], handle: ThreadHandle | None = None, daemon: bool = True
) -> ThreadHandle:
    """Replace _thread.start_joinable_thread (Python 3.13 and later)."""
    handle = handle or ThreadHandle()
    if handle.is_started:
        raise RuntimeError("thread already started")
    handle.is_started = True

    def run() -> None:
        handle.ident = _current_thread_id()
        handle._thread = Threads.current
        try:
            function()
        finally:
            handle._set_done()

    start_new_thread(run, ())
    if not daemon:
        ThreadHandle.running[handle] = None
    return handle


def join_non_daemon_threads() -> None:
    """Wait for all non-daemon threads."""
    while ThreadHandle.running:
        next(iter(ThreadHandle.running)).join()


def install() -> None:
    """Patch _thread so that the seeded scheduler runs all threads. Call this before importing threading."""
    if "threading" in sys.modules:
        raise RuntimeError("threading was imported before the shim: its threads would run on real time")
    _thread.start_new_thread = _thread.start_new = start_new_thread
    replaced: dict[str, object] = {}
    sys.setswitchinterval(SWITCH_INTERVAL_S)
    Threads.main.ident = _thread.get_ident()
    _thread.get_ident = _thread.get_native_id = _current_thread_id
    if hasattr(_thread, "start_joinable_thread"):
        replaced = {
            "_get_main_thread_ident": lambda: Threads.main.ident,
            "start_joinable_thread": start_joinable_thread,
            "_ThreadHandle": ThreadHandle,
            "_make_thread_handle": ThreadHandle,
            "_shutdown": join_non_daemon_threads,
        }
    for name, value in replaced.items():
        setattr(_thread, name, value)
    sys.modules["_queue"] = None  # type: ignore[assignment]  # its SimpleQueue blocks in C (locks.py)
