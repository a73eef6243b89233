"""Finds out how late Shoal was in a run: with the packets that links and faults delayed, and otherwise."""

import asyncio

from shoal.node.model.delays import DelayTotals
from shoal.node.tasks import TaskScope
from shoal.runs.observers.computing import measure_computing_for
from shoal.runs.observers.processors import ProcessorObserver
from shoal.runs.observers.slowdowns import SlowdownLog
from shoal.scenario.results.own_delays import REMEDY, OwnDelays, Period
from shoal.scenario.schema.fault_steps import BandwidthStep, DelayStep, ReorderStep, SlowNodeStep
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.planned import is_measuring_step
from shoal.scenario.schema.step import Step
from shoal.testbed.interface import Testbed


class LatenessObserver:
    """Sums the hosts' delays over a run. It asks no host if nothing is delayed."""

    def __init__(self, testbed: Testbed) -> None:
        self._testbed = testbed
        self.totals = DelayTotals()
        self._last: dict[str, DelayTotals] = {}
        self._has_delays = self._watches_processors = False
        self.processors = ProcessorObserver(testbed, lambda: self._has_delays)

    def prepare_for(self, part: Scenario, tasks: TaskScope) -> None:
        """Begin to record what could falsify the figures of a part of the run, if it has any."""
        if self._testbed.has_virtual_time:
            measure_computing_for(part, self._testbed)
        elif not self._watches_processors and (part.traffic or any(map(is_measuring_step, part.timeline))):
            self._watches_processors = True
            tasks.start(self.processors.run(), "processors")

    async def start(self) -> None:
        """Begin to count, if the cluster has links."""
        if self._testbed.topology is not None:
            await self._begin_counting()

    async def before_step(self, step: Step) -> None:
        """Begin to count, if this is the first step that delays packets."""
        if isinstance(step, DelayStep | SlowNodeStep | BandwidthStep | ReorderStep):
            await self._begin_counting()

    async def _begin_counting(self) -> None:
        if not self._has_delays:
            self._has_delays = True
            await self.read_all()
            self.totals = DelayTotals()  # the hosts may have served earlier runs

    async def read_all(self) -> None:
        """Add what all hosts have counted since they were last asked."""
        if self._has_delays and self._testbed.world != "simulated":  # whose time waits for every packet
            await asyncio.gather(*map(self.read, self._testbed.node_names()))

    async def read(self, node: str) -> None:
        """Add what a host has counted since it was last asked. Call this before the host goes down."""
        if not self._has_delays or (totals := await self._testbed.read_delays(node)) is None:
            return
        last = self._last.get(node, DelayTotals())
        has_restarted = totals.delivered < last.delivered or totals.delay_s < last.delay_s
        self.totals += totals if has_restarted else totals - last
        self._last[node] = totals

    def forget(self, node: str) -> None:
        """Record that a host goes down, and so counts from 0 again."""
        self._last.pop(node, None)

    def describe(self) -> str:
        """Return the amount of lateness in a sentence; "" if it does not change the run's figures."""
        return self.totals.describe_lateness()

    @property
    def notes(self) -> tuple[str, ...]:
        """A note on the lateness for a script, which may have measured with its own clock."""
        lateness = self.describe()
        return (f"{lateness}. For exact times, {REMEDY}",) if lateness else ()

    def own_delays(self, slowdowns: SlowdownLog) -> OwnDelays:
        """Return all facts on the delays that were not part of the scenario."""
        stalls = [Period(slow.began, slow.ended, str(slow)) for slow in slowdowns.periods if slow.is_stall]
        return OwnDelays(self.totals, stalls, self.processors.busy, self.processors.saturated)
