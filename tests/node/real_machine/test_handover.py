"""Which ports of the real machine a host offers to the fast path."""

import pytest

from shoal.engines.simulator import loop
from shoal.engines.simulator.world import World
from tests.node.networks.test_port_mapper import publish
from tests.node.real_machine.test_station import Listeners
from tests.node.services.asking import create, published
from tests.shoal.engines.simulator.play import settle


async def run_container(world, name, *ports):
    await publish(world, name, {"80/tcp": tuple(("", str(port)) for port in ports)})


async def create_service(world, name, *ports):
    await create(world, name, EndpointSpec=published(*ports))


@pytest.mark.parametrize("start_server", [run_container, create_service])
def test_a_port_is_not_offered_if_another_leads_to_its_server_even_before_that_is_used(start_server):
    """A connection to the other port could get the same source port, and so reset the kernel's connection."""

    async def main():
        world, listeners = World(1, 1), Listeners()
        world.hosts["node-1"].outside = listeners
        async with world:
            await settle(world)
            await start_server(world, "twice", 8080, 8081)
            await start_server(world, "once", 8082)
            await start_server(world, "other", 8083)
            await settle(world, 10.0)
            for port in 8080, 8082:
                await listeners.ask(port)
            handover = world.running_agent("node-1").outside.handover
            handover.read_record = lambda source_port, port: None
            assert [offer[0].original.destination[1] for offer in handover.list_offers()] == [8082]

    loop.run(main())
