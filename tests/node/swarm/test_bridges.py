"""A large swarm keeps the peers that a single host still connects it with."""

from shoal.engines.simulator.world import World
from shoal.node.swarm import reachability
from shoal.scenario.schema import injections
from shoal.scenario.schema.fault_steps import PartitionStep
from tests.shoal.engines.simulator.play import play, settle


def test_no_host_drops_a_peer_that_the_bridge_reaches(monkeypatch):
    monkeypatch.setattr(reachability, "FULL_SPEED_MEMBERS_MAX", 5)
    monkeypatch.setattr(reachability, "SLOWDOWN_MIN", 16)
    monkeypatch.setattr(injections, "FULL_SPEED_MEMBERS_MAX", 5)

    async def scenario(world: World) -> None:
        names = tuple(world.hosts)
        await settle(world, 5)
        step = PartitionStep(at=0, groups=(names[:7], names[8:]), lasts=60)
        for node, injection in injections.fault_injection_requests(step, names, {}):
            world.running_agent(node).faults.inject_fault(injection, world.clock.now())
        for _ in range(30):
            await settle(world, 1)
            assert not any(world.running_agent(node).peers.unreachable for node in names)

    play(scenario, nodes=15, idle_pause_s=60)
