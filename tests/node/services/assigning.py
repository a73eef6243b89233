"""A swarm whose tasks only the test writes, as the leader would: for tests of what a node does with them."""

import asyncio
from collections.abc import Awaitable, Callable
from typing import Any

import msgspec

from shoal.engines.simulator.world import World
from shoal.kvstore.store import Delete, Put, Transaction
from shoal.node.model.service import LeaderRecord, TaskRecord, TaskStatus
from shoal.node.model.service_spec import TaskContainerSpec, TaskSpec
from shoal.node.model.times import format_rfc3339
from shoal.node.state import keys
from shoal.node.state.codec import encode
from tests.shoal.engines.simulator import play as simulated

LEADER = "node-1"
SLEEPS = TaskContainerSpec(image="alpine", args=("sleep", "100000"))


def play(scenario: Callable[[World], Awaitable[None]]) -> None:
    """Run a scenario in a swarm whose tasks only the test writes."""

    async def led(world: World) -> None:
        put = Put(keys.LEADER, encode(LeaderRecord(node="the test")))
        await cache(world).commit_change(lambda view: Transaction((), (put,)))
        await scenario(world)

    simulated.play(led)


async def write(world: World, task: TaskRecord, **changes: Any) -> TaskRecord:
    """Write a task's record, as the leader does."""
    task = msgspec.structs.replace(task, **changes)
    put = Put(keys.TASKS + task.id, encode(task))
    await cache(world).commit_change(lambda view: Transaction((), (put,)))
    return task


async def assign(world: World, node: str, spec: TaskContainerSpec = SLEEPS, **fields: Any) -> TaskRecord:
    """Give a node a new task of the service "web"."""
    now = format_rfc3339(world.clock.wall())
    template = fields.pop("template", TaskSpec())
    record = world.running_agent(node).membership
    assert record is not None
    task = TaskRecord(
        id=fields.pop("id", "t1"),
        service="s1",
        service_name="web",
        slot=fields.pop("slot", 1),
        node=record.me.id,
        created=now,
        spec=msgspec.structs.replace(template, container_spec=spec),
        assigned=TaskStatus(state="assigned", since=now, message="scheduler assigned task to node"),
        **fields,
    )
    return await write(world, task)


async def delete(world: World, task: TaskRecord) -> None:
    """Delete a task's record, as the leader does with old ones."""
    gone = Delete(keys.TASKS + task.id), Delete(keys.TASK_STATUS + task.id)
    await cache(world).commit_change(lambda view: Transaction((), gone))


def cache(world: World) -> Any:
    """The store of the swarm, as the leader sees it."""
    return world.running_agent(LEADER).swarm_cache


def status(world: World, task: TaskRecord) -> TaskStatus:
    """How far a task is, as the leader knows it."""
    services = cache(world).view.services
    found: TaskStatus = services.task_status(services.tasks[task.id])
    return found


async def becomes(world: World, task: TaskRecord, state: str, seconds: float = 20.0) -> TaskStatus:
    """Wait until a task is so far."""
    async with asyncio.timeout(seconds):
        await cache(world).wait_until(lambda view: status(world, task).state == state)
    return status(world, task)


def containers(world: World, node: str) -> dict[str, str]:
    """The containers of a node, and their states."""
    return {
        container.name: container.state.status for container in world.running_agent(node).containers.list()
    }
