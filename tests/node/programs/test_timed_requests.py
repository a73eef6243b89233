"""A node sends requests from a container itself, and times only them."""

import asyncio
from contextlib import closing

import msgspec
import pytest

from shoal.engines.simulator.world import World
from shoal.node.api.frames import demultiplex_text
from shoal.node.api.http import Request
from shoal.node.model.timed_request import TimedRequest, TimedResult
from tests.node.networks.test_port_mapper import sandbox
from tests.node.services.asking import ask
from tests.shoal.engines.simulator.play import overlay, play, start


async def send(world: World, **fields: object) -> TimedResult:
    """Send one request from the container "client"."""
    lines = [msgspec.json.encode(TimedRequest(timeout_s=2, **fields)) + b"\n"]
    results: list[bytes] = []
    answered = asyncio.Event()

    class Caller:
        async def read(self) -> bytes:
            if not lines:
                await answered.wait()
            return lines.pop() if lines else b""

        async def write(self, data: bytes) -> None:
            results.append(data)
            answered.set()

    request = Request.from_request_target("POST", "/containers/client/shoal-requests", {}, b"")
    with closing(await world.running_agent("node-1").app.handle_request(request)) as answer:
        await answer.talk(Caller())
    return msgspec.json.decode(demultiplex_text(results[0]), type=TimedResult)


async def start_pair(world: World) -> None:
    await overlay(world, "app")
    for name in ("client", "web"):
        await start(world, "node-1", name, "app")


@pytest.mark.parametrize(
    ("responses", "error"),
    [
        (["200 OK\r\nContent-Length: 1\r\n\r\na"], ""),
        (["302 Found\r\nLocation: /Next\r\nContent-Length: 0\r\n\r\n", "204 No Content\r\n\r\n"], ""),
        (["503 Busy\r\nContent-Length: 0\r\n\r\n"], "wget: server returned error: HTTP/1.1 503 Busy"),
        (["200 OK\r\nContent-Length: 2\r\n\r\na"], "wget: connection closed prematurely"),
    ],
)
def test_a_fetch_takes_as_long_as_its_server(responses: list[str], error: str) -> None:
    async def scenario(world: World) -> None:
        await start_pair(world)
        listener = sandbox(world, "node-1", "web").listen_tcp("0.0.0.0", 81)
        sending = asyncio.ensure_future(send(world, kind="fetch", to="http://web:81"))
        for path, response in zip(("/", "/Next"), responses, strict=False):
            with closing(await listener.accept()) as stream:
                assert (await stream.read()).startswith(f"GET {path} HTTP/1.1\r\nHost: web:81".encode())
                await asyncio.sleep(0.25)
                await stream.write(f"HTTP/1.1 {response}".encode())
        result = await sending
        assert (result.error, result.took_s) == (error, pytest.approx(0.25 * len(responses), abs=0.01))

    play(scenario, nodes=1)


def test_each_kind_succeeds_fails_or_is_left_to_a_command() -> None:
    async def scenario(world: World) -> None:
        await start_pair(world)
        for kind in ("ping", "resolve"):
            result = await send(world, kind=kind, to="web")
            assert (result.error, result.is_timeout, result.needs_command) == ("", False, "")
        lost = await send(world, kind="ping", to="10.0.1.99")
        assert (lost.error.endswith("100% packet loss"), lost.took_s) == (True, pytest.approx(2))
        assert (await send(world, kind="fetch", to="http://web:81")).error.endswith("Connection refused")
        sandbox(world, "node-1", "web").listen_tcp("0.0.0.0", 81)
        assert (await send(world, kind="fetch", to="http://web:81")).is_timeout
        assert (await send(world, kind="fetch", to="https://web")).needs_command == "always"
        await ask(world, "POST", "/containers/client/pause")
        assert (await send(world, kind="ping", to="web")).needs_command == "now"

    play(scenario, nodes=1)
