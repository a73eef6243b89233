"""Records when a live run lacked processor time: because of other work, or since a host had too much."""

from collections.abc import Callable
from typing import Protocol, runtime_checkable

from shoal.cluster.live.cpu_use import ClusterCpuReader, read_machine_times
from shoal.scenario.results.own_delays import Period
from shoal.testbed.interface import Testbed

TICK_S = 0.5
IDLE_SHARE_MAX = 0.1
"""With less idle time than this, a process that wakes must wait for a processor."""
OTHERS_SHARE_MIN = 0.2
"""With less other work than this, it is the experiment itself that fills the machine."""
SATURATED_SHARE = 0.9
PERIODS_MAX = 10_000
"""The most periods of each kind. Further ones only extend the last."""


@runtime_checkable
class RunsOnThisMachine(Protocol):
    """A testbed whose hosts are processes of this machine."""

    cpu: ClusterCpuReader


class ProcessorObserver:
    """Samples the use of the processors. ``shapes_traffic`` tells whether packets are delayed or limited."""

    def __init__(self, testbed: Testbed, shapes_traffic: Callable[[], bool]) -> None:
        self._testbed, self._shapes_traffic = testbed, shapes_traffic
        self.busy: list[Period] = []
        self.saturated: list[Period] = []
        self._own_s: float | None = None
        """The run's CPU time at the last tick; None if the machine was idle, since reading it is costly."""
        self._runnable_s: dict[str, float] = {}

    async def run(self) -> None:
        """Sample until cancelled."""
        testbed = self._testbed
        if not isinstance(testbed, RunsOnThisMachine):
            return
        self._machine, self._own_s, began = read_machine_times(), testbed.cpu.own_seconds(), testbed.now()
        while True:
            await testbed.sleep_until(began + TICK_S)
            tick = Period(began, began := testbed.now())
            self._look_at_machine(tick, testbed.cpu)
            if self._shapes_traffic():
                self._look_at_nodes(tick, testbed.cpu)

    def _look_at_machine(self, tick: Period, cpu: ClusterCpuReader) -> None:
        before, self._machine = self._machine, read_machine_times()
        idle_s, working_s, all_s = (now - then for now, then in zip(self._machine, before, strict=True))
        if idle_s >= IDLE_SHARE_MAX * all_s:
            self._own_s = None
            return
        own_before_s, self._own_s = self._own_s, cpu.own_seconds()
        if own_before_s is None or self._own_s < own_before_s:  # a process has taken its time along
            return
        own_s = self._own_s - own_before_s
        if working_s - own_s >= OTHERS_SHARE_MIN * all_s:
            # Each thread that is ahead in a processor's queue delays the run's work by as much again.
            _record(self.busy, tick._replace(waited_s=own_s * max(1.0, self._testbed.load() - 1)))

    def _look_at_nodes(self, tick: Period, cpu: ClusterCpuReader) -> None:
        before, self._runnable_s = self._runnable_s, cpu.runnable_seconds_of_nodes()
        for node in sorted(before.keys() & self._runnable_s.keys()):
            if self._runnable_s[node] - before[node] >= SATURATED_SHARE * (tick.ended - tick.began):
                _record(self.saturated, tick._replace(what=node))
                return


def _record(periods: list[Period], period: Period) -> None:
    if len(periods) < PERIODS_MAX:
        periods.append(period)
    else:
        last = periods[-1]
        periods[-1] = last._replace(ended=period.ended, waited_s=last.waited_s + period.waited_s)
