"""Makes the modules time and datetime read the simulated host's virtual clock, which faults can skew."""

from __future__ import annotations

import errno
import os
import time
from collections.abc import Callable
from typing import Any

from ..link.simulation import Clock
from ..support.c_types import replace_methods
from ..threads.scheduler import count_busy_poll, wait_for

NANOSECONDS = 1_000_000_000
WALL_CLOCKS = (0, 5, 8, 11)
"""CLOCK_REALTIME, CLOCK_REALTIME_COARSE, CLOCK_REALTIME_ALARM and CLOCK_TAI."""


def monotonic() -> float:
    """Replace time.monotonic: return the virtual seconds since the start of the simulation."""
    count_busy_poll()
    return Clock.now


def wall_time() -> float:
    """Replace time.time: return the Unix time on the simulated host's virtual clock."""
    count_busy_poll()
    return Clock.wall


def sleep(seconds: float) -> None:
    """Replace time.sleep: block this thread for a span of virtual time."""
    if seconds < 0:
        raise ValueError("sleep length must be non-negative")
    wait_for(Clock.now + seconds)


def seconds_to_nanoseconds(seconds: float) -> int:
    """Convert seconds to integer nanoseconds, without the rounding error of multiplying a float by 1e9."""
    whole, rest = divmod(seconds, 1)
    return int(whole) * NANOSECONDS + round(rest * NANOSECONDS)


def _nanosecond_clock(clock: Callable[[], float]) -> Callable[[], int]:
    return lambda: seconds_to_nanoseconds(clock())


def _default_to_virtual_time(function: Callable[[float], Any]) -> Callable[..., Any]:
    """Wrap a function such as time.localtime so that its argument defaults to the virtual time."""
    return lambda seconds=None: function(wall_time() if seconds is None else seconds)


def _virtual_clock_gettime(clock: int) -> float:
    return wall_time() if clock in WALL_CLOCKS else monotonic()


def _refuse_clock_settime(clock: int, value: float) -> None:
    """Replace time.clock_settime with EPERM: containers may not set their host's clock."""
    raise PermissionError(errno.EPERM, os.strerror(errno.EPERM))


def install() -> None:
    """Patch the time module."""
    strftime, asctime = time.strftime, time.asctime
    time.time = wall_time
    time.time_ns = _nanosecond_clock(wall_time)
    for name in ("monotonic", "perf_counter"):
        setattr(time, name, monotonic)
        setattr(time, f"{name}_ns", _nanosecond_clock(monotonic))
    time.clock_settime = time.clock_settime_ns = _refuse_clock_settime  # type: ignore[assignment]
    time.sleep = sleep  # type: ignore[assignment]
    os.sched_yield = lambda: sleep(0)
    time.clock_gettime = _virtual_clock_gettime
    time.clock_gettime_ns = lambda clock: seconds_to_nanoseconds(_virtual_clock_gettime(clock))
    for name in ("localtime", "gmtime", "ctime"):
        setattr(time, name, _default_to_virtual_time(getattr(time, name)))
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
