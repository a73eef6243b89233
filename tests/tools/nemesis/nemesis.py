"""Causes random faults: in nodes, links, the store and clocks. Several can run at the same time."""

import random
from collections.abc import Sequence

import msgspec

from shoal.node.chaos.kinds import Flows, Mode, Plane
from shoal.node.errors import NodeError, Unavailable
from shoal.scenario.schema.descriptions import describe_step
from shoal.scenario.schema.fault_steps import (
    BandwidthStep,
    ClockSkewStep,
    CorruptStep,
    DelayStep,
    DuplicateStep,
    LossStep,
    MtuStep,
    PartitionStep,
    ReorderStep,
    SlowNodeStep,
)
from shoal.scenario.schema.host_fault_steps import (
    FlowsKeptStep,
    NameServerSilentStep,
    PortDeadStep,
    StoreSlowStep,
    StoreUnavailableStep,
    WatchStalledStep,
)
from shoal.scenario.schema.injections import fault_injection_requests
from shoal.scenario.schema.step import FaultStep
from shoal.scenario.schema.values import Seconds
from shoal.testbed.interface import Testbed
from tests.tools.nemesis.history import Absences, History

LASTS_S = (1, 3, 8, 15)
DELAYS_S = (0.001, 0.005, 0.05)
AWAY_S = (0.0, 0.5, 2.0, 6.0)
"""How long a node is down or frozen. The lease is 3 s, so the others notice only the longer times."""
PAUSE_S = 0.5, 4.0
AWAY_MAX = 2
MEMBERS = 3
"""The members of the store in a live cluster. The first is never lost."""


def spared_nodes(testbed: Testbed) -> list[str]:
    """Return the nodes that are never killed, so that a leak of memory can add up in them."""
    names = testbed.node_names()
    return [] if testbed.world == "simulated" else [names[0], names[-1]]


class Nemesis:
    """Causes one fault after the other, and repairs those that do not end by themselves."""

    def __init__(self, name: str, testbed: Testbed, history: History, absences: Absences, seed: int) -> None:
        self.name = name
        self._testbed = testbed
        self._history = history
        self._absences = absences
        self._rng = random.Random(f"{seed}/{name}")
        self._faults = 0

    async def work(self, until: float) -> None:
        """Cause faults until this time."""
        acts = (
            self._kill,
            self._freeze,
            self._fault,
            self._fault,
            self._fault,
            self._fault,
            self._lose_member,
        )
        while self._testbed.now() < until:
            try:
                await self._rng.choice(acts)()
            except NodeError as error:
                self._history.find(f"{self.name} cannot go on: {error}")
            await self._testbed.sleep_until(self._testbed.now() + self._rng.uniform(*PAUSE_S))

    async def _kill(self) -> None:
        if (node := self._victim(spared_nodes(self._testbed))) is not None:
            self._history.add(self.name, f"kills {node}")
            await self._testbed.kill_node(node)
            await self._testbed.sleep_until(self._testbed.now() + self._rng.choice(AWAY_S))
            await self._testbed.start(node)
            self._back(node)

    async def _freeze(self) -> None:
        if (node := self._victim()) is not None:
            self._history.add(self.name, f"freezes {node}")
            await self._testbed.pause_node(node)
            await self._testbed.sleep_until(self._testbed.now() + self._rng.choice(AWAY_S))
            await self._testbed.resume_node(node)
            self._back(node)

    def _victim(self, spared: Sequence[str] = ()) -> str | None:
        """Choose a node to take down, if not too many are down already."""
        there = [node for node in self._testbed.node_names() if node not in self._absences.away]
        if len(self._absences.away) >= AWAY_MAX or len(there) < 2:
            return None
        if not (there := [node for node in there if node not in spared]):
            return None
        node = self._rng.choice(there)
        self._absences.begin(node)
        return node

    def _back(self, node: str) -> None:
        self._absences.end(node)
        self._history.add(self.name, f"has given {node} back")

    async def _fault(self) -> None:
        self._faults += 1
        step = fault(self._rng, self._testbed.node_names(), f"{self.name[-4:]}-{self._faults}")
        self._history.add(self.name, describe_step(step))
        for node, injection in fault_injection_requests(step, self._testbed.node_names(), {}):
            try:
                await self._testbed.inject_fault(node, injection)
            except Unavailable:  # it is down or busy; the users check whether it should answer
                self._history.add(self.name, f"does not reach {node}")

    async def _lose_member(self) -> None:
        if self._testbed.world == "simulated":
            return await self._fault()  # its store has no members
        member, lasts = self._rng.randint(2, MEMBERS), float(self._rng.choice(LASTS_S))
        self._history.add(self.name, f"store member {member} is lost for {lasts:g} s")
        return await self._testbed.lose_store_member(member, lasts)


def fault(rng: random.Random, nodes: Sequence[str], identity: str) -> FaultStep:
    """Choose a random fault of any kind."""
    on = (rng.choice(nodes),)
    shuffled = rng.sample(nodes, len(nodes))
    cut = rng.randint(1, len(nodes) - 1)
    groups = (tuple(shuffled[:cut]), tuple(shuffled[cut:]))
    steps: tuple[FaultStep, ...] = (
        *(PartitionStep(at=0, lasts=1, groups=groups) for _ in range(4)),
        PartitionStep(at=0, lasts=1, groups=groups, one_way=True),
        PartitionStep(at=0, lasts=1, groups=groups, mode=Mode.REJECT),
        PartitionStep(at=0, lasts=1, groups=groups, flap=1.0),
        PartitionStep(at=0, lasts=1, groups=groups, planes=(Plane.DATA,)),
        PartitionStep(at=0, lasts=1, groups=groups, planes=(Plane.CONTROL,)),
        PartitionStep(at=0, lasts=1, groups=groups, flows=Flows.ESTABLISHED),
        LossStep(at=0, lasts=1, on=on, rate=0.2),
        DelayStep(at=0, lasts=1, on=on, delay=0.1),
        *(DelayStep(at=0, lasts=1, delay=rng.choice(DELAYS_S), planes=(Plane.DATA,)) for _ in range(3)),
        DelayStep(at=0, lasts=1, on=on, delay=0.02, jitter=0.01),
        BandwidthStep(at=0, lasts=1, on=on, bits_per_second=10e6),
        ReorderStep(at=0, lasts=1, on=on, rate=0.2),
        DuplicateStep(at=0, lasts=1, on=on, rate=0.2),
        CorruptStep(at=0, lasts=1, on=on, rate=0.05),
        MtuStep(at=0, lasts=1, on=on, mtu=600),
        SlowNodeStep(at=0, lasts=1, on=on, delay=0.3),
        ClockSkewStep(at=0, lasts=1, on=on, rate=rng.choice((0.2, 3.0))),
        *(StoreUnavailableStep(at=0, lasts=1, on=on) for _ in range(2)),
        StoreSlowStep(at=0, lasts=1, on=on, delay=0.5),
        WatchStalledStep(at=0, lasts=1, on=on),
        NameServerSilentStep(at=0, lasts=1, on=on),
        PortDeadStep(at=0, lasts=1, on=on),
        FlowsKeptStep(at=0, lasts=1, on=on),
    )
    lasts = Seconds(rng.choice(LASTS_S))
    return msgspec.structs.replace(rng.choice(steps), lasts=lasts, id=identity)
