"""Runs all invariants on a simulated world, for tests of invariants."""

from collections.abc import Awaitable, Callable

from shoal.engines.simulator import loop
from shoal.engines.simulator.snapshots import SimulationSnapshotter
from shoal.engines.simulator.world import World, WorldListener
from shoal.judge.verdict import Finding
from shoal.node.agent import Agent
from shoal.node.datapath.hop import ObservedFrameHop
from shoal.runs.checks.invariants.catalogue import create_invariants
from shoal.testbed.exchanges import NodeRequestRecord, store_operation_of
from tests.shoal.engines.simulator.play import settle

INTERVAL_S = 0.25
RECOVERY_S = 12.0
"""Longer than any problem may last before it is a violation."""

Act = Callable[[World], Awaitable[None]]


class Watched(WorldListener):
    """Runs invariants on one world; ``violations`` are in the order in which they came."""

    def __init__(self, world: World, names: tuple[str, ...] = ()) -> None:
        self.world = world
        self.violations: list[Finding] = []
        self._state = SimulationSnapshotter(world)
        self._invariants = create_invariants(names)
        world.listeners.append(self)
        for name in world.hosts:
            self.on_agent_created(name, world.running_agent(name))

    def on_agent_created(self, node: str, agent: Agent) -> None:
        """Check the hops of every agent."""
        agent.switchboard.observers.add(lambda *moved: self._hop(node, ObservedFrameHop(*moved)))

    def _hop(self, node: str, hop: ObservedFrameHop) -> None:
        for invariant in self._invariants:
            self.violations.extend(invariant.check_frame_hop(node, hop))

    def on_node_request_ended(self, exchange: NodeRequestRecord) -> None:
        """Check it if it is a transaction."""
        if (done := store_operation_of(exchange, self.world.clock.now())) is not None:
            for invariant in self._invariants:
                self.violations.extend(invariant.check_store_operation(done))

    def check(self) -> None:
        """Check a snapshot now."""
        snapshot = self._state.read(self.world.clock.now())
        for invariant in self._invariants:
            self.violations.extend(invariant.find_violations(snapshot))

    async def check_regularly(self) -> None:
        """Check snapshots without end."""
        while True:
            self.check()
            await self.world.clock.sleep(INTERVAL_S)


def violations(act: Act, *, nodes: int = 3, seed: int = 1, names: tuple[str, ...] = ()) -> list[Finding]:
    """Run ``act`` in a world, let the world recover, and return what invariants found."""

    async def main() -> list[Finding]:
        async with World(seed, nodes) as world:
            await settle(world)
            watched = Watched(world, names)
            checking = world.loop.create_task(watched.check_regularly())
            await act(world)
            await settle(world, RECOVERY_S)
            watched.check()
            checking.cancel()
            return watched.violations

    return loop.run(main())
