"""Measures the real CPU time that a simulated program uses between two of its calls."""

import time
from contextlib import suppress
from functools import cached_property

from shoal.engines.simulator.kernel.fork_server import ProgramProcess
from shoal.system.machine import processes
from shoal.testbed.computing import ComputingLog


class ComputingStopwatch:
    """Books the computing of one program to the present virtual time, while the log is in use."""

    def __init__(self, running: ProgramProcess, log: ComputingLog) -> None:
        self._running, self._log = running, log
        self._started_at = time.monotonic()
        self._booked_s: float | None = 0.0
        """The reading of its CPU clock up to which the log is complete; None while the log is unused."""

    @cached_property
    def _pid(self) -> int:
        return self._running.read_pid()

    def start(self) -> None:
        """Note that the program is about to go on."""
        if self._log.now is None:
            self._booked_s = None
            return
        self._started_at = time.monotonic()
        # Only once: the clock of a running process lags, and the next reading must make up for that.
        if self._booked_s is None:
            self._booked_s = self._read_cpu_s()

    def stop(self) -> None:
        """Book what the program has used since the last time."""
        if self._log.now is None or self._booked_s is None:
            return
        cpu_s, now = self._read_cpu_s(), self._log.now()
        if cpu_s is None:  # it has ended, and cannot have used more than the time that has passed
            cpu_s = self._booked_s + time.monotonic() - self._started_at
        self._log.add(now, now, cpu_s - self._booked_s)
        self._booked_s = cpu_s

    def _read_cpu_s(self) -> float | None:
        with suppress(OSError):
            return processes.cpu_seconds(self._pid) if self._pid > 0 else None
        return None
