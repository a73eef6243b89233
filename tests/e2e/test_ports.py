"""Published ports as a user meets them: the docker command here, this machine's own programs there."""

import asyncio
import contextlib
import json
import re
import socket
from urllib.error import URLError
from urllib.request import urlopen

import pytest

from shoal.cli.commands.status import format_published_port_lines, gather_status
from shoal.cluster.record import Cluster
from shoal.system.machine.descriptor_limit import raise_open_file_limit
from tests.e2e.conftest import Docker
from tests.support.waiting import TIMEOUT_S, wait_until

OPEN_CONNECTIONS = 2000
BUSY_SERVER = """
import asyncio

async def answer(reader, writer):
    await reader.readline()
    writer.write(b"HTTP/1.1 200 OK\\r\\n\\r\\n")

async def serve():
    async with await asyncio.start_server(answer, "", 80, backlog=1000) as server:
        print("serving", flush=True)
        await server.serve_forever()

asyncio.run(serve())
"""


def address(cluster: Cluster, node: int = 0) -> str:
    return cluster.nodes[node].config.underlay_address


def fetch(cluster: Cluster, port: int) -> str:
    with urlopen(f"http://{address(cluster)}:{port}/?page", timeout=TIMEOUT_S) as answer:
        return str(answer.read().decode())


def first_page(cluster: Cluster, port: int) -> str:
    """What a server says as soon as it serves."""
    pages = []

    def serves() -> bool:
        with contextlib.suppress(URLError, ConnectionError):
            pages.append(fetch(cluster, port))
        return bool(pages)

    wait_until(serves)
    return pages[0]


@pytest.mark.long
def test_a_published_port_answers_the_machine_itself(cluster: Cluster, docker: Docker) -> None:
    try:
        assert docker("node-1", "run", "-d", "--name", "site", "-p", "18080:80", "nginx").code == 0
        text = first_page(cluster, 18080)
        assert "GET /?page HTTP/1.1" in text
        assert re.search(r"Server address: 172\.\d+\.0\.\d+:80", text)
        # Older docker commands print IPv6 addresses without brackets.
        assert docker("node-1", "port", "site").out.replace(":::", "[::]:").splitlines() == [
            "80/tcp -> 0.0.0.0:18080",
            "80/tcp -> [::]:18080",
        ]
        listed = docker("node-1", "ps", "--filter", "name=site", "--format", "{{.Ports}}").out.strip()
        assert listed.replace(":::", "[::]:") == "0.0.0.0:18080->80/tcp, [::]:18080->80/tcp"
        shown = json.loads(docker("node-1", "inspect", "site").out)[0]["NetworkSettings"]["Ports"]
        assert shown == {
            "80/tcp": [{"HostIp": "0.0.0.0", "HostPort": "18080"}, {"HostIp": "::", "HostPort": "18080"}]
        }
        logged = docker("node-1", "logs", "site").out
        assert '"GET /?page HTTP/1.1" 200' in logged
        talking = socket.create_connection((address(cluster), 18080), timeout=TIMEOUT_S)
    finally:
        docker("node-1", "rm", "-f", "site")
    with talking, contextlib.suppress(ConnectionResetError):
        assert talking.recv(1) == b"", "who talked with it hears that it has gone"
    with pytest.raises(URLError):
        fetch(cluster, 18080)


def test_another_host_s_containers_reach_it_at_the_lan_address(cluster: Cluster, docker: Docker) -> None:
    lan = cluster.nodes[0].config.lan_address.partition("/")[0]
    try:
        docker("node-1", "run", "-d", "--name", "site", "-p", "18081:80", "nginx")
        done = docker("node-2", "run", "--rm", "alpine", "ping", "-c", "1", "-W", "2", lan)
        assert done.code == 0, done
    finally:
        docker("node-1", "rm", "-f", "site")


def test_the_same_port_twice_is_refused_in_docker_s_words(cluster: Cluster, docker: Docker) -> None:
    try:
        docker("node-1", "run", "-d", "--name", "one", "-p", "18082:80", "nginx")
        second = docker("node-1", "run", "-d", "--name", "two", "-p", "18082:80", "nginx")
        assert second.code == 125
        assert re.fullmatch(r"[0-9a-f]{64}\n", second.out), "the id was printed before the start"
        assert re.search(
            r"docker: Error response from daemon: failed to set up container networking: driver failed "
            r"programming external connectivity on endpoint two \([0-9a-f]{64}\): Bind for 0\.0\.0\.0:18082 "
            r"failed: port is already allocated\n\nRun 'docker run --help' for more information",
            second.err,
        )
        states = docker("node-1", "ps", "-a", "--filter", "name=two", "--format", "{{.State}}").out.strip()
        assert states == "created"
    finally:
        docker("node-1", "rm", "-f", "one", "two")


