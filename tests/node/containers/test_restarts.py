"""Containers that start again by themselves, and what a node's end and return make of them."""

import asyncio
import json

import pytest

from shoal.engines.simulator.world import World
from shoal.node.errors import Failed
from shoal.node.model.container import ContainerExit, ContainerSpec, RestartPolicy
from shoal.node.programs.simulated_runtime import SimulatedRuntime, SimulatedTask
from shoal.node.runtime.runtime import ProgramSpec
from tests.node.containers.test_run_options import ask, running
from tests.shoal.engines.simulator.play import overlay, play, run, start

BACKOFF_S = 0.1


def shown(world: World, *names: str) -> list[tuple[str, int, int]]:
    """Status, exit code and RestartCount."""
    states = [world.running_agent("node-1").container_records.find(name).state for name in names]
    return [(state.status, state.exit_code, state.restarts) for state in states]


async def runs(world: World, name: str, *command: str, policy: str = "always", port: str = "") -> None:
    """`docker run -d --restart POLICY`."""
    spec = ContainerSpec(
        image="alpine",
        command=command,
        restart=RestartPolicy(policy),
        port_bindings={"80/tcp": (("", port),)} if port else {},
    )
    agent = world.running_agent("node-1")
    await agent.containers.create(name, spec)
    await agent.containers.start(name)


def test_who_waits_hears_of_the_first_end_though_the_container_starts_again() -> None:
    async def scenario(world: World) -> None:
        await runs(world, "loop", "sleep", "2")
        assert await world.running_agent("node-1").programs.wait_for_exit(
            "loop", "not-running"
        ) == ContainerExit(0)
        assert shown(world, "loop") == [("restarting", 0, 1)]
        await world.clock.sleep(2 * BACKOFF_S)
        assert shown(world, "loop") == [("running", 0, 1)]

    play(scenario, nodes=1, swarm=False)


