"""Replaces a program's view of its resource usage: CPU time, memory and load.

Virtual time stands still while a program computes, so nothing here depends on the machine's speed. CPU time
stands still too, and advances only while a program busy-waits.
"""

from __future__ import annotations

import os
import time
from typing import Any

from ..threads.scheduler import TICK_S, Threads, count_busy_poll
from .clock import monotonic, seconds_to_nanoseconds


def cpu_time() -> float:
    """Replace time.process_time: return the virtual seconds that the program has spent busy-waiting."""
    count_busy_poll()
    return Threads.ticks * TICK_S


def _virtual_os_times() -> os.times_result:
    """Replace os.times, with virtual CPU and elapsed time."""
    return os.times_result((cpu_time(), 0.0, 0.0, 0.0, monotonic()))


def install() -> None:
    """Patch the resource usage functions of time, os and resource."""
    for name in ("process_time", "thread_time"):
        setattr(time, name, cpu_time)
        setattr(time, f"{name}_ns", lambda: seconds_to_nanoseconds(cpu_time()))
    real_gettime = time.clock_gettime

    def gettime(clock: int) -> float:
        """Replace time.clock_gettime, adding the CPU-time clocks."""
        if clock in (time.CLOCK_PROCESS_CPUTIME_ID, time.CLOCK_THREAD_CPUTIME_ID):
            return cpu_time()
        return real_gettime(clock)

    time.clock_gettime = gettime
    time.clock_gettime_ns = lambda clock: seconds_to_nanoseconds(gettime(clock))
    time.pthread_getcpuclockid = lambda thread_id: (
        time.CLOCK_THREAD_CPUTIME_ID
    )  # the C function would treat a virtual thread ID as a pointer
    os.times = _virtual_os_times
    os.getloadavg = lambda: (0.0, 0.0, 0.0)
    try:
        import resource
    except ImportError:
        return

    def getrusage(who: int) -> Any:
        """Replace resource.getrusage. All fields but the user time are zero."""
        if who not in (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN, getattr(resource, "RUSAGE_THREAD", 1)):
            raise ValueError("invalid who parameter")
        mine = cpu_time() if who != resource.RUSAGE_CHILDREN else 0.0
        return resource.struct_rusage((mine, 0.0, *[0] * 14))

    resource.getrusage = getrusage
