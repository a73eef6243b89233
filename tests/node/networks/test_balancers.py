"""The node's own place in the ingress network: shown, first in its networks, and the same in every life."""

import json
from typing import Any

import pytest

from shoal.engines.simulator.world import World
from shoal.node.model.network import INGRESS_SANDBOX, NetworkSpec, Subnet
from shoal.node.state import keys
from tests.node.services.asking import ask, create, published, refused
from tests.shoal.engines.simulator.play import overlay, play, run, settle, start, swarm_keys

LEASE_S = 3.0


async def containers(world: World, network: str, node: str = "node-1") -> dict[str, dict[str, Any]]:
    """What `docker network inspect` shows as Containers."""
    answer = await world.request(node, "GET", f"/networks/{network}")
    shown = json.loads(answer.body)["Containers"]
    return {key: {**value, "EndpointID": len(value["EndpointID"])} for key, value in shown.items()}


async def ingress_addresses(world: World) -> dict[str, str]:
    return {
        node: (await containers(world, "ingress", node))[INGRESS_SANDBOX]["IPv4Address"]
        for node in world.hosts
    }


def test_every_node_of_a_swarm_stands_in_the_ingress_network() -> None:
    async def scenario(world: World) -> None:
        shown = (await containers(world, "docker_gwbridge"))["ingress-sbox"]
        assert (shown["Name"], shown["IPv4Address"]) == ("gateway_ingress-sbox", "172.18.0.2/16")
        shown = (await containers(world, "ingress"))["ingress-sbox"]
        assert (shown["Name"], shown["EndpointID"]) == ("ingress-endpoint", 64)
        assert sorted((await ingress_addresses(world)).values()) == [f"10.0.0.{n}/24" for n in (2, 3, 4)]
        peers = json.loads((await world.request("node-1", "GET", "/networks/ingress")).body)["Peers"]
        assert sorted(peer["IP"] for peer in peers) == ["192.168.65.2", "192.168.65.3", "192.168.65.4"]
        await overlay(world, "app")
        await start(world, "node-1", "web", "app")
        assert "172.18.0.3/16" in [
            e["IPv4Address"] for e in (await containers(world, "docker_gwbridge")).values()
        ]
        answered = await run(world, "node-1", "app", "ping", "-c", "1", "-W", "1", "172.18.0.1")
        assert answered.code == 0, answered.text

    play(scenario)


def test_it_is_the_same_after_a_crash_and_after_a_restart_and_nothing_leaks() -> None:
    async def scenario(world: World) -> None:
        keys, addresses = await swarm_keys(world), await ingress_addresses(world)
        for crash in (True, False):
            await (world.kill_node if crash else world.stop)("node-2")
            await settle(world, LEASE_S + 1.0)
            assert await containers(world, "ingress") != {}
            await world.start("node-2")
            await settle(world, 2.0)
            assert await ingress_addresses(world) == addresses
            assert await swarm_keys(world) == keys
            bridge = await containers(world, "docker_gwbridge", "node-2")
            assert [e["IPv4Address"] for e in bridge.values()] == ["172.18.0.2/16"]

    play(scenario)


def test_a_full_network_does_not_keep_the_node_from_balancing_in_others() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        subnet = Subnet(subnet="10.9.0.0/29", gateway="10.9.0.1", gateway_given=True, given=True)
        await agent.controller.create(
            NetworkSpec(name="tiny", driver="overlay", attachable=True, subnets=(subnet,))
        )
        for number in range(5):
            await start(world, "node-1", f"c{number}", "tiny")
        for name in ("tiny", "app"):
            await settle(world, 90.0)
            if name == "app":
                await overlay(world, name)
                await start(world, "node-1", "client", name)
            template = {"ContainerSpec": {"Image": "alpine"}, "Networks": [{"Target": name}]}
            mode, endpoint = {"Replicated": {"Replicas": 0}}, {"Mode": "dnsrr"}
            await create(world, name, TaskTemplate=template, Mode=mode, EndpointSpec=endpoint)
        await settle(world)
        assert "lb-app" in [running.container for running in agent.balancers.running.values()]

    play(scenario, nodes=1)


def test_the_ingress_network_is_removed_with_the_nodes_places_in_it() -> None:
    async def scenario(world: World) -> None:
        ingress = world.running_agent("node-1").controller.find("ingress").id
        answer = await world.request("node-1", "DELETE", "/networks/ingress")
        assert answer.status == 204
        await settle(world)
        assert [key for key in await swarm_keys(world) if ingress in key] == []
        for node in world.hosts:
            assert await containers(world, "docker_gwbridge", node) == {}
            assert ingress not in world.running_agent(node).switchboard.segments
            assert world.running_agent(node).endpoints.in_use == set()

    play(scenario)


