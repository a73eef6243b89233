"""A node that saves CPU time probes rarely, and yet notices the start and the end of a partition at once."""

from shoal.engines.simulator.world import World
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Plane
from tests.shoal.engines.simulator.breaking import fault
from tests.shoal.engines.simulator.play import play


def test_probes_pause_only_while_no_fault_changes() -> None:
    async def scenario(world: World) -> None:
        health = world.running_agent("node-1").membership.health
        await world.clock.sleep(10)
        assert "node-2" not in health or health["node-2"].answered_at is None
        fault(world, "node-1", Partition(), Plane.CONTROL, for_s=20.0)
        await world.clock.sleep(2)
        assert health["node-2"].failures
        await world.clock.sleep(20)
        assert not health["node-2"].failures

    play(scenario, nodes=2, idle_pause_s=60.0)
