"""Large transfers of real programs stay right under faults, on every path that carries super-frames."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from scapy.layers.inet import IP, TCP
from scapy.utils import PcapNgReader

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.cluster.record import Cluster
from tests.e2e.conftest import Docker
from tests.e2e.test_trace import shoal
from tests.support.waiting import wait_until

pytestmark = pytest.mark.long

NAME = "frames"
RECEIVE = """
import hashlib, socket, threading
def serve(connection):
    digest = hashlib.sha256()
    while piece := connection.recv(1 << 20):
        digest.update(piece)
    connection.sendall(digest.digest())
listener = socket.create_server(("", 80))
while True:
    threading.Thread(target=serve, args=listener.accept()[:1]).start()
"""
SEND = """
import hashlib, os, signal, socket, sys, time
ended, digest, blocks = [], hashlib.sha256(), 0
signal.signal(signal.SIGTERM, lambda *_: ended.append(True))
def connect(host, port):
    while True:
        try:
            return socket.create_connection((host, int(port)))
        except OSError:
            time.sleep(0.1)
connections = [connect(*one.split(":")) for one in sys.argv[1:]]
for connection in connections:
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 17)
while not ended:
    block = os.urandom(1 << 17)
    digest.update(block)
    for connection in connections:
        connection.sendall(block)
    blocks += 1
    print(blocks, flush=True)
    time.sleep(0.05)
for connection in connections:
    connection.shutdown(socket.SHUT_WR)
print("same:", [connection.recv(32, socket.MSG_WAITALL) == digest.digest() for connection in connections])
"""


@pytest.fixture
def hosts(lab_home: Path) -> Iterator[Cluster]:
    try:
        yield start(ClusterOptions(name=NAME, nodes=2), lambda _: None)
    finally:
        delete(NAME)


def run(*arguments: str) -> str:
    done = shoal(*arguments, "--name", NAME)
    assert done.returncode == 0, done.stderr
    return done.stdout


def test_checksums_survive_watch_delay_loss_partition_and_heal(
    hosts: Cluster, docker_at: Docker, tmp_path: Path
) -> None:
    def docker(host: int, *arguments: str) -> str:
        done = docker_at(hosts.nodes[host - 1].config.socket_path, *arguments)
        assert done.code == 0, done
        return done.out.strip()

    def sent() -> int:
        return int(docker(1, "logs", "--tail", "1", "sender") or 0)

    def goes_on() -> None:
        before = sent()
        wait_until(lambda: sent() > before + 4, why="the transfer hangs")  # more than a send buffer

    def hits() -> int:
        return sum(fault["hits"] for fault in json.loads(run("chaos", "list", "--json")))

    program, far = ("python", "python", "-c", RECEIVE), hosts.nodes[1].config.lan_address.partition("/")[0]
    docker(1, "network", "create", "-d", "overlay", "--attachable", "app")
    docker(2, "run", "-d", "--name", "plain", "--network", "app", "-p", "18081:80", *program)
    placed = ("--constraint", "node.hostname==node-2", "-p", "18082:80")
    docker(1, "service", "create", "-d", "--name", "served", "--network", "app", *placed, *program)
    targets = "plain:80", "served:80", f"{far}:18081", f"{far}:18082"
    docker(1, "run", "-d", "--name", "sender", "--network", "app", *program[:3], SEND, *targets)
    goes_on()

    def captured_sizes() -> list[int]:
        (file := tmp_path / "all.pcapng").unlink(missing_ok=True)
        run("capture", "all", "-w", str(file), "--for", "300ms")
        with PcapNgReader(str(file)) as packets:
            return [packet[IP].len for _, packet in zip(range(1000), packets, strict=False) if TCP in packet]

    sizes: list[int] = []
    # On a busy machine, the sender may not run at all during a capture.
    wait_until(lambda: sizes.extend(captured_sizes()) or bool(sizes), why="no capture has a segment")
    assert 1400 < max(sizes) <= 1500, "a capture shows the frames of a wire"

    for fault in (
        ("delay", "1ms"),
        ("delay", "1ms", "--jitter", "0.1ms"),
        ("loss", "1%"),
        ("corrupt", "1%", "--container", "sender"),
        ("duplicate", "1%", "--container", "sender", "--to", "served,plain"),
    ):
        run("chaos", *fault, "--for", "5m")
        goes_on()
    run("chaos", "heal")
    run("chaos", "partition", "node-1", "node-2", "--plane", "data", "--plane", "cable", "--for", "5m")
    wait_until(hits, why="the partition drops nothing")
    run("chaos", "heal")
    goes_on()

    docker(1, "kill", "--signal", "TERM", "sender")
    wait_until(lambda: "same:" in docker(1, "logs", "--tail", "1", "sender"))
    assert docker(1, "logs", "--tail", "1", "sender") == f"same: {[True] * len(targets)}"
    assert not re.search("frame_too_big|interface_|underlay_full|underlay_refused", run("drops"))