async def force_off(world: World, network: str) -> None:
    """Disconnect each listed endpoint, as Ansible's docker_network does before it removes a network."""
    for shown in (await containers(world, network)).values():
        await ask(
            world, "POST", f"/networks/{network}/disconnect", {"Container": shown["Name"], "Force": True}
        )
    await settle(world)


def test_the_ingress_network_is_removed_after_its_endpoint_was_forced_off() -> None:
    async def scenario(world: World) -> None:
        for network, name, force, status in (
            ("ingress", "ingress-endpoint", False, 404),
            ("bridge", "ingress-endpoint", True, 404),
            ("docker_gwbridge", "gateway_ingress-sbox", True, 403),
        ):
            body = {"Container": name, "Force": force}
            assert (await refused(world, "POST", f"/networks/{network}/disconnect", body))[0] == status
        await force_off(world, "ingress")
        assert not await containers(world, "docker_gwbridge")
        assert INGRESS_SANDBOX in await containers(world, "ingress", "node-2")
        await ask(world, "DELETE", "/networks/ingress")
        await ask(
            world, "POST", "/networks/create", {"Name": "ingress", "Driver": "overlay", "Ingress": True}
        )
        await settle(world)
        assert len(await ingress_addresses(world)) == 2

    play(scenario, nodes=2)


def test_a_balancer_that_was_forced_off_returns_with_its_node() -> None:
    async def scenario(world: World) -> None:
        await force_off(world, "ingress")
        await create(world, "web", EndpointSpec=published(8080))
        await settle(world, 5.0)
        assert INGRESS_SANDBOX not in await containers(world, "ingress")
        await world.stop("node-1")
        await world.start("node-1")
        await settle(world, 5.0)
        assert INGRESS_SANDBOX in await containers(world, "ingress")

    play(scenario, nodes=1)


def test_the_balancer_of_an_overlay_can_be_forced_off_too() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        template = {"ContainerSpec": {"Image": "nginx"}, "Networks": [{"Target": "app"}]}
        await create(world, "web", TaskTemplate=template)
        await settle(world, 3.0)
        await ask(world, "POST", "/networks/app/disconnect", {"Container": "app-endpoint", "Force": True})
        await settle(world)
        assert "lb-app" not in await containers(world, "app")

    play(scenario, nodes=1)


def test_a_node_that_was_removed_stands_there_no_more() -> None:
    async def scenario(world: World) -> None:
        swarm = world.running_agent("node-1").swarm
        worker = next(seen for seen in swarm.nodes() if seen.record.name == "node-4")
        await swarm.remove_node(worker.record.id, force=True)
        await settle(world)
        assert world.running_agent("node-4").endpoints.in_use == set()
        assert await containers(world, "docker_gwbridge", "node-4") == {}

    play(scenario, nodes=4)


def test_where_it_is_full_a_node_does_without_until_another_leaves() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        await agent.controller.remove_network("ingress")
        small = Subnet(subnet="10.9.0.0/29", given=True)
        await agent.controller.create(
            NetworkSpec(name="small", driver="overlay", subnets=(small,), ingress=True)
        )
        await settle(world, 100.0)
        standing = [node for node in world.hosts if await containers(world, "docker_gwbridge", node)]
        (left_out,) = world.hosts.keys() - set(standing)
        attempts = world.log.as_text().count(f"{left_out} balancer.not_connected")
        assert 5 <= attempts <= 10, "it asks ever more rarely"
        await world.stop(left_out)
        begun = world.clock.now()
        await world.start(left_out)
        assert world.clock.now() - begun < 0.5, "it does not wait for what is not to be had"
        leaves = next(seen for seen in agent.swarm.nodes() if seen.record.name == standing[-1])
        await agent.swarm.remove_node(leaves.record.id, force=True)
        await settle(world, 10.0)
        assert "ingress-sbox" in await containers(world, "docker_gwbridge", left_out)

    play(scenario, nodes=6)


def test_without_a_swarm_there_is_none() -> None:
    async def scenario(world: World) -> None:
        assert not world.running_agent("node-1").balancers.running

    play(scenario, nodes=1, swarm=False)


@pytest.mark.slow
@pytest.mark.long
def test_it_can_be_removed_from_a_swarm_of_any_size() -> None:
    async def scenario(world: World) -> None:
        assert (await world.request("node-1", "DELETE", "/networks/ingress")).status == 204
        await settle(world, 3.0)
        lasting = (keys.NODES, keys.MEMBERS, keys.LEADER)
        assert [key for key in await swarm_keys(world) if not key.startswith(lasting)] == [
            keys.NETWORKS_GUARD
        ]
        segments = [
            segment
            for node in world.hosts
            for segment in world.running_agent(node).switchboard.segments.values()
        ]
        assert "ingress" not in [segment.name for segment in segments]

    play(scenario, nodes=70)
