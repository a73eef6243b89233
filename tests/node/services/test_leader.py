"""The managers choose a leader, and services go on when it is lost."""

from typing import Any

from msgspec.structs import replace

from shoal.engines.simulator.world import World
from shoal.kvstore.store import Put, Transaction
from shoal.node.chaos.impairments.link import Delay
from shoal.node.chaos.kinds import Plane
from shoal.node.model.member import NodeSpec
from shoal.node.model.service import LeaderRecord, TaskRecord
from shoal.node.state import keys
from shoal.node.state.codec import encode
from shoal.node.state.store_cache import StoreCache
from tests.node.services.asking import ask, service_body
from tests.shoal.engines.simulator.breaking import fault
from tests.shoal.engines.simulator.play import play, settle

DOWN_AFTER_S = 3.0 + 15.0
"""The lease, and the setting node_down_after_s."""


def cache(world: World, node: str) -> StoreCache:
    found = world.running_agent(node).swarm_cache
    assert found is not None
    return found


def leader(world: World, node: str = "node-2") -> str:
    """The name of the leading manager."""
    view = cache(world, node).view
    names = {record.id: record.name for record in view.nodes.values()}
    return names[view.services.leader.node] if view.services.leader is not None else ""


async def create(world: World, replicas: int, node: str = "node-1", **more: Any) -> str:
    """Create a service "web" whose tasks stop within a second."""
    body = service_body("web", Mode={"Replicated": {"Replicas": replicas}}, **more)
    body["TaskTemplate"]["ContainerSpec"] |= {"Image": "alpine", "Args": ["sleep", "1000"]}
    body["TaskTemplate"]["ContainerSpec"]["StopGracePeriod"] = 1_000_000_000
    return str((await ask(world, "POST", "/services/create", body, node))["ID"])


async def update(world: World, service: str, node: str = "node-1", **environment: str) -> None:
    """Give the tasks of a service other variables."""
    seen = await ask(world, "GET", f"/services/{service}", node=node)
    container = seen["Spec"]["TaskTemplate"]["ContainerSpec"]
    container["Env"] = [f"{name}={value}" for name, value in environment.items()]
    version = seen["Version"]["Index"]
    await ask(world, "POST", f"/services/{service}/update?version={version}", seen["Spec"], node)


def running(world: World, node: str = "node-2") -> list[TaskRecord]:
    """The tasks of all services that run on living nodes, by slot."""
    view = cache(world, node).view
    alive, services = {member.id for member in view.members.values()}, view.services
    tasks = [task for task in services.tasks.values() if services.task_status(task).state == "running"]
    tasks = [task for task in tasks if task.node in alive]
    return sorted(tasks, key=lambda task: task.slot)


def test_one_manager_leads_and_each_replica_runs_on_its_own_node() -> None:
    async def scenario(world: World) -> None:
        await create(world, 3)
        await settle(world)
        assert [task.slot for task in running(world)] == [1, 2, 3]
        assert len({task.node for task in running(world)}) == 3
        nodes = await ask(world, "GET", "/nodes")
        leaders = [n["Description"]["Hostname"] for n in nodes if n.get("ManagerStatus", {}).get("Leader")]
        assert leaders == [leader(world)] == ["node-1"]
        for task in running(world):
            assert f"task.running service=web task=web.{task.slot}.{task.id}\n" in world.log.as_text()
            name = next(node["Description"]["Hostname"] for node in nodes if node["ID"] == task.node)
            assert world.running_agent(name).metrics.read().tasks == {"web": {"running": 1}}

    play(scenario)


def test_when_the_leader_dies_another_manager_finishes_the_update() -> None:
    async def scenario(world: World) -> None:
        service = await create(world, 4)
        await settle(world)
        await update(world, service, VERSION="2")
        await settle(world, 1.5)
        await world.kill_node("node-1")
        await settle(world, 4.0)
        assert leader(world) in ("node-2", "node-3")
        await settle(world, DOWN_AFTER_S + 20.0)
        envs = [task.spec.container_spec.env for task in running(world)]  # type: ignore[union-attr]
        assert envs == 4 * [("VERSION=2",)]
        seen = await ask(world, "GET", f"/services/{service}", node="node-2")
        assert seen["UpdateStatus"]["State"] == "completed"

    play(scenario)


