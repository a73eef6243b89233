"""Measures from outside a guest how much real CPU time the programs in its containers use.

Each address space of the guest is a process of this machine, a child of the guest kernel. At each Tick, the
guest stands still until their CPU clocks have been read, so nothing here can change the run.
"""

import os
from collections.abc import Iterable
from contextlib import suppress

from shoal.node.edge.guest_loop import MARK_ADDRESS, MARK_BYTES
from shoal.scenario.results.result import Result
from shoal.system.machine import processes
from shoal.testbed.computing import ComputingLog, TimeLimit

_MARK = f"{MARK_ADDRESS:x}-{MARK_ADDRESS + MARK_BYTES:x}"


class GuestComputingMeter:
    """Fills the ComputingLog of one run. A process counts as a program unless it is marked as Shoal's."""

    def __init__(self, launcher: int, at: float) -> None:
        """Begin the first period at the virtual time ``at``."""
        self._log = ComputingLog()
        self._kernel = max(processes.descendants(launcher), key=lambda pid: len(processes.children(pid)))
        self._cpu_s: dict[int, float] = {}
        """The last reading of each living process."""
        self._shoal_s = 0.0
        self._reaped = processes.usage_of_reaped_children(self._kernel)
        self._at, self._programs_s = at, self._read_programs_s()

    def end_period(self, at: float) -> None:
        """Book what the programs have used since the last call."""
        programs_s = max(self._programs_s, self._read_programs_s())
        self._log.add(self._at, at, programs_s - self._programs_s)
        self._at, self._programs_s = at, programs_s

    def with_doubts(self, result: Result, limits: Iterable[TimeLimit]) -> Result:
        """Return the result, in which each limit is undecided that the computing could break."""
        return result.with_outcomes([*result.checks, *self._log.doubts_about(limits)])

    def _read_programs_s(self) -> float:
        """Return the CPU time of all programs so far, including those that have ended."""
        before, self._cpu_s = self._cpu_s, {}
        for pid in processes.children(self._kernel):
            with suppress(OSError):  # it has just ended
                self._cpu_s[pid] = processes.cpu_seconds(pid)
                used_s = self._cpu_s[pid] - before.get(pid, 0.0)
                if used_s > 0 and os.path.lexists(f"/proc/{pid}/map_files/{_MARK}"):
                    self._shoal_s += used_s
        reaped = processes.usage_of_reaped_children(self._kernel)
        if reaped != self._reaped:  # Linux rounds their user time and their system time down to a tick
            self._log.error_s = 2 * processes.TICK_S
        return sum(self._cpu_s.values()) + reaped.cpu_s - self._shoal_s
