"""A node sends requests from a container itself, and times only them."""

import asyncio
from contextlib import closing

import msgspec
import pytest

from shoal.engines.simulator.node_requests import SimulatedDockerClient
from shoal.engines.simulator.world import World
from shoal.node.model.timed_request import (
    EndOfSeries,
    RequestFailure,
    Schedule,
    Series,
    TimedRequest,
    TimedResult,
)
from tests.node.networks.test_port_mapper import sandbox
from tests.node.services.asking import ask
from tests.shoal.engines.simulator.play import overlay, play, start


async def send_series(world: World, count: int, every_s: float = 1, keeps: bool = False, **fields) -> list:
    """Send requests from the container "client", and return their results."""
    schedule = Schedule(begins=world.clock.now(), every_s=every_s, timeout_s=2, open_max=10)
    series = Series(schedule=schedule, requests=(TimedRequest(**fields),), keeps_connections=keeps)
    streams = SimulatedDockerClient(world).open_requests("node-1", "client")
    streams.send(msgspec.json.Encoder().encode_lines([series, EndOfSeries(schedule.due(count))]))
    results = []
    while line := await streams.read_until(b"\n", 60):
        results += msgspec.json.decode(line, type=list[TimedResult[RequestFailure]])
    return results


async def send(world: World, **fields) -> TimedResult:
    (result,) = await send_series(world, 1, **fields)
    return result


def error_of(result: TimedResult) -> str:
    return result.failure.text or result.failure.kind if result.failure else ""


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
        assert (error_of(result), result.took_s) == (error, pytest.approx(0.25 * len(responses), abs=0.01))

    play(scenario, nodes=1)


def test_each_kind_succeeds_fails_or_is_left_to_a_command() -> None:
    async def scenario(world: World) -> None:
        await start_pair(world)
        for kind in ("ping", "resolve"):
            assert (await send(world, kind=kind, to="web")).failure is None
        lost = await send(world, kind="ping", to="10.0.1.99")
        assert (error_of(lost).endswith("100% packet loss"), lost.took_s) == (True, pytest.approx(2))
        assert error_of(await send(world, kind="fetch", to="http://web:81")).endswith("Connection refused")
        sandbox(world, "node-1", "web").listen_tcp("0.0.0.0", 81)
        assert error_of(await send(world, kind="fetch", to="http://web:81")) == "timeout"
        assert error_of(await send(world, kind="fetch", to="https://web")) == "needs command"
        await ask(world, "POST", "/containers/client/pause")
        assert error_of(await send(world, kind="ping", to="web")) == "paused"

    play(scenario, nodes=1)


EMPTY = "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n"
CHUNKS = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n1\r\na\r\n0\r\nSum: 1\r\n\r\n"
POST = {"message": "POST / HTTP/1.1\r\nHost: web\r\n\r\n", "statuses": (200,)}


@pytest.mark.parametrize(
    ("answer", "then", "fields", "connections", "failures"),
    [
        (EMPTY, "stays", {}, 1, 0),
        (CHUNKS, "stays", {}, 1, 0),
        ("HTTP/1.1 100 Continue\r\n\r\n" + EMPTY, "stays", POST, 1, 0),
        (EMPTY.replace("OK", "OK\r\nConnection: close"), "stays", {}, 4, 0),
        (EMPTY.replace("1.1", "1.0"), "stays", {}, 4, 0),
        (EMPTY + "surplus", "stays", {}, 4, 0),
        (EMPTY, "closes", POST, 4, 0),
        (EMPTY, "closes at the next request", {}, 4, 0),
        (EMPTY, "closes at the next request", POST, 2, 2),
    ],
)
def test_a_connection_is_kept_only_while_that_is_safe(answer, then, fields, connections, failures) -> None:
    async def serve(stream) -> None:
        with closing(stream):
            while await stream.read():
                await stream.write(answer.encode())
                if then == "closes at the next request":
                    await stream.read()
                if then != "stays":
                    return

    async def scenario(world: World) -> None:
        await start_pair(world)
        listener, serving = sandbox(world, "node-1", "web").listen_tcp("0.0.0.0", 81), []

        async def accept() -> None:
            while True:
                serving.append(asyncio.ensure_future(serve(await listener.accept())))

        accepting = asyncio.ensure_future(accept())
        results = await send_series(world, 4, keeps=True, kind="fetch", to="http://web:81", **fields)
        accepting.cancel()
        await asyncio.wait(serving)  # the client leaves no connection open
        assert (len(serving), sum(bool(result.failure) for result in results)) == (connections, failures)

    play(scenario, nodes=1)
