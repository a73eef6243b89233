"""Containers reach a service by its name, and the hosts' clients by its published port."""

from typing import Any

import pytest

from shoal.engines.simulator.world import World
from shoal.node.errors import Failed
from shoal.node.model.container import ContainerSpec
from tests.node.services.asking import ask, create, published, update
from tests.shoal.engines.simulator.play import overlay, play, run, settle


async def serve(world: World, name: str = "web", *, replicas: int = 3, **more: Any) -> str:
    """Create a service in the network "app" whose tasks answer with their name and their client's address."""
    template = {
        "ContainerSpec": {"Image": "traefik/whoami"},
        "Networks": [{"Target": "app", "Aliases": ["www"]}],
    }
    mode = {"Replicated": {"Replicas": replicas}}
    identity = await create(world, name, TaskTemplate=template, Mode=mode, **more)
    await settle(world, 3.0)
    return identity


async def look_up(world: World, name: str, node: str = "node-1") -> list[str]:
    """The addresses that a container in the network "app" gets for a name."""
    outcome = await run(world, node, "app", "nslookup", name)
    return sorted(line.split()[1] for line in outcome.text.splitlines()[3:] if line.startswith("Address"))


async def answer(world: World, url: str = "http://web", node: str = "node-1") -> tuple[str, str]:
    """Who answers a container in the network "app", and as whom it sees the client."""
    return seen((await run(world, node, "app", "wget", "-qO-", url)).text)


def seen(text: str) -> tuple[str, str]:
    """The server's and the client's address in what a task has answered."""
    lines = dict(line.split(": ", 1) for line in text.splitlines() if ": " in line)
    return lines["Server address"].partition(":")[0], lines["Client address"].partition(":")[0]


async def balancers(world: World) -> dict[str, str]:
    """The address that the balancer of each node has in the network "app"."""
    found = {}
    for node in world.hosts:
        shown = (await ask(world, "GET", "/networks/app", node=node))["Containers"]
        assert shown["lb-app"]["Name"] == "app-endpoint"
        found[node] = shown["lb-app"]["IPv4Address"].partition("/")[0]
    return found


def test_a_service_has_one_address_and_its_tasks_are_found_by_another_name() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await serve(world)
        tasks = await look_up(world, "tasks.web")
        assert len(tasks) == 3
        for node in world.hosts:
            assert await look_up(world, "web", node) == await look_up(world, "www", node) == ["10.0.1.2"]
            assert await look_up(world, "tasks.www", node) == tasks
        assert await look_up(world, "web.1") == []

    play(scenario)


@pytest.mark.long
def test_requests_reach_all_tasks_in_turn_and_each_sees_the_balancer_of_the_clients_node() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await serve(world)
        tasks, own = await look_up(world, "tasks.web"), await balancers(world)
        for node in world.hosts:
            answers = [await answer(world, node=node) for _ in range(6)]
            assert sorted(server for server, _ in answers) == sorted(2 * tasks)
            assert answers[:3] == answers[3:]
            assert {client for _, client in answers} == {own[node]}

    play(scenario)


def lan_address(world: World, node: str) -> str:
    return world.hosts[node].config.lan_address.partition("/")[0]


async def knock(world: World, node: str, address: str, network: str = "host") -> tuple[str, str]:
    """Who answers a program of a host at port 8080, and as whom it sees the client; empty if nobody does."""
    outcome = await run(world, node, network, "wget", "-q", "-T", "3", "-O-", f"http://{address}:8080")
    return seen(outcome.text) if outcome.code == 0 else ("", "")


def test_a_published_port_answers_on_every_host_wherever_the_task_runs() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await serve(world, replicas=1, EndpointSpec=published(8080))
        ingress = {}
        for node in world.hosts:
            shown = (await ask(world, "GET", "/networks/ingress", node=node))["Containers"]
            ingress[node] = shown["ingress-sbox"]["IPv4Address"].partition("/")[0]
        task, _ = await knock(world, "node-1", lan_address(world, "node-1"))
        for node in world.hosts:
            entered_at = [
                await knock(world, "node-1", lan_address(world, node)),
                await knock(world, node, lan_address(world, node)),
                await knock(world, node, "127.0.0.1"),
                await knock(world, node, lan_address(world, node), "bridge"),
                await knock(world, node, lan_address(world, node), "app"),
            ]
            assert entered_at == [(task, ingress[node])] * 5
        await update(world, "web", Mode={"Replicated": {"Replicas": 0}})
        await settle(world, 15.0)
        assert await knock(world, "node-1", lan_address(world, "node-2")) == ("", "")

    play(scenario)


def test_a_published_port_is_taken_on_every_host_and_a_container_that_has_it_keeps_it() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        spec = ContainerSpec(image="nginx", port_bindings={"80/tcp": (("", "8080"),)})
        containers = world.running_agent("node-2").containers
        first, _ = await containers.create("first", spec)
        await containers.start(first)
        await serve(world, replicas=1, EndpointSpec=published(8080))
        assert "service=web port=8080 reason=address already in use" in world.log.as_text()
        second, _ = await world.running_agent("node-3").containers.create("second", spec)
        told = r"failed to bind host port for 0\.0\.0\.0:8080:.*: address already in use"
        with pytest.raises(Failed, match=told):
            await world.running_agent("node-3").containers.start(second)
        await containers.remove(first, force=True)
        await settle(world, 6.0)
        assert (await knock(world, "node-1", lan_address(world, "node-2")))[0]

    play(scenario)


def test_a_port_that_a_container_has_is_reported_once_however_many_services_come() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-3")
        spec = ContainerSpec(image="nginx", port_bindings={"80/tcp": (("", "8080"),)})
        identity, _ = await agent.containers.create("", spec)
        await agent.containers.start(identity)
        for port in (8080, 8081, 8082):
            await create(world, f"web-{port}", EndpointSpec=published(port))
            await settle(world, 3.0)
        await settle(world, 30.0)
        assert world.log.as_text().count("port_not_open") == 1
        await agent.containers.remove(identity, force=True)
        await settle(world, 6.0)
        assert 8080 in {port.number for port in agent.services.mesh.open_ports}

    play(scenario)


def test_the_tables_of_a_node_show_its_connections_with_tasks() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await serve(world, replicas=2)
        tasks = await look_up(world, "tasks.web")
        for _ in range(3):
            await answer(world)
        (tables,) = world.running_agent("node-1").status.forwarding_tables("app")
        assert [(row.service, row.called, row.task, row.connections) for row in tables.back_ends] == [
            ("web", "10.0.1.2", tasks[0], 2),
            ("web", "10.0.1.2", tasks[1], 1),
        ]

    play(scenario)