@pytest.mark.long
def test_one_port_on_two_addresses_of_the_host(cluster: Cluster, docker: Docker) -> None:
    lan = cluster.nodes[0].config.lan_address.partition("/")[0]
    try:
        for name, host_address in (("one", "127.0.0.1"), ("two", lan)):
            done = docker("node-1", "run", "-d", "--name", name, "-p", f"{host_address}:18084:80", "nginx")
            assert done.code == 0, done
        first = docker("node-1", "exec", "one", "hostname").out.strip()
        assert first in first_page(cluster, 18084), (
            "this machine has one address for both: the first one answers"
        )
    finally:
        docker("node-1", "rm", "-f", "one", "two")


def test_a_port_that_a_program_of_this_machine_has_is_open_inside_and_run_says_so(
    cluster: Cluster, docker: Docker
) -> None:
    with socket.create_server(("", 18083)):
        try:
            done = docker("node-1", "run", "-d", "--name", "late", "-p", "18083:80", "nginx")
            assert done.code == 0
            assert done.err.splitlines() == [
                "WARNING: port 18083 is open to emulated hosts and containers alone: "
                "another program of your machine has it"
            ]
            lan = cluster.nodes[0].config.lan_address.partition("/")[0]
            page = docker("node-2", "run", "--rm", "alpine", "wget", "-qO-", f"http://{lan}:18083")
            assert "Server name: " in page.out
        finally:
            docker("node-1", "rm", "-f", "late")


def test_localhost_is_the_first_host_s_and_the_second_is_told(cluster: Cluster, docker: Docker) -> None:
    try:
        first = docker("node-1", "run", "-d", "--name", "one", "-p", "18085:80", "nginx")
        second = docker("node-2", "run", "-d", "--name", "two", "-p", "18085:80", "nginx")
        assert first.err == ""
        assert second.err == (
            f"WARNING: localhost:18085 belongs to another host or program: use {address(cluster, 1)}:18085\n"
        )
        with urlopen("http://localhost:18085", timeout=TIMEOUT_S) as answer:
            assert docker("node-1", "exec", "one", "hostname").out.strip() in answer.read().decode()
        status = gather_status(cluster.name)
        assert f"  localhost:18085 -> node-1/one\n  {address(cluster, 1)}:18085 -> node-2/two" in "\n".join(
            format_published_port_lines(status)
        )
        assert {
            "address": "127.0.0.1",
            "port": 18085,
            "protocol": "tcp",
            "container": "node-1/one",
        } in status["open"]  # type: ignore[operator]
        chosen = [
            docker(node, "run", "-d", "--name", f"any-{node}", "-P", "nginx") for node in ("node-1", "node-2")
        ]
        assert [done.err for done in chosen] == ["", ""]
        for node in ("node-1", "node-2"):
            port = docker(node, "port", f"any-{node}", "80").out.split()[0].rpartition(":")[2]
            with urlopen(f"http://localhost:{port}", timeout=TIMEOUT_S) as answer:
                assert docker(node, "exec", f"any-{node}", "hostname").out.strip() in answer.read().decode()
    finally:
        docker("node-1", "rm", "-f", "one", "any-node-1")
        docker("node-2", "rm", "-f", "two", "any-node-2")


@pytest.mark.long
async def test_thousands_of_connections_through_one_port(cluster: Cluster, docker: Docker) -> None:
    raise_open_file_limit()  # for the sockets of this process
    try:
        run = ("run", "-d", "--name", "busy", "-p", "18084:80")
        docker("node-1", *run, "python", "python", "-c", BUSY_SERVER)
        wait_until(lambda: "serving" in docker("node-1", "logs", "busy").out)
        opened: list[tuple[asyncio.StreamReader, asyncio.StreamWriter]] = []
        async with asyncio.timeout(TIMEOUT_S):
            for _ in range(OPEN_CONNECTIONS // 100):
                opened += await asyncio.gather(
                    *(asyncio.open_connection(address(cluster), 18084) for _ in range(100))
                )
            for _, writer in opened:
                writer.write(b"GET / HTTP/1.1\r\nHost: x\r\n\r\n")
            statuses = [await reader.readline() for reader, _ in opened]
        assert statuses == [b"HTTP/1.1 200 OK\r\n"] * OPEN_CONNECTIONS
        for _, writer in opened:
            writer.close()
    finally:
        docker("node-1", "rm", "-f", "busy")
