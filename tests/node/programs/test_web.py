"""The small web server and wget: what clients hear, what the server logs, what it puts up with."""

import asyncio
import contextlib
import re
from collections.abc import Awaitable, Callable

import pytest

from shoal.engines.simulator.world import World
from shoal.node.model.network import NetworkSpec
from shoal.node.programs.files import FILES_BYTES_MAX
from shoal.node.programs.web import CONNECTIONS_MAX, LINGER_S, REQUEST_S
from shoal.node.stack.sandbox import Sandbox
from tests.node.programs.containers import called, log_of, read_all, sandbox_of
from tests.shoal.engines.simulator.play import Outcome, address_of, play, run, start

Scenario = Callable[[World, Sandbox, str], Awaitable[None]]
GET = "GET / HTTP/1.1\r\nHost: a\r\n\r\n"


def with_nginx(scenario: Scenario) -> None:
    """A web server "web" and a client's sandbox on one bridge."""

    async def main(world: World) -> None:
        await world.running_agent("node-1").controller.create(NetworkSpec(name="mine"))
        address = await start(world, "node-1", "web", "mine", "nginx", "-g", "daemon off;")
        await start(world, "node-1", "client", "mine")
        async with asyncio.timeout(1000):
            await scenario(world, sandbox_of(world, "node-1", "client"), address)

    play(main, nodes=1, swarm=False)


async def ask(client: Sandbox, address: str, text: str) -> str:
    """Send this, hear everything until the server ends."""
    async with called(client, address, 80) as stream:
        await stream.write(text.encode("latin-1"))
        stream.finish()
        return (await read_all(stream)).decode("latin-1")


def test_the_page_tells_who_asked_whom_for_what_and_the_log_too() -> None:
    async def scenario(world: World, client: Sandbox, address: str) -> None:
        said = await ask(client, address, "GET /?x=1 HTTP/1.1\r\nHost: web\r\nX-Mine: \xe9\r\n\r\n")
        head, _, page = said.partition("\r\n\r\n")
        assert head.splitlines() == [
            "HTTP/1.1 200 OK",
            "Server: shoal",
            "Date: Thu, 01 Jan 2026 00:00:01 GMT",
            "Content-Type: text/plain",
            f"Content-Length: {len(page)}",
            "Connection: close",
        ]
        name = sandbox_of(world, "node-1", "web").hostname
        assert page.startswith(
            f"Server name: {name}\nServer address: {address}:80\nClient address: 172.18.0.3:"
        )
        assert page.endswith("\n\nGET /?x=1 HTTP/1.1\nHost: web\nX-Mine: \xe9\n")
        assert (await ask(client, address, "HEAD / HTTP/1.0\r\n\r\n")).endswith("\r\n\r\n")
        for junk in ("junk \x1b[31m\r\n\r\n", "GET / HTTP/2.0\r\n\r\n", "x" * 40_000):
            assert (await ask(client, address, junk)).startswith("HTTP/1.1 400 ")
        lines = (await log_of(world, "node-1", "web")).splitlines()
        assert re.fullmatch(
            r'172\.18\.0\.3 - - \[01/Jan/2026:00:00:0\d \+0000\] "GET /\?x=1 HTTP/1\.1" 200 \d+', lines[0]
        )
        assert r'"junk \x1b[31m" 400 16' in lines[2], "nobody forges a line"

    with_nginx(scenario)


def test_it_serves_the_files_that_are_there_and_nothing_else() -> None:
    async def scenario(world: World, client: Sandbox, address: str) -> None:
        async def page(path: str) -> str:
            return await ask(client, address, f"GET {path} HTTP/1.0\r\n\r\n")

        task = world.running_agent("node-1").instances.find_record_and_instance("web")[1].task
        assert task is not None
        files = task.userland.files  # type: ignore[attr-defined]
        assert (await page("/nosuch")).startswith("HTTP/1.1 404 Not Found\r\n")
        assert (await page("/../../../../etc/hosts")).startswith("HTTP/1.1 404 ")
        files.write("/usr/share/nginx/html/index.html", b"<p>mine</p>\n")
        files.write("/usr/share/nginx/html/a/data.json", b"{}")
        assert (await page("/?x")).endswith("\r\n\r\n<p>mine</p>\n")
        assert (await page("/a/data.json")).endswith("\r\n\r\n{}")

    with_nginx(scenario)


