"""Replaces time and datetime.now. The clock is that of the container's host, with its faults."""

from __future__ import annotations

import errno
import os
import time
from collections.abc import Callable
from typing import Any

from .c_types import replace_methods
from .simulation import Clock
from .threads import count_poll, wait_for

NANOSECONDS = 1_000_000_000
WALL_CLOCKS = (0, 5, 8, 11)
"""CLOCK_REALTIME, CLOCK_REALTIME_COARSE, CLOCK_REALTIME_ALARM and CLOCK_TAI."""


def monotonic() -> float:
    """See time.monotonic."""
    count_poll()
    return Clock.now


def wall() -> float:
    """See time.time."""
    count_poll()
    return Clock.wall


def sleep(seconds: float) -> None:
    """See time.sleep."""
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    wait_for(Clock.now + seconds)


def in_nanoseconds(seconds: float) -> int:
    """Convert a time. One multiplication would change its last digits."""
    whole, rest = divmod(seconds, 1)
    return int(whole) * NANOSECONDS + round(rest * NANOSECONDS)


def _in_nanoseconds(clock: Callable[[], float]) -> Callable[[], int]:
    return lambda: in_nanoseconds(clock())


def _of_now(function: Callable[[float], Any]) -> Callable[..., Any]:
    """A function of time that takes seconds since 1970, or nothing for the present."""
    return lambda seconds=None: function(wall() if seconds is None else seconds)


def _gettime(clock: int) -> float:
    return wall() if clock in WALL_CLOCKS else monotonic()


def _refuse_to_set(clock: int, value: float) -> None:
    """See time.clock_settime: containers may not set the clock of their host."""
    raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))


def install() -> None:
    """Replace the functions of time."""
    strftime, asctime = time.strftime, time.asctime
    time.time = wall
    time.time_ns = _in_nanoseconds(wall)
    for name in ("monotonic", "perf_counter"):
        setattr(time, name, monotonic)
        setattr(time, f"{name}_ns", _in_nanoseconds(monotonic))
    time.clock_settime = time.clock_settime_ns = _refuse_to_set  # type: ignore[assignment]
    time.sleep = sleep  # type: ignore[assignment]
    os.sched_yield = lambda: sleep(0)
    time.clock_gettime = _gettime
    time.clock_gettime_ns = lambda clock: in_nanoseconds(_gettime(clock))
    for name in ("localtime", "gmtime", "ctime"):
        setattr(time, name, _of_now(getattr(time, name)))
    time.strftime = lambda form, time_tuple=None: strftime(form, time_tuple or time.localtime())
    time.asctime = lambda time_tuple=None: asctime(time_tuple or time.localtime())


def install_datetime() -> None:
    """Replace datetime.now and its relatives, which read the machine's clock in C."""
    import datetime

    def now(kind: Any, tz: Any = None) -> Any:
        return kind.fromtimestamp(time.time(), tz)

    def utcnow(kind: Any) -> Any:
        return kind.utcfromtimestamp(time.time())

    def today(kind: Any) -> Any:
        return kind.fromtimestamp(time.time())

    for kind, methods in (
        (datetime.datetime, {"now": now, "utcnow": utcnow, "today": today}),
        (datetime.date, {"today": today}),
    ):
        replace_methods(kind, {name: classmethod(method) for name, method in methods.items()})
