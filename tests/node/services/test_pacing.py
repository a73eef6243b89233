"""Where many hosts share a machine, the leader lets only some tasks start at a time."""

import pytest

from shoal.engines.simulator.world import World
from shoal.node.services.orchestrator import pacing
from tests.node.services.asking import ask
from tests.shoal.engines.simulator.play import play, settle

NEVER_HEALTHY = {"Test": ["CMD", "false"], "Interval": 600 * 10**9}


@pytest.fixture(autouse=True)
def small_limits(monkeypatch) -> None:
    for name, value in (("HOSTS_MIN", 1), ("STARTS_MAX", 4), ("GROUP_MIN", 2)):
        monkeypatch.setattr(pacing, name, value)


async def create(world: World, name: str, replicas: int, constraint: str = "", **container: object) -> None:
    template = {
        "ContainerSpec": {"Image": "alpine", "Command": ["sleep", "1000"], **container},
        "Placement": {"Constraints": [constraint] if constraint else []},
    }
    spec = {"Name": name, "TaskTemplate": template, "Mode": {"Replicated": {"Replicas": replicas}}}
    await ask(world, "POST", "/services/create", spec)


async def count(world: World, *states: str) -> int:
    return sum(task["Status"]["State"] in states for task in await ask(world, "GET", "/tasks"))


def test_all_replicas_start_in_turn_past_tasks_without_a_node() -> None:
    async def scenario(world: World) -> None:
        await create(world, "nowhere", 10, "node.labels.zone==none")
        await create(world, "web", 20)
        for _ in range(100):
            assert await count(world, "assigned", "preparing", "ready", "starting") <= 4
            await settle(world, 0.05)
        assert (await count(world, "running"), await count(world, "pending")) == (20, 10)

    play(scenario)


def test_tasks_that_never_get_healthy_hold_others_back_only_for_a_while() -> None:
    async def scenario(world: World) -> None:
        await create(world, "sick", 4, Healthcheck=NEVER_HEALTHY)
        await settle(world)
        await create(world, "web", 4)
        await settle(world, 5)
        assert await count(world, "running") == 0
        await settle(world, pacing.START_S)
        assert await count(world, "running") == 4

    play(scenario)