@pytest.mark.parametrize("start_fails", [False, True])
def test_inspect_at_the_exit_of_a_restart_waits_for_the_start(
    start_fails: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Compose takes "exited" for the end of its service."""

    async def scenario(world: World) -> None:
        start = SimulatedRuntime.start

        async def slowly(runtime: SimulatedRuntime, program: ProgramSpec) -> SimulatedTask:
            await world.clock.sleep(5)
            if start_fails:
                raise Failed("no start")
            return await start(runtime, program)

        await runs(world, "app", "sleep", "1000", policy="no")
        monkeypatch.setattr(SimulatedRuntime, "start", slowly)
        restart = asyncio.ensure_future(world.request("node-1", "POST", "/containers/app/restart?t=0"))
        await world.running_agent("node-1").programs.wait_for_exit("app", "next-exit")
        answer = await world.request("node-1", "GET", "/containers/app/json")
        assert json.loads(answer.body)["State"]["Running"] is not start_fails
        assert (await restart).status == (500 if start_fails else 204)

    play(scenario, nodes=1, swarm=False)


def test_ports_and_mac_addresses_return_with_the_node() -> None:
    async def scenario(world: World) -> None:
        mac, named = "02:42:ac:11:00:42", {"com.docker.network.bridge.name": "mine"}
        await ask(world, "POST", "/networks/create", {"Name": "mine", "Options": named})
        endpoints = {"EndpointsConfig": {"mine": {"MacAddress": mac}}}
        await running(world, "fixed", HostConfig={"NetworkMode": "mine"}, NetworkingConfig=endpoints)
        await ask(world, "POST", "/containers/fixed/stop?t=0")
        host = {"PortBindings": {"80/tcp": []}, "RestartPolicy": {"Name": "unless-stopped"}}
        await running(world, "web", "nginx", HostConfig=host)
        await world.stop("node-1")
        await world.start("node-1")
        await ask(world, "POST", "/containers/fixed/start")
        fixed, web = [
            (await ask(world, "GET", f"/containers/{name}/json"))["NetworkSettings"]
            for name in ("fixed", "web")
        ]
        assert fixed["Networks"]["mine"]["MacAddress"] == mac
        ipv4, _ = web["Ports"]["80/tcp"]
        assert (
            await run(world, "node-1", "bridge", "wget", "-qO-", f"172.17.0.1:{ipv4['HostPort']}")
        ).code == 0

    play(scenario, nodes=1, swarm=False)


RESTARTING = "ontainer ID is restarting, wait until the container is running"


@pytest.mark.parametrize(
    ("method", "path", "message"),
    [
        (
            "DELETE",
            "",
            'cannot remove container "loop": container is restarting: '
            "stop the container before removing or force remove",
        ),
        ("POST", "/exec", f"C{RESTARTING}"),
        ("POST", "/pause", f"C{RESTARTING}"),
        ("GET", "/top", f"C{RESTARTING}"),
        ("POST", "/attach?stream=1", f"c{RESTARTING.replace('ID', 'loop')}"),
    ],
)
def test_a_container_that_waits_to_start_again_counts_as_running(
    method: str, path: str, message: str
) -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        await runs(world, "loop", "false")
        await agent.programs.wait_for_exit("loop", "not-running")
        body = {"Cmd": ["true"]} if path == "/exec" else None
        answer = await world.request("node-1", method, f"/containers/loop{path}", body)
        words = message.replace("ID", agent.container_records.find("loop").id)
        assert (answer.status, json.loads(answer.body)["message"]) == (409, words)
        assert (await world.request("node-1", "POST", "/containers/loop/start")).status == 304
        await agent.containers.remove("loop", force=True)
        await world.clock.sleep(1)
        assert agent.containers.list() == []

    play(scenario, nodes=1, swarm=False)


@pytest.mark.parametrize("verb", ["stop", "kill"])
def test_a_container_that_waits_to_start_again_can_be_ended(verb: str) -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        await runs(world, "loop", "false")
        await agent.programs.wait_for_exit("loop", "not-running")
        if verb == "stop":
            await agent.containers.stop("loop", timeout_s=None, signal=None)
        else:
            await agent.containers.kill("loop", 9)
        await world.clock.sleep(10)
        assert shown(world, "loop") == [("exited", 1, 1)]
        await agent.containers.remove("loop", force=False)

    play(scenario, nodes=1, swarm=False)


def test_a_start_that_fails_leaves_how_the_container_ended_before() -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        for name, policy in (("three", "no"), ("loop", "always")):
            await runs(world, name, "sh", "-c", "sleep 1; exit 3", policy=policy, port="8080")
            ended = agent.programs.wait_for_exit(name, "not-running")
            if name == "loop":
                await ended
            else:
                await world.clock.sleep(1.5)
        await runs(world, "thief", "sleep", "1000", port="8080")
        with pytest.raises(Failed, match="port is already allocated"):
            await agent.containers.start("three")
        assert shown(world, "three") == [("exited", 3, 0)]
        assert "port is already allocated" in agent.container_records.find("three").state.error
        await world.clock.sleep(10)
        assert shown(world, "loop") == [("exited", 3, 1)], "its restart policy gives up"
        await agent.containers.create(
            "new", ContainerSpec(image="alpine", port_bindings={"80": (("", "8080"),)})
        )
        with pytest.raises(Failed, match="port is already allocated"):
            await agent.containers.start("new")
        assert shown(world, "new") == [("created", 128, 0)]

    play(scenario, nodes=1, swarm=False)


POLICIES = ("no", "always", "unless-stopped", "on-failure")


@pytest.mark.parametrize(
    ("in_order", "plain", "web"),
    [(True, ("exited", 137, 0), ("exited", 0, 0)), (False, ("exited", 255, 0), ("exited", 255, 0))],
)
def test_a_node_that_stops_ends_its_containers_in_order(
    in_order: bool, plain: tuple[str, int, int], web: tuple[str, int, int]
) -> None:
    async def scenario(world: World) -> None:
        agent = world.running_agent("node-1")
        for policy in POLICIES:
            await runs(world, policy, "sleep", "100000", policy=policy)
            await runs(world, f"{policy}-stopped", "sleep", "100000", policy=policy)
            await agent.containers.stop(f"{policy}-stopped", timeout_s=0, signal=None)
        await runs(world, "done", "false", policy="on-failure")
        await agent.containers.create("web", ContainerSpec(image="nginx"))
        await agent.containers.start("web")
        await start(world, "node-1", "frozen", "bridge")
        await agent.containers.pause("frozen")
        begun = world.clock.now()
        await (world.stop("node-1") if in_order else world.kill_node("node-1"))
        assert world.clock.now() - begun < 1.0, "nobody waits for what heeds no signal"
        await world.start("node-1")
        await world.clock.sleep(1)
        assert shown(world, "no", "frozen", "web") == [plain, plain, web]
        assert shown(world, *POLICIES[1:]) == [("running", 0, 0)] * 3
        stopped = shown(world, *(f"{policy}-stopped" for policy in POLICIES))
        assert stopped == [
            ("exited", 137, 0),
            ("running", 0, 0),
            ("exited", 137, 0),
            ("running", 0, 0),  # as the engine does: its exit code was not 0
        ]

    play(scenario, nodes=1, swarm=False)


@pytest.mark.parametrize("verb", ["start", "restart"])
def test_what_the_store_cannot_confirm_is_unavailable(verb: str) -> None:
    async def scenario(world: World) -> None:
        await overlay(world, "app")
        await start(world, "node-1", "web", "app")
        if verb == "start":
            await world.running_agent("node-1").containers.stop("web", timeout_s=0, signal=None)
        session = world.running_node("node-1").session
        session.cut_off_client()
        answer = await world.request("node-1", "POST", f"/containers/web/{verb}?t=0")
        assert (answer.status, b"the swarm's store" in answer.body) == (503, True), answer.body

    play(scenario)
