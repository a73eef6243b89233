"""Many endpoints at one moment: none waits for the others, wherever they are made."""

import asyncio

import pytest

from shoal.engines.simulator.world import World
from shoal.node.model.network import EndpointSpec
from tests.shoal.engines.simulator.play import overlay, play, start

NODES = ("node-1", "node-2", "node-3")
EACH = 60


@pytest.mark.long
def test_endpoints_that_are_made_at_one_moment_do_not_wait_for_each_other() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        places = [(node, f"{node}-{number}") for node in NODES for number in range(EACH)]
        for node, name in places:
            await start(world, node, name, "bridge")
        cache = world.running_agent("node-1").swarm_cache
        assert cache is not None
        before, begun = cache.view.revision, world.clock.now()
        connects = (
            world.running_agent(node).container_networks.connect("app", name, EndpointSpec())
            for node, name in places
        )
        await asyncio.gather(*connects)
        assert world.clock.now() - begun < 0.01, "a few round trips to the store"
        view = cache.view
        network = view.index.named.get("app")
        assert network is not None
        standing = [e for e in view.network_endpoints(network.id).values() if e.container != "ingress-sbox"]
        assert len({endpoint.address for endpoint in standing}) == len(places)
        assert view.revision - before < len(places) / 4, "they share transactions"

    play(scenario)
