"""Records what the containers of a simulated world print, each line at its time.

The engine's own logs have the clock of their host, which can be wrong, and are gone while the host is down.
"""

from __future__ import annotations

from functools import partial

from shoal.node.agent import Agent
from shoal.node.containers.output_tap import tap_output
from shoal.scenario.transcript import Transcript
from shoal.simulator.world import World, WorldListener

START_S = 1.0
"""A program needs no virtual time to load. One that fails later than this has run."""


class OutputRecorder(WorldListener):
    """Fills a transcript with the output of all nodes."""

    def __init__(self, world: World) -> None:
        self.transcript = Transcript(START_S)
        self._now = world.clock.now
        world.listeners.append(self)

    def agent_created(self, node: str, agent: Agent) -> None:
        """See WorldListener."""
        self.transcript.node_ended(node, self._now())
        report = partial(self.transcript.add, node)
        tap_output(agent.instances, agent.container_records, agent.events, self._now, report)

    def program_aborted(self, container: str, reason: str) -> None:
        """See WorldListener."""
        self.transcript.abort(container, reason)
