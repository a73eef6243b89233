"""No request starves: not among many at one moment, and not on a host that is far from the store."""

import asyncio
from collections import Counter

import pytest

from shoal.engines.simulator.world import World
from shoal.kvstore.store import Put, Transaction
from shoal.node.errors import Failed
from shoal.node.model.network import EndpointSpec, NetworkSpec, Subnet
from shoal.node.state import keys
from tests.shoal.engines.simulator.play import overlay, play, start, swarm_keys

NODES = ("node-1", "node-2", "node-3")


def count_conflicts(world: World, **delays_s: float) -> Counter[str]:
    """Delay the commits of each node (default: 1 ms), and count those that fail, by node."""
    conflicts: Counter[str] = Counter()
    for node in NODES:
        store = world.running_agent(node).swarm_cache.store

        async def commit(transaction, node=node, inner=store.commit):
            await asyncio.sleep(delays_s.get(node.replace("-", "_"), 0.001))
            result = await inner(transaction)
            conflicts[node] += not result.succeeded
            return result

        store.commit = commit
    return conflicts


async def network(world: World, subnet: str) -> None:
    subnets = (Subnet(subnet=subnet, given=True),)
    spec = NetworkSpec(name="app", driver="overlay", attachable=True, subnets=subnets)
    await world.running_agent("node-1").controller.create(spec)


async def connect_all(world: World, node: str, names: list[str], at_once: int) -> None:
    async def work() -> None:
        while names:
            await world.running_agent(node).container_networks.connect("app", names.pop(), EndpointSpec())

    await asyncio.gather(*(work() for _ in range(at_once)))


async def containers(world: World, node: str, count: int) -> list[str]:
    names = [f"c{number}" for number in range(count)]
    for name in names:
        await start(world, node, name, "bridge")
    return names


async def churn(world: World, node: str) -> None:
    """Take address after address, until cancelled."""
    networks = world.running_agent(node).container_networks
    while True:
        await networks.connect("app", "c0", EndpointSpec())
        await networks.disconnect("app", "c0", force=False)


@pytest.mark.long
def test_hosts_stop_racing_for_addresses_and_still_use_the_whole_subnet() -> None:
    async def scenario(world: World) -> None:
        await network(world, "10.9.0.0/25")
        counts = dict(zip(NODES, (45, 40, 40), strict=True))
        names = {node: await containers(world, node, count) for node, count in counts.items()}
        conflicts = count_conflicts(world, node_2=0.0013, node_3=0.0017)
        await asyncio.gather(*(connect_all(world, node, names[node], 4) for node in NODES))
        view = world.running_agent("node-3").swarm_cache.view
        await asyncio.sleep(0.1)
        endpoints = view.network_endpoints(view.index.named["app"].id).values()
        assert {endpoint.address for endpoint in endpoints} == {f"10.9.0.{n}/25" for n in range(2, 127)}
        assert conflicts.total() < 90
        with pytest.raises(Failed, match="no available IPv4 addresses"):
            await start(world, "node-2", "late", "app")

    play(scenario)


def test_one_request_at_a_time_gets_the_next_address_on_every_host() -> None:
    async def scenario(world: World) -> None:
        await network(world, "10.9.0.0/24")
        given = []
        for number, node in enumerate(NODES * 2):
            given.append(await start(world, node, f"c{number}", "app"))
            await asyncio.sleep(0.1)
        assert given == [f"10.9.0.{n}" for n in range(2, 8)]

    play(scenario)


def test_a_slow_host_gets_an_address_and_a_virtual_one_beside_a_fast_host() -> None:
    async def scenario(world: World) -> None:
        await network(world, "10.9.0.0/16")
        await containers(world, "node-2", 1)
        conflicts = count_conflicts(world, node_1=0.02, node_2=0.002)
        fast = asyncio.ensure_future(churn(world, "node-2"))
        await start(world, "node-1", "slow", "app")
        task = {"ContainerSpec": {"Image": "alpine"}, "Networks": [{"Target": "app"}]}
        body = {"Name": "web", "TaskTemplate": task, "Mode": {"Replicated": {"Replicas": 0}}}
        assert (await world.request("node-1", "POST", "/services/create", body)).status == 201
        fast.cancel()
        assert conflicts["node-1"] < 12

    play(scenario)


@pytest.mark.parametrize("kind", ["networks", "services", "configs"])
def test_managers_take_turns_at_names_subnets_vnis_and_ports(kind: str) -> None:
    bodies = {
        "networks": {"Driver": "overlay"},
        "services": {
            "TaskTemplate": {"ContainerSpec": {"Image": "alpine"}},
            "Mode": {"Replicated": {"Replicas": 0}},
            "EndpointSpec": {"Ports": [{"TargetPort": 80}]},
        },
        "configs": {"Data": "eA=="},
    }

    async def scenario(world: World) -> None:
        conflicts, ended = count_conflicts(world, node_3=0.01), []

        async def create(node: str, name: str) -> None:
            answer = await world.request(node, "POST", f"/{kind}/create", {"Name": name, **bodies[kind]})
            assert answer.status == 201, answer.body
            ended.append(name)

        many = (create("node-1", f"n{number}") for number in range(80))
        await asyncio.gather(*many, create("node-2", "near"), create("node-3", "far"))
        assert conflicts.total() < 12
        assert ended.index("far") < 60, "it does not wait for the end of the burst"
        assert not [key for key in await swarm_keys(world) if key.startswith(keys.TURNS)]

    play(scenario)


def test_the_ticket_of_a_dead_host_only_delays() -> None:
    async def scenario(world: World) -> None:
        ticket = Put(keys.TURNS + "dead", keys.NETWORKS_GUARD.encode())
        await world.store.new_client("test").commit(Transaction((), (ticket,)))
        await asyncio.sleep(0.1)
        await overlay(world, "app")

    play(scenario)


def test_the_ticket_of_a_dead_host_is_waited_for_once_and_fails_no_request() -> None:
    async def scenario(world: World) -> None:
        ticket = Put(keys.TURNS + "dead", keys.NETWORKS_GUARD.encode())
        await world.store.new_client("test").commit(Transaction((), (ticket,)))
        await asyncio.sleep(0.1)
        count_conflicts(world, node_3=0.01)
        now = asyncio.get_running_loop().time
        begun, bodies = now(), ({"Name": f"n{number}", "Driver": "overlay"} for number in range(9))
        answers = await asyncio.gather(
            *(world.request(node, "POST", "/networks/create", next(bodies)) for node in NODES * 3)
        )
        assert [answer.status for answer in answers] == [201] * 9
        assert now() - begun < 4

    play(scenario)
