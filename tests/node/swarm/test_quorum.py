"""A write needs a majority of the managers that is alive now (moby: TestAPISwarmRaftQuorum)."""

import pytest

from shoal.engines.simulator.world import World
from shoal.node.chaos.impairments.partition import Partition
from shoal.node.chaos.kinds import Mode, Plane
from shoal.node.errors import InvalidParameter
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.injections import fault_injection_requests
from tests.node.services.asking import ask, create, refused, service_body
from tests.shoal.engines.simulator.breaking import fault
from tests.shoal.engines.simulator.play import play, settle

CONFIG = {"Name": "c", "Data": "eA=="}
WRITES = [
    ("POST", "/configs/create", CONFIG),
    ("POST", "/secrets/create", CONFIG),
    ("POST", "/services/create", service_body("other")),
    ("POST", "/networks/create", {"Name": "wire", "Driver": "overlay"}),
    ("DELETE", "/services/web", None),
    ("DELETE", "/nodes/node-2?force=1", None),
]


@pytest.mark.parametrize(("method", "path", "body"), WRITES)
def test_the_first_write_after_the_loss_of_the_majority_is_refused(method, path, body) -> None:
    async def scenario(world: World) -> None:
        await create(world, "web")
        await world.kill_node("node-2")
        await world.kill_node("node-3")
        status, said = await refused(world, method, path, body)
        assert (status, "The swarm does not have a leader." in said) == (500, True)
        await ask(world, "POST", "/networks/create", {"Name": "local"})
        await world.start("node-2")
        await settle(world)
        await ask(world, "POST", "/configs/create", CONFIG)

    play(scenario)


def test_a_dead_minority_does_not_slow_a_write() -> None:
    async def scenario(world: World) -> None:
        await world.kill_node("node-2")
        begun = world.clock.now()
        await ask(world, "POST", "/configs/create", CONFIG)
        assert world.clock.now() - begun < 0.1

    play(scenario)


@pytest.mark.parametrize("mode", list(Mode))
def test_managers_that_reach_the_store_count_although_their_calls_are_cut(mode) -> None:
    async def scenario(world: World) -> None:
        fault(world, "node-1", Partition(mode=mode), Plane.CONTROL, for_s=60.0)
        await ask(world, "POST", "/configs/create", CONFIG)
        await settle(world, 10.0)
        begun = world.clock.now()
        await ask(world, "POST", "/secrets/create", CONFIG)
        assert world.clock.now() - begun < 1.0

    play(scenario)


def test_a_partition_of_the_gossip_port_names_the_fault_that_has_its_effect() -> None:
    step = PartitionStep(at=0.0, lasts=1.0, groups=(("node-1",), ("node-2",)), ports=(7946,))
    with pytest.raises(InvalidParameter, match=r"do not gossip on port 7946 .* `watch`"):
        list(fault_injection_requests(step, ["node-1", "node-2"], {}))