@pytest.mark.long
def test_who_says_nothing_or_does_not_go_is_cut_off() -> None:
    async def scenario(world: World, client: Sandbox, address: str) -> None:
        async with called(client, address, 80) as slow:
            await slow.write(b"GET / HT")
            begun = world.clock.now()
            assert await slow.read() == b""
            assert world.clock.now() - begun == pytest.approx(REQUEST_S, abs=0.1)
        held = [await client.connect_tcp(address, 80) for _ in range(CONNECTIONS_MAX)]
        await world.clock.sleep(0.1)
        with pytest.raises(ConnectionResetError):
            await ask(client, address, GET)
        held.pop().abort()
        await world.clock.sleep(LINGER_S)
        assert "200 OK" in await ask(client, address, GET)
        for stream in held:
            stream.close()

    with_nginx(scenario)


def test_a_stopped_server_lets_go_of_its_port_and_can_start_again() -> None:
    async def scenario(world: World, client: Sandbox, address: str) -> None:
        agent = world.running_agent("node-1")
        await agent.containers.stop("web", timeout_s=None, signal=None)
        assert agent.container_records.find("web").state.exit_code == 0
        await agent.containers.start("web")
        assert "200 OK" in await ask(client, address_of(world, "node-1", "web"), GET)
        await start(world, "node-1", "first", "host", "nginx")
        second = await run(world, "node-1", "host", "nginx")
        assert second == Outcome(1, "nginx: Address already in use\n")

    with_nginx(scenario)


def test_a_paused_server_answers_nobody() -> None:
    async def scenario(world: World, client: Sandbox, address: str) -> None:
        agent = world.running_agent("node-1")
        async with called(client, address, 80) as known, called(client, address, 80) as new:
            await known.write(GET[:9].encode())
            await world.clock.sleep(0.1)
            await agent.containers.pause("web")
            await known.write(GET[9:].encode())
            await new.write(GET.encode())
            answers = asyncio.gather(read_all(known), read_all(new))
            await world.clock.sleep(10)
            assert not answers.done()
            await agent.containers.unpause("web")
            assert [answer[:15] for answer in await answers] == [b"HTTP/1.1 200 OK"] * 2

    with_nginx(scenario)


def test_wget_prints_or_keeps_a_page_or_says_why_not() -> None:
    async def scenario(world: World, client: Sandbox, address: str) -> None:
        async def wget(text: str) -> Outcome:
            return await run(world, "node-1", "mine", "sh", "-c", f"wget {text}")

        assert (await wget("-qO- web")).text.startswith("Server name: ")
        assert "\nServer address: " in (await wget("-q http://web:80/?x; cat index.html")).text
        failed = {
            "-q web/nosuch": "server returned error: HTTP/1.1 404 Not Found",
            "-q web:81": f"can't connect to remote host ({address}): Connection refused",
            "-q nosuch": "bad address 'nosuch'",
            "-q -T 2 172.18.0.99": "download timed out",
        }
        for text, why in failed.items():
            assert await wget(text) == Outcome(1, f"wget: {why}\n")

    with_nginx(scenario)


