"""The logs of tasks, read by a manager from the node that runs them."""

import asyncio
from contextlib import aclosing

import pytest

from shoal.engines.simulator.world import World
from shoal.node.errors import Unavailable
from shoal.node.model.output import DockerLogsOptions
from shoal.node.model.service import TaskRecord
from shoal.node.model.service_spec import TaskContainerSpec
from tests.node.services.assigning import assign, becomes, play, write

TALKS = TaskContainerSpec(image="alpine", args=("sh", "-c", "echo one; echo two >&2; sleep 5; echo three"))


async def log(world: World, task: TaskRecord, spec: DockerLogsOptions, node: str = "node-1") -> list[bytes]:
    """What a node reads of a task's log."""
    async with aclosing(world.running_agent(node).services.logs.read(task, spec)) as lines:
        return [line.data async for line in lines]


def test_a_manager_reads_the_log_of_a_task_wherever_it_runs() -> None:
    async def scenario(world: World) -> None:
        task = await assign(world, "node-2", TALKS)
        await becomes(world, task, "running")
        await world.clock.sleep(1)
        for node in world.hosts:
            assert await log(world, task, DockerLogsOptions(), node) == [b"one\n", b"two\n"]
            assert await log(world, task, DockerLogsOptions(stdout=False), node) == [b"two\n"]
            assert await log(world, task, DockerLogsOptions(tail=1), node) == [b"two\n"]
        assert await log(world, task, DockerLogsOptions(follow=True)) == [b"one\n", b"two\n", b"three\n"]

    play(scenario)


def test_who_follows_a_log_waits_for_the_container() -> None:
    async def scenario(world: World) -> None:
        task = await assign(world, "node-2", TALKS, desired="ready")
        reading = asyncio.ensure_future(log(world, task, DockerLogsOptions(follow=True)))
        await becomes(world, task, "ready")
        assert await log(world, task, DockerLogsOptions()) == []
        assert not reading.done()
        await write(world, task, desired="running")
        assert await reading == [b"one\n", b"two\n", b"three\n"]

    play(scenario)


def test_a_lost_node_has_no_logs() -> None:
    async def scenario(world: World) -> None:
        task = await assign(world, "node-2", TALKS)
        await becomes(world, task, "running")
        await world.clock.sleep(1)
        lines = world.running_agent("node-1").services.logs.read(task, DockerLogsOptions(follow=True))
        assert (await anext(lines)).data == b"one\n"
        assert (await anext(lines)).data == b"two\n"
        await world.kill_node("node-2")
        with pytest.raises(Unavailable, match=f"^node {task.node} is not available$"):
            await anext(lines)
        await world.clock.sleep(5)
        with pytest.raises(Unavailable, match=f"^node {task.node} is not available$"):
            await log(world, task, DockerLogsOptions())

    play(scenario)