def test_a_leader_that_was_frozen_can_not_write_any_more() -> None:
    async def scenario(world: World) -> None:
        service = await create(world, 2, "node-2")
        await settle(world)
        world.freeze_node("node-1")
        await settle(world, 5.0)
        assert leader(world) != "node-1"
        await update(world, service, "node-2", VERSION="2")
        world.thaw_node("node-1")
        await settle(world, 30.0)
        assert leader(world) != "node-1"
        assert [task.slot for task in running(world)] == [1, 2]
        elected = [line for line in world.log.as_text().splitlines() if "leader.elected" in line]
        assert len(elected) == 2

    play(scenario)


def test_a_demoted_leader_resigns() -> None:
    async def scenario(world: World) -> None:
        node = next(
            each for each in world.running_agent("node-2").swarm.nodes() if each.record.name == "node-1"
        )
        spec = NodeSpec(role="worker", availability="active", labels={})
        await world.running_agent("node-2").swarm.update_node(node.record.id, node.version, spec)
        await settle(world)
        assert leader(world) in ("node-2", "node-3")
        await create(world, 2, "node-2")
        await settle(world)
        assert len(running(world)) == 2

    play(scenario)


def test_a_dead_node_s_replica_runs_elsewhere_after_the_engine_s_time() -> None:
    async def scenario(world: World) -> None:
        await create(world, 3)
        await settle(world)
        await world.kill_node("node-3")
        await settle(world, DOWN_AFTER_S + 3.5)
        assert len(running(world)) == 2, "the restart delay counts from the moment when the node is down"
        await settle(world, 2.5)
        assert [task.slot for task in running(world)] == [1, 2, 3]
        await world.start("node-3")
        await settle(world, 5.0)
        assert [task.slot for task in running(world)] == [1, 2, 3], "the old task has ended with its node"

    play(scenario)


def test_a_global_task_waits_until_its_node_has_room() -> None:
    async def scenario(world: World) -> None:
        body = service_body("first", Mode={"Global": {}})
        body["TaskTemplate"]["ContainerSpec"] |= {"Image": "alpine", "Args": ["sleep", "1000"]}
        body["TaskTemplate"]["Resources"] = {"Reservations": {"NanoCPUs": 700_000_000}}
        for name in ("first", "second"):
            await ask(world, "POST", "/services/create", {**body, "Name": name})
            await settle(world)
        assert [task.service_name for task in running(world)] == 3 * ["first"]
        await ask(world, "DELETE", "/services/first")
        await settle(world, 15.0)
        assert [task.service_name for task in running(world)] == 3 * ["second"]

    play(scenario)


def test_a_swarm_whose_store_is_slow_has_a_leader_again_after_a_pause() -> None:
    async def scenario(world: World) -> None:
        fault(world, "node-1", Delay(0.3), Plane.STORE, for_s=60.0)
        world.freeze_node("node-1")
        await settle(world, 6.0)
        world.thaw_node("node-1")
        await settle(world, 10.0)
        assert leader(world, "node-1") == "node-1"

    play(scenario, nodes=1)


def test_a_service_with_which_the_leader_cannot_deal_does_not_stop_the_others() -> None:
    async def scenario(world: World) -> None:
        other = await ask(world, "POST", "/services/create", service_body("other"))
        await settle(world)
        [task] = running(world)
        at_the_end_of_time = replace(task, created="9999-12-31T23:59:59.9999Z")
        put = Put(keys.TASKS + task.id, encode(at_the_end_of_time))
        await cache(world, "node-1").commit_change(lambda view: Transaction((), (put,)))
        await update(world, other["ID"], VERSION="2")
        await create(world, 2)
        await settle(world)
        assert f"node.bug task=decision about service {other['ID']}" in world.log.as_text()
        assert [task.service_name for task in running(world)] == ["other", "web", "web"]

    play(scenario)


def test_without_a_leader_nothing_is_decided() -> None:
    async def scenario(world: World) -> None:
        put = Put(keys.LEADER, encode(LeaderRecord(node="somebody else")))
        await cache(world, "node-1").commit_change(lambda view: Transaction((), (put,)))
        await create(world, 2)
        await settle(world, 10.0)
        assert running(world) == []

    play(scenario)
