"""Nodes that managers remove from the swarm, promote and demote, in a simulated world."""

import pytest

from shoal.engines.simulator.world import World
from shoal.kvstore.store import Delete, Transaction
from shoal.node.errors import InvalidParameter, NodeError, Unavailable
from shoal.node.model.facts import SwarmNodeWithStatus
from shoal.node.model.member import NodeSpec
from shoal.node.model.network import NetworkSpec, Subnet
from tests.shoal.engines.simulator.play import overlay, play, reaches, settle, start, swarm_keys

DOWN_S = 4.0
WORKER = NodeSpec(role="worker", availability="active", labels={})
MANAGER = NodeSpec(role="manager", availability="active", labels={})


def seen(world: World, name: str, by: str = "node-1") -> SwarmNodeWithStatus:
    nodes = world.running_agent(by).swarm.nodes()
    return next(node for node in nodes if node.record.name == name)


async def remove(world: World, name: str, *, force: bool = False) -> None:
    await world.running_agent("node-1").swarm.remove_node(seen(world, name).record.id, force=force)


async def update(world: World, name: str, spec: NodeSpec) -> None:
    node = seen(world, name)
    await world.running_agent("node-1").swarm.update_node(node.record.id, node.version, spec)


def test_what_a_removed_node_owned_goes_free() -> None:
    async def scenario(world: World) -> None:
        subnet = Subnet(subnet="10.0.9.0/24", given=True)
        spec = NetworkSpec(name="app", driver="overlay", attachable=True, subnets=(subnet,))
        await world.running_agent("node-1").controller.create(spec)
        await settle(world)
        await start(world, "node-4", "lost", "app", address="10.0.9.7")
        with pytest.raises(InvalidParameter, match=r"node \w{25} is not down and can't be removed$"):
            await remove(world, "node-4")
        await world.kill_node("node-4")
        await settle(world, DOWN_S)
        await remove(world, "node-4")
        assert [key for key in await swarm_keys(world) if "node-4" in key or "10.0.9.7" in key] == []
        assert await start(world, "node-1", "heir", "app", address="10.0.9.7") == "10.0.9.7"
        await world.start("node-4")  # Shoal lets it join again
        await settle(world)
        assert seen(world, "node-4").member is not None
        assert await start(world, "node-4", "new", "app") == "10.0.9.2"

    play(scenario, nodes=4)


def test_a_manager_that_is_down_is_demoted_and_then_removed() -> None:
    async def scenario(world: World) -> None:
        await world.kill_node("node-3")
        await settle(world, DOWN_S)
        with pytest.raises(InvalidParameter, match="It must be demoted to worker before removal"):
            await remove(world, "node-3", force=True)
        with pytest.raises(InvalidParameter, match="this would result in a loss of quorum"):
            await update(world, "node-1", WORKER)
        await update(world, "node-3", WORKER)
        await remove(world, "node-3")
        assert [node.record.name for node in world.running_agent("node-1").swarm.nodes()] == [
            "node-1",
            "node-2",
        ]

    play(scenario)


def test_a_node_that_lives_is_removed_by_force_and_knows_it() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        address = await start(world, "node-4", "lost", "app")
        await start(world, "node-1", "web", "app")
        assert await reaches(world, "node-1", "web", address)
        await remove(world, "node-4", force=True)
        await settle(world, DOWN_S)
        assert [key for key in await swarm_keys(world) if "node-4" in key or address in key] == []
        assert not await reaches(world, "node-1", "web", address)
        removed = world.running_agent("node-4")
        assert removed.swarm.state_for_docker_info().state == "error"
        with pytest.raises(Unavailable, match="not a swarm manager"):
            removed.swarm.nodes()
        with pytest.raises(NodeError, match="host node-4 does not belong to the swarm"):
            await start(world, "node-4", "more", "app")
        await removed.containers.remove("lost", force=True)
        await start(world, "node-4", "own", "bridge")
        await world.kill_node("node-4")
        await world.start("node-4")
        await settle(world)
        assert removed is not world.running_agent("node-4")
        assert world.running_agent("node-4").swarm.state_for_docker_info().state == "active"

    play(scenario, nodes=4)


def test_a_node_that_was_away_when_it_was_removed_does_not_come_back_by_itself() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await start(world, "node-4", "lost", "app")
        world.freeze_node("node-4")
        await settle(world, DOWN_S)
        await remove(world, "node-4")
        world.thaw_node("node-4")
        await settle(world, DOWN_S)
        assert [key for key in await swarm_keys(world) if "node-4" in key] == []
        assert world.running_agent("node-4").swarm.state_for_docker_info().state == "error"

    play(scenario, nodes=4)


def test_records_of_removed_nodes_that_were_left_are_swept() -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        address = await start(world, "node-4", "lost", "app")
        await world.kill_node("node-4")
        await settle(world, DOWN_S)
        session = world.store.new_client("test")
        gone = Transaction((), (Delete("/shoal/v1/nodes/node-4"),))
        await session.commit(gone)  # its remover died half-way
        await settle(world, 2.0)
        assert [key for key in await swarm_keys(world) if address in key] == []

    play(scenario, nodes=4)


def shown(world: World, name: str) -> list[str]:
    """The role that a node has for `shoal status`, and for those who watch it."""
    agent = world.running_agent(name)
    return [agent.status.read().role, agent.metrics.read().role]


def test_a_promoted_worker_manages_and_a_demoted_manager_does_not() -> None:
    async def scenario(world: World) -> None:
        spec = NetworkSpec(name="app", driver="overlay")
        with pytest.raises(NodeError, match="from a worker node"):
            await world.running_agent("node-4").controller.create(spec)
        await update(world, "node-4", MANAGER)
        await settle(world)
        await world.running_agent("node-4").controller.create(spec)
        assert seen(world, "node-1", by="node-4").leader
        assert shown(world, "node-4") == ["manager", "manager"]
        await update(world, "node-4", WORKER)
        await settle(world)
        assert shown(world, "node-4") == ["worker", "worker"]
        with pytest.raises(Unavailable, match="Worker nodes can't be used"):
            world.running_agent("node-4").swarm.nodes()
        await world.kill_node("node-4")
        await world.start("node-4")
        await settle(world)
        assert seen(world, "node-4").record.role == "worker"

    play(scenario, nodes=4)
