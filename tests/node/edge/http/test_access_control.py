"""Callers that nobody has invited: pages in a browser, and whoever knocks at a port."""

import asyncio
import socket
from base64 import b64encode
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from shoal.node.edge.http.access_control import CONNECTIONS_MAX, check_origin
from shoal.node.edge.http.engine_server import HttpServer
from shoal.node.edge.telemetry.metrics import MetricsServer
from shoal.node.errors import Forbidden
from tests.node.edge.http.bench import Bench, ask
from tests.support.addresses import free_port, some_address
from tests.support.snapshots import snapshot

PASSWORD = "Sésame, ouvre-toi"


@pytest.mark.parametrize(
    "headers",
    [
        {"Host": "127.0.0.1:32768"},  # the docker command, docker-py, `docker compose port`
        {"Host": "0.0.0.0:32768"},
        {"Host": "localhost:2375"},
        {"Host": "[::1]:2375"},
        {"Host": "node-1:2375"},
        {"Host": "api.moby.localhost"},
        {"Host": "host.docker.internal:2375"},
        {"Host": "lab3.uni.example:2375"},  # by which the node was told to listen
        {"Host": "127.0.0.1:2375", "Origin": "http://127.0.0.1:2375"},  # what attaches by a websocket
        {},  # HTTP/1.0
    ],
)
def test_programs_are_answered(headers: dict[str, str]) -> None:
    check_origin(headers, "Lab3.uni.example")


@pytest.mark.parametrize(
    "headers",
    [
        {"Host": "127.0.0.1:2375", "Origin": "http://evil.example"},
        {"Host": "127.0.0.1:2375", "Origin": "null"},
        {"Host": "127.0.0.1:2375", "Origin": "http://127.0.0.1:8000"},
        {"Host": "evil.example:2375"},
        {"Host": "evil.example:2375", "Origin": "http://evil.example:2375"},
        {"Host": "127.0.0.1.evil.example"},
        {"Host": "evil.example."},
        {"Host": "localhost.evil.example:2375"},
    ],
)
def test_pages_are_not(headers: dict[str, str]) -> None:
    with pytest.raises(Forbidden):
        check_origin(headers)


async def said(address: str, port: int, *lines: str) -> str:
    """The answer to a request of these lines."""
    reader, writer = await asyncio.open_connection(address, port)
    try:
        writer.write("".join(f"{line}\r\n" for line in (*lines, "Connection: close", "")).encode())
        return (await reader.read()).decode()
    finally:
        writer.close()


async def test_the_engine_api_answers_no_page_over_tcp_and_everybody_on_its_socket(tmp_path: Path) -> None:
    address, app = some_address(), Bench()
    port = free_port(address, socket.SOCK_STREAM)
    server = HttpServer(app, tmp_path / "docker.sock", f"{address}:{port}")
    await server.start()
    try:
        request = "POST /containers/create HTTP/1.1"
        refused = await said(address, port, request, f"Host: {address}:{port}", "Origin: http://evil.example")
        assert refused.startswith("HTTP/1.1 403 ")
        assert '{"message":"web pages are not answered here' in refused
        assert (await said(address, port, request, f"Host: evil.example:{port}")).startswith("HTTP/1.1 403 ")
        assert app.asked == []
        assert (await said(address, port, request, f"Host: {address}:{port}")).startswith("HTTP/1.1 200 ")
        head, _ = await ask(tmp_path / "docker.sock", "GET", "/x")
        assert b" 200 " in head
    finally:
        await server.stop()


@pytest.fixture(params=[PASSWORD, ""])
async def metrics(request: pytest.FixtureRequest) -> AsyncIterator[tuple[str, int]]:
    """Where a node's figures are read, with a password and without."""
    address = some_address()
    port = free_port(address, socket.SOCK_STREAM)
    server = MetricsServer(address, port, snapshot, request.param)
    await server.start()
    yield address, port
    await server.stop()


@pytest.mark.parametrize("metrics", [PASSWORD], indirect=True)
async def test_figures_are_for_who_knows_the_password(metrics: tuple[str, int]) -> None:
    request = "GET /metrics HTTP/1.1", "Host: x"

    def basic(text: str) -> str:
        return f"Authorization: Basic {b64encode(text.encode()).decode()}"

    assert " 401 " in await said(*metrics, *request)
    for wrong in (basic("shoal:"), basic("shoal:wrong"), "Authorization: Basic ?", "Authorization: x"):
        assert " 401 " in await said(*metrics, *request, wrong)
    assert "shoal_members" in await said(*metrics, *request, basic(f"anybody:{PASSWORD}"))


@pytest.mark.parametrize("metrics", [""], indirect=True)
async def test_without_a_password_they_are_for_everybody_but_pages(metrics: tuple[str, int]) -> None:
    assert " 403 " in await said(*metrics, "GET /metrics HTTP/1.1", "Host: evil.example")
    assert "shoal_members" in await said(*metrics, "GET /metrics HTTP/1.1", f"Host: {metrics[0]}")


async def test_what_strangers_send_is_not_logged_and_how_many_they_are_is_bounded(
    metrics: tuple[str, int], caplog: pytest.LogCaptureFixture
) -> None:
    assert " 400 " in await said(*metrics, "\x00" * 4000)
    assert caplog.records == []
    opened = [await asyncio.open_connection(*metrics) for _ in range(CONNECTIONS_MAX + 1)]
    assert await opened[-1][0].read() == b"", "one too many"
    for _, writer in opened:
        writer.close()
