"""`docker service logs`: the lines of all tasks, on whichever node, and who said them."""

import asyncio
from typing import Any

from shoal.engines.simulator.world import World
from shoal.node.api.frames import demultiplex_text
from shoal.node.api.http import Request, StreamingResponse
from tests.node.services.asking import ask, create, filters, refused, service_body
from tests.shoal.engines.simulator.play import play, settle

ALL = "logs?stdout=1&stderr=1&tail=all"


def saying(script: str) -> dict[str, Any]:
    """The template of a service whose tasks run a shell script."""
    template = dict(service_body("web")["TaskTemplate"])
    template["ContainerSpec"] = {"Image": "alpine", "Args": ["sh", "-c", script]}
    return {"TaskTemplate": template}


async def read(world: World, path: str) -> bytearray:
    """What a log has sent until now, and sends later."""
    answer = await world.running_agent("node-1").app.handle_request(
        Request.from_request_target("GET", path, {}, b"")
    )
    assert isinstance(answer, StreamingResponse), answer
    said = bytearray()

    async def collect() -> None:
        async for piece in answer.pieces:
            said.extend(piece)
        said.extend(b"END")

    world.collecting = asyncio.ensure_future(collect())  # type: ignore[attr-defined] # keeps it alive
    await settle(world)
    return said


def lines(said: bytearray) -> list[str]:
    """The text of a log, without headers and the mark of its end."""
    return demultiplex_text(said.removesuffix(b"END")).splitlines()


def test_the_log_of_a_service_comes_from_all_nodes_and_each_line_names_its_task() -> None:
    async def scenario(world: World) -> None:
        service = await create(world, "web", Mode={"Global": {}}, **saying("echo hello; sleep 1000"))
        await settle(world, 5.0)
        said = await read(world, f"/services/web/{ALL}&details=1")
        tasks = await ask(world, "GET", f"/tasks?{filters(service=['web'])}")
        assert sorted(lines(said)) == sorted(
            f"com.docker.swarm.node.id={task['NodeID']},com.docker.swarm.service.id={service},"
            f"com.docker.swarm.task.id={task['ID']} hello"
            for task in tasks
        )
        assert lines(await read(world, f"/tasks/{tasks[0]['ID']}/{ALL}")) == ["hello"]
        assert await refused(world, "GET", "/services/web/logs") == (
            400,
            "Bad parameters: you must choose at least one stream",
        )

    play(scenario)


def test_a_log_that_is_followed_has_new_tasks_too_and_ends_with_the_service() -> None:
    async def scenario(world: World) -> None:
        await create(world, "web", **saying("echo hello; sleep 1000"))
        await settle(world, 5.0)
        said = await read(world, f"/services/web/{ALL}&follow=1")
        assert lines(said) == ["hello"]
        seen = await ask(world, "GET", "/services/web")
        more = seen["Spec"] | {"Mode": {"Replicated": {"Replicas": 3}}}
        await ask(world, "POST", f"/services/web/update?version={seen['Version']['Index']}", more)
        await settle(world, 5.0)
        assert lines(said) == ["hello"] * 3
        await ask(world, "DELETE", "/services/web")
        await settle(world, 20.0)
        assert said.endswith(b"END")

    play(scenario)


def test_a_log_says_which_node_is_missing() -> None:
    async def scenario(world: World) -> None:
        await create(world, "web", Mode={"Global": {}}, **saying("echo hello; sleep 1000"))
        await settle(world, 5.0)
        node = (await ask(world, "GET", "/nodes/node-3"))["ID"]
        await world.kill_node("node-3")
        await settle(world, 5.0)
        assert lines(await read(world, f"/services/web/{ALL}")) == [
            "hello",
            "hello",
            "Error grabbing logs: rpc error: code = Unknown desc = warning: incomplete log stream. some logs "
            f"could not be retrieved for the following reasons: node {node} is not available",
        ]

    play(scenario)
