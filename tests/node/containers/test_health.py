"""Health checks: from `docker run --health-cmd` to what inspect, ps and events say."""

from typing import Any

import pytest

from shoal.engines.simulator.world import World
from tests.node.containers.test_limits import refused
from tests.node.containers.test_run_options import ask, names, running
from tests.shoal.engines.simulator.play import play

SECOND = 1_000_000_000


def check(command: str, **settings: Any) -> dict[str, Any]:
    """Once a second; one failure is enough."""
    return {
        "Healthcheck": {"Test": ["CMD-SHELL", command], "Interval": SECOND, "Retries": 1, **settings},
        "Cmd": ["sh", "-c", "while true; do sleep 1; done"],
    }


async def health(world: World, name: str) -> Any:
    return (await ask(world, "GET", f"/containers/{name}/json"))["State"].get("Health")


def test_a_container_is_healthy_while_its_check_succeeds() -> None:
    async def scenario(world: World) -> None:
        shown = await running(world, "web", **check("echo fine; test ! -e /tmp/broken", Retries=2))
        assert shown["State"]["Health"] == {"Status": "starting", "FailingStreak": 0, "Log": []}
        assert [row["Status"] for row in await ask(world, "GET", "/containers/json")] == [
            "Up Less than a second (health: starting)"
        ]
        await world.clock.sleep(1.5)
        found = await health(world, "web")
        assert (found["Status"], found["FailingStreak"]) == ("healthy", 0)
        assert [(entry["ExitCode"], entry["Output"]) for entry in found["Log"]] == [(0, "fine\n")]
        assert await names(world, health=["healthy"]) == ["web"]
        body = {"Cmd": ["touch", "/tmp/broken"]}
        identity = (await ask(world, "POST", "/containers/web/exec", body))["Id"]
        await ask(world, "POST", f"/exec/{identity}/start", {"Detach": True})
        await world.clock.sleep(1)
        assert ((await health(world, "web"))["Status"], (await health(world, "web"))["FailingStreak"]) == (
            "healthy",
            1,
        )
        await world.clock.sleep(6)
        found = await health(world, "web")
        assert (found["Status"], len(found["Log"])) == ("unhealthy", 5)
        told = [event.action for event in world.running_agent("node-1").events.events_since(0)]
        assert [action for action in told if action.startswith("health")] == [
            "health_status: healthy",
            "health_status: unhealthy",
        ]
        await running(world, "plain")
        assert await health(world, "plain") is None
        assert await names(world, health=["none"]) == ["plain"]

    play(scenario, nodes=1, swarm=False)


def test_a_new_container_may_fail_for_a_while() -> None:
    async def scenario(world: World) -> None:
        third_time = "test -e /b && exit 0; test -e /a && echo >/b; echo >/a; false"
        slow = check(third_time, StartPeriod=10 * SECOND, StartInterval=SECOND)
        await running(world, "slow", **slow)
        await world.clock.sleep(2.5)
        assert (await health(world, "slow"))["Status"] == "starting"
        await world.clock.sleep(1)
        assert (await health(world, "slow"))["Status"] == "healthy"

    play(scenario, nodes=1, swarm=False)


@pytest.mark.parametrize(
    ("command", "output"),
    [("sleep 60", "Health check exceeded timeout (1s)"), ("nosuch", "sh: nosuch: not found: ")],
)
def test_why_a_check_fails_is_kept(command: str, output: str) -> None:
    async def scenario(world: World) -> None:
        await running(world, "web", **check(command, Timeout=SECOND))
        await world.clock.sleep(2.5)
        found = await health(world, "web")
        assert found["Status"] == "unhealthy"
        assert found["Log"][0]["Output"].startswith(output)

    play(scenario, nodes=1, swarm=False)


def test_durations_that_nobody_can_mean_are_refused() -> None:
    async def scenario(world: World) -> None:
        body = {"Image": "alpine", "Healthcheck": {"Test": ["CMD", "true"], "Interval": 5}}
        words = "Interval in Healthcheck cannot be less than 1ms"
        assert await refused(world, "/containers/create", body) == (400, words)

    play(scenario, nodes=1, swarm=False)
