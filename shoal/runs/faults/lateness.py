"""Finds out how late Shoal has delivered the packets that links and faults delayed during a run."""

import asyncio

from shoal.node.model.delays import DelayTotals
from shoal.scenario.results.own_delays import REMEDY
from shoal.scenario.schema.fault_steps import BandwidthStep, DelayStep, ReorderStep, SlowNodeStep
from shoal.scenario.schema.step import Step
from shoal.testbed.interface import Testbed


class LatenessObserver:
    """Sums the hosts' delays over a run. It asks no host if nothing is delayed."""

    def __init__(self, testbed: Testbed) -> None:
        self._testbed = testbed
        self.totals = DelayTotals()
        self._last: dict[str, DelayTotals] = {}
        self.has_delays = False

    async def start(self) -> None:
        """Begin to count, if the cluster has links."""
        if self._testbed.topology is not None:
            await self._begin_counting()

    async def before_step(self, step: Step) -> None:
        """Begin to count, if this is the first step that delays packets."""
        if isinstance(step, DelayStep | SlowNodeStep | BandwidthStep | ReorderStep):
            await self._begin_counting()

    async def _begin_counting(self) -> None:
        if not self.has_delays:
            self.has_delays = True
            await self.read_all()
            self.totals = DelayTotals()  # the hosts may have served earlier runs

    async def read_all(self) -> None:
        """Add what all hosts have counted since they were last asked."""
        if self.has_delays and self._testbed.world != "simulated":  # whose time waits for every packet
            await asyncio.gather(*map(self.read, self._testbed.node_names()))

    async def read(self, node: str) -> None:
        """Add what a host has counted since it was last asked. Call this before the host goes down."""
        if not self.has_delays or (totals := await self._testbed.read_delays(node)) is None:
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
