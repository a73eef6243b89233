"""Records the output of the containers in a simulated world, with a timestamp on each line.

The engine's own logs use their host's clock, which can be skewed, and are unavailable while it is down.
"""

from __future__ import annotations

from functools import partial

from shoal.node.agent import Agent
from shoal.node.containers.output_tap import tap_output
from shoal.scenario.transcript import Transcript
from shoal.simulator.world import World, WorldListener

START_S = 1.0
"""Loading takes no virtual time, so a program that fails later than this did start."""


class OutputRecorder(WorldListener):
    """Fills a transcript with the output of all nodes."""

    def __init__(self, world: World) -> None:
        self.transcript = Transcript(START_S)
        self._now = world.clock.now
        world.listeners.append(self)

    def agent_created(self, node: str, agent: Agent) -> None:
        self.transcript.node_ended(node, self._now())
        report = partial(self.transcript.add, node)
        tap_output(agent.instances, agent.container_records, agent.events, self._now, report)

    def program_aborted(self, container: str, reason: str) -> None:
        self.transcript.abort(container, reason)
