"""Decides from whom a random fault cuts containers off."""

import random

from msgspec.structs import replace

from shoal.scenario.schema.chaos_kinds import ScenarioChaos
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.model import HELPER, Scenario

KEEPS_PROXY_RATE = 0.7
"""How often a proxy still reaches the member that is cut off. Its clients then go on writing to it."""


class CutSides:
    """Cuts members off from everything but their clients.

    A failover is decided by containers that the scenario need not list, such as Sentinels. And a deposed
    primary does harm only while clients reach it.
    """

    def __init__(self, chaos: ScenarioChaos, scenario: Scenario) -> None:
        self._chaos = chaos
        sources = [name for traffic in scenario.traffic for name in traffic.source_containers]
        if scenario.compose:
            sources.append(HELPER)
        entries = [name for traffic in scenario.traffic if traffic.system for name in traffic.targets]
        entries += [name for name in sources if name in chaos.coordinators]  # such as mongos
        self._proxies = tuple(name for name in dict.fromkeys(entries) if name not in chaos.containers)
        listed = (*chaos.containers, *chaos.coordinators, *self._proxies)
        self._clients = tuple(name for name in dict.fromkeys(sources) if name not in listed)
        has_others = bool(scenario.compose) or not {*listed, *self._clients}.issuperset(scenario.containers)
        # Programs that print their own history are clients, which Shoal cannot tell from coordinators.
        self._reaches_unlisted = has_others and not scenario.judge

    @property
    def deciders(self) -> tuple[str, ...]:
        """The coordinators without the proxies through which clients write."""
        return tuple(name for name in self._chaos.coordinators if name not in self._proxies)

    def cut_off(self, step: PartitionStep, rng: random.Random) -> PartitionStep:
        """Return a partition of the step's `containers` with its other side."""
        spared = self._clients
        if self._proxies and rng.random() < KEEPS_PROXY_RATE:
            spared += self._proxies
        if self._reaches_unlisted:
            return replace(step, spared=spared)
        listed = dict.fromkeys((*self._chaos.containers, *self._chaos.coordinators, *self._proxies))
        return replace(step, to=tuple(name for name in listed if name not in (*step.containers, *spared)))
