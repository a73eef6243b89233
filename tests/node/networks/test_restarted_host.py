"""A host that has restarted is reachable at once, although the others keep their neighbour tables."""

import pytest

from shoal.engines.simulator.world import World
from shoal.node.model.network import lan_address6
from tests.node.networks.test_ipvlan import LAN, body, play
from tests.node.networks.test_port_mapper import LAN_2
from tests.node.services.asking import ask
from tests.shoal.engines.simulator.play import overlay, run, settle, start


async def restart(world: World) -> None:
    await world.kill_node("node-2")
    await world.start("node-2")


async def answers(world: World, address: str) -> bool:
    return (await run(world, "node-1", "host", "ping", "-c", "1", "-W", "1", address)).code == 0


@pytest.mark.parametrize("address", [LAN_2, lan_address6(LAN_2)])
def test_its_own_addresses(address: str) -> None:
    async def scenario(world: World) -> None:
        assert await answers(world, address)
        await restart(world)
        assert await answers(world, address)

    play(scenario)


@pytest.mark.parametrize("driver", ["macvlan", "ipvlan"])
def test_its_container_on_the_lan_and_one_that_takes_over_the_address(driver: str) -> None:
    async def scenario(world: World) -> None:
        await ask(world, "POST", "/networks/create", body("lan", LAN, driver=driver), "node-2")
        address = await start(world, "node-2", "first", "lan", address="192.168.65.70", restart="always")
        assert await answers(world, address)
        await restart(world)
        await settle(world)
        assert await answers(world, address)
        await world.running_agent("node-2").containers.remove("first", force=True)
        await start(world, "node-2", "second", "lan", address=address)
        await settle(world, 0.01)
        assert await answers(world, address)

    play(scenario)


@pytest.mark.parametrize("url", [f"{LAN_2}:8080", "web"])
def test_its_task_behind_the_routing_mesh_and_the_address_of_a_service(url: str) -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        task = {
            "ContainerSpec": {"Image": "nginx"},
            "Networks": [{"Target": "app"}],
            "Placement": {"Constraints": ["node.hostname==node-2"]},
        }
        ports = {"Ports": [{"TargetPort": 80, "PublishedPort": 8080}]}
        await ask(
            world, "POST", "/services/create", {"Name": "web", "TaskTemplate": task, "EndpointSpec": ports}
        )
        await start(world, "node-1", "client", "app")
        for _ in range(2):
            await settle(world, 8.0)  # a task restarts after 5 s
            fetched = await run(world, "node-1", "container:client", "wget", "-T", "1", "-qO-", url)
            assert fetched.code == 0, fetched.text
            await restart(world)

    play(scenario, swarm=True)
