"""Large transfers through published ports and a service's address: intact, in super-frames, under faults."""

import json
import socket
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from tests.e2e.conftest import Docker
from tests.e2e.test_trace import shoal
from tests.support.waiting import wait_until

pytestmark = pytest.mark.long
NAME = "bulk"
SIZE = 4_000_000
SERVE = """
import json, socket
def packets():
    return sum(int(line.split(":")[1].split()[1]) for line in open("/proc/net/dev") if "eth" in line)
listener = socket.create_server(("", 80))
while True:
    before = packets()
    connection, (client, _) = listener.accept()
    with connection:
        data = connection.makefile("rb").read()
        connection.sendall(json.dumps([client, packets() - before]).encode() + b"\\n" + data)
"""
ASK = """
import random, socket, sys
data = random.Random(1).randbytes(int(sys.argv[3]))
with socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=60) as connection:
    connection.sendall(data)
    connection.shutdown(socket.SHUT_WR)
    said, _, echo = connection.makefile("rb").read().partition(b"\\n")
assert said and echo == data, f"{len(echo)} other bytes came back"
print(said.decode())
"""
Ask = Callable[[str, int], tuple[str, int]]
"""Echoes so many bytes on one way; returns the client's address at the server, and the server's packets."""
WAYS = {
    "shell to container": "172.17.0.1",
    "shell to service": "10.0.0.",
    "host to container": "192.168.65.",
    "host to service": "10.0.0.",
    "container to service address": "10.0.1.",
}


@pytest.fixture(scope="module")
def ask(lab_home: Path, docker_at: Docker) -> Iterator[Ask]:
    cluster = start(ClusterOptions(name=NAME, nodes=2), lambda _: None)
    try:
        first_socket, second_socket = (node.config.socket_path for node in cluster.nodes)
        with (
            socket.create_server(("127.0.0.1", 0)) as first,
            socket.create_server(("127.0.0.1", 0)) as second,
        ):
            ports = {"container": first.getsockname()[1], "service": second.getsockname()[1]}
        server = "python", "python", "-c", SERVE
        service = "--name", "echo", "--network", "bulk", "--constraint", "node.hostname==node-2"
        for host, *words in (
            (first_socket, "network", "create", "-d", "overlay", "--attachable", "bulk"),
            (first_socket, "run", "-d", "--name", "asks", "--network", "bulk", "python", "sleep", "1000"),
            (second_socket, "run", "-d", "-p", f"{ports['container']}:80", *server),
            (first_socket, "service", "create", "-d", *service, "-p", f"{ports['service']}:80", *server),
        ):
            assert docker_at(host, *words).code == 0
        lan_address = docker_at(second_socket, "info", "--format", "{{.Swarm.NodeAddr}}").out.strip()

        def attempt(way: str, size: int) -> str:
            client, _, kind = way.partition(" to ")
            address = {"shell": "127.0.0.1", "host": lan_address, "container": "echo"}[client]
            program = "-c", ASK, address, str(ports.get(kind, 80)), str(size)
            if client == "shell":
                return subprocess.run([sys.executable, *program], stdout=-1, text=True, check=False).stdout
            return docker_at(first_socket, "exec", "asks", "python", *program).out

        for way in WAYS:
            wait_until(lambda way=way: attempt(way, 1), why=f"{way} does not answer")
        yield lambda way, size: json.loads(attempt(way, size))
    finally:
        delete(NAME)


@pytest.mark.parametrize("way", WAYS)
def test_a_transfer_arrives_in_super_frames_from_the_usual_address(ask: Ask, way: str) -> None:
    client, packets = ask(way, SIZE)
    assert client.startswith(WAYS[way])
    assert packets < SIZE / 1500 / 2


@pytest.mark.parametrize("fault", ["loss", "corrupt", "duplicate"])
def test_transfers_are_intact_under_a_fault(ask: Ask, fault: str) -> None:
    assert shoal("chaos", fault, "1%", "--protocol", "tcp", "--for", "10m", "--name", NAME).returncode == 0
    try:
        for way in WAYS:
            ask(way, SIZE // 8)
        assert any(
            fault["hits"] for fault in json.loads(shoal("chaos", "list", "--json", "--name", NAME).stdout)
        )
    finally:
        assert shoal("chaos", "heal", "--name", NAME).returncode == 0