@pytest.mark.parametrize(
    ("answer", "said"),
    [
        (b"HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nab", "wget: connection closed prematurely"),
        (b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nabc", ""),
        (
            b"HTTP/1.0 200 OK\r\n\r\n" + bytes(FILES_BYTES_MAX + 1),
            "wget: write error: No space left on device",
        ),
        (b"junk", "wget: error getting response"),
        (b"x" * 100_000, "wget: error getting response"),
    ],
)
def test_wget_believes_no_server(answer: bytes, said: str) -> None:
    async def scenario(world: World, client: Sandbox, address: str) -> None:
        listener = client.listen_tcp("0.0.0.0", 80)
        running = asyncio.ensure_future(run(world, "node-1", "mine", "wget", "-q", "172.18.0.3"))
        async with asyncio.timeout(60):
            stream = await listener.accept()
            await stream.read()
            with contextlib.suppress(ConnectionResetError):
                await stream.write(answer)
            stream.close()
            assert (await running).text.strip() == said

    with_nginx(scenario)


OK, CHUNKED = b"HTTP/1.1 200 OK\r\n", b"HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n"
CUT = Outcome(1, "abwget: connection closed prematurely\n")


@pytest.mark.parametrize("step", [1, 1000])
@pytest.mark.parametrize(
    ("head", "body", "closes", "outcome"),
    [
        (OK + b"content-length:\t4\r\n\r\n", b"abcdef", False, Outcome(0, "abcd")),
        (OK + b"Content-Length: 0\r\n\r\n", b"", False, Outcome(0, "")),
        (OK + b"\r\n", b"ab\r\n\r\ncd", True, Outcome(0, "ab\r\n\r\ncd")),
        (b"HTTP/1.0 200 OK\nContent-Length: 2\n\n", b"ab", False, Outcome(0, "ab")),
        (b"HTTP/1.1 204 No Content\r\n\r\n", b"", False, Outcome(0, "")),
        (b"HTTP/1.1 100 Continue\r\n\r\n", OK + b"\r\nab", True, Outcome(0, "ab")),
        (CHUNKED, b"2;x=y\r\nab\r\nA\r\n0123456789\r\n0\r\n\r\n", False, Outcome(0, "ab0123456789")),
        (OK + b"Content-Length: 4\r\n\r\n", b"ab", True, CUT),
        (CHUNKED, b"4\r\nab", True, CUT),
        (CHUNKED, b"2\r\nab\r\n", True, CUT),
        (CHUNKED, b"-2\r\nab\r\n", True, Outcome(1, "wget: bad chunk length '-2'\n")),
        (OK + b"Content-Length: x\r\n\r\n", b"ab", True, Outcome(1, "wget: content-length x is garbage\n")),
    ],
)
def test_wget_reads_the_whole_body_whenever_it_arrives(
    head: bytes, body: bytes, closes: bool, outcome: Outcome, step: int
) -> None:
    async def scenario(world: World, client: Sandbox, address: str) -> None:
        listener = client.listen_tcp("0.0.0.0", 80)
        running = asyncio.ensure_future(run(world, "node-1", "mine", "wget", "-qO-", "172.18.0.3"))
        stream = await listener.accept()
        await stream.read()
        with contextlib.suppress(OSError):
            for piece in (head, *(body[at : at + step] for at in range(0, len(body), step))):
                await stream.write(piece)
                await world.clock.sleep(0.1)
            if closes:
                stream.finish()
        assert await running == outcome
        stream.close()

    with_nginx(scenario)


def test_a_connection_is_kept_for_a_client_that_asks_for_that() -> None:
    async def scenario(world: World, client: Sandbox, address: str) -> None:
        kept = "POST / HTTP/1.1\r\nconnection: Keep-Alive\r\n"
        body = f"{GET}{'x' * 100_000}"
        requests = [f"{kept}\r\n", f"{kept}Content-Length: {len(body)}\r\n\r\n{body}", GET, GET]
        said = await ask(client, address, "".join(requests))
        assert re.findall(r"\r\nConnection: (\S+)", said) == ["keep-alive", "keep-alive", "close"]
        assert len((await log_of(world, "node-1", "web")).splitlines()) == 3
        for unclear in ("Transfer-Encoding: chunked", "Content-Length: -1"):
            assert "Connection: close" in await ask(client, address, f"{kept}{unclear}\r\n\r\n")

    with_nginx(scenario)
