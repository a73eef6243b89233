"""Connections to a service and plain loss take the kernel's way, and behave as on the switchboard."""

import json
import re
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from scapy.layers.inet import TCP
from scapy.utils import PcapNgReader

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.cluster.record import Cluster
from tests.e2e.conftest import Docker
from tests.e2e.test_trace import shoal
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]

NAME = "requests"
SERVE = """
import socket, socketserver, zlib
class Answer(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            answer = f"{zlib.crc32(line)} {socket.gethostname()} {self.client_address[0]}\\n"
            self.wfile.write(answer.encode())
socketserver.ThreadingTCPServer(("", 80), Answer).serve_forever()
"""
ASK = """
import itertools, socket, time, zlib
numbers, next_word = itertools.count(), 0.0
for opened in itertools.count(1):
    try:
        with socket.socket() as connection:
            if opened == 1:
                connection.bind(("", 5000))  # as the other client: the balancer must change one of the ports
            connection.connect(("st-web", 80))
            answers = connection.makefile()
            for number in numbers:
                # Large requests are rare: under loss, each one leads its flow to the switchboard for 0.1 s.
                request = f"{number} {'x' * (9000 if number % 2000 == 0 else number % 500)}\\n".encode()
                connection.sendall(request)
                if not (answer := answers.readline().split()):
                    break
                assert int(answer[0]) == zlib.crc32(request), f"wrong answer to request {number}"
                if time.monotonic() > next_word:
                    next_word = time.monotonic() + 0.1
                    print(number, opened, *answer[1:], flush=True)
                time.sleep(0.002)  # leaves the only processor of tests/tools/stock to the test's commands
    except OSError:
        time.sleep(0.1)
"""
IDLE = """
import socket, time
with socket.create_connection(("st-web", 80)) as connection:
    for pause_s in [0.01] * 100 + [12]:  # 1200 s for the balancer, which forgets a connection after 900 s
        connection.sendall(b"request\\n")
        connection.recv(100)
        time.sleep(pause_s)
    connection.sendall(b"request\\n")
    try:
        print(connection.recv(100))
    except ConnectionResetError:
        print("reset")
"""
HEAR = """
import socket
with socket.socket(type=socket.SOCK_DGRAM) as receiver:
    receiver.bind(("", 9))
    print("ready", flush=True)
    while True:
        print(receiver.recv(100).decode(), flush=True)
"""
SAY = """
import socket, sys, time
with socket.socket(type=socket.SOCK_DGRAM) as sender:
    sender.connect((sys.argv[1], 9))
    for _ in range(int(sys.argv[3])):
        sender.send(sys.argv[2].encode())
        time.sleep(0.001)
"""
CLIENTS = ("st-one", "st-two")
REQUESTS = 300
DATAGRAMS = 1000


def run(*arguments: str) -> str:
    done = shoal(*arguments, "--name", NAME)
    assert done.returncode == 0, done.stderr
    return done.stdout


def through_switchboard() -> int:
    """How many frames node-1 has sent to node-2 itself."""
    found = re.search(r'shoal_frames_total{stage="encapsulated"} (\S+)', run("metrics", "node-1"))
    assert found is not None
    return int(float(found[1]))


def hits() -> int:
    return sum(fault["hits"] for fault in json.loads(run("chaos", "list", "--json")))


def dropped() -> int:
    counted = json.loads(run("drops", "--json"))
    return sum(counter["count"] for counter in counted if counter["drop"] == "underlay_fault")


@dataclass
class Hosts:
    """The clients are on node-1, and the servers on node-2."""

    cluster: Cluster
    docker_at: Docker

    def docker(self, node: int, *arguments: str) -> str:
        done = self.docker_at(self.cluster.nodes[node - 1].config.socket_path, *arguments)
        assert done.code == 0, done
        return done.out

    def progress(self) -> list[list[str]]:
        """Of each client: the last request's number, its connection's number, its task, and the source."""
        said = [self.docker(1, "logs", "--tail", "1", client).split() for client in CLIENTS]
        assert len(self.docker(1, "ps", "-q").split()) == len(CLIENTS), "a client got a wrong answer"
        return said

    def go_on(self, requests: int = REQUESTS) -> None:
        """Wait until each client has had so many more answers."""
        wanted = [int(progress[0]) + requests for progress in self.progress()]
        wait_until(
            lambda: all(
                int(progress[0]) >= least for progress, least in zip(self.progress(), wanted, strict=True)
            ),
            why="the requests do not go on",
        )

    def go_through_kernel(self) -> None:
        def has_few_frames() -> bool:
            before, first = through_switchboard(), [int(progress[0]) for progress in self.progress()]
            self.go_on()
            least = min(
                int(progress[0]) - begun for progress, begun in zip(self.progress(), first, strict=True)
            )
            return through_switchboard() - before < least / 2

        wait_until(has_few_frames, why="the requests pass the switchboard")

    def stand_still(self) -> None:
        def is_still() -> bool:
            before = self.progress()
            time.sleep(0.3)
            return self.progress() == before

        wait_until(is_still, why="the fault does not stop the requests")


@pytest.fixture
def hosts(lab_home: Path, docker_at: Docker) -> Iterator[Hosts]:
    try:
        made = Hosts(start(ClusterOptions(name=NAME, nodes=2), lambda _: None), docker_at)
        made.docker(1, "network", "create", "-d", "overlay", "--attachable", "app")
        yield made
    finally:
        delete(NAME)


@pytest.fixture
def asking(hosts: Hosts) -> Hosts:
    service = ("--name", "st-web", "--network", "app", "--constraint", "node.hostname==node-2")
    hosts.docker(1, "service", "create", "-q", *service, "python", "python", "-c", SERVE)
    wait_until(lambda: ":80 " in hosts.docker(2, "run", "--rm", *_beside_task(hosts), "host", "ss", "-Htln"))
    for client in CLIENTS:
        hosts.docker(1, "run", "-d", "--network", "app", "--name", client, "python", "python", "-c", ASK)
        wait_until(lambda client=client: hosts.docker(1, "logs", client))
    return hosts


def _beside_task(hosts: Hosts) -> tuple[str, str]:
    return "--network", f"container:{hosts.docker(2, 'ps', '-q', '--filter', 'name=st-web').strip()}"


def test_requests_survive_watch_delay_loss_partition_heal_and_the_end_of_their_task(
    asking: Hosts, tmp_path: Path
) -> None:
    asking.go_through_kernel()
    begun = [progress[1:] for progress in asking.progress()]
    containers = json.loads(asking.docker(1, "network", "inspect", "app"))[0]["Containers"]
    assert {progress[2] for progress in begun} == {containers["lb-app"]["IPv4Address"].partition("/")[0]}

    run("capture", "all", "-w", str(tmp_path / "watched.pcapng"), "--for", "1s")
    with PcapNgReader(str(tmp_path / "watched.pcapng")) as packets:
        assert sum(TCP in packet and packet[TCP].dport == 80 for packet in packets) > 20
    asking.go_through_kernel()

    run("chaos", "delay", "2ms", "--plane", "data", "--for", "10m")
    asking.go_on(50)
    assert hits() >= 50
    run("chaos", "heal")
    asking.go_through_kernel()

    run("chaos", "loss", "0.2%", "--plane", "data", "--for", "10m")
    asking.go_through_kernel()
    wait_until(lambda: hits() > 0 and dropped() > 0, why="the loss hits nothing")
    run("chaos", "heal")

    for cut in (("node-1", "node-2", "--plane", "data"), ("--container", "st-web")):
        run("chaos", "partition", *cut, "--for", "10m")
        asking.stand_still()
        run("chaos", "heal")
        asking.go_through_kernel()
    assert [progress[1:] for progress in asking.progress()] == begun, (
        "the same connections, tasks and sources"
    )

    asking.docker(2, "kill", *asking.docker(2, "ps", "-q").split())
    wait_until(
        lambda: all(progress[2] != begun[0][1] for progress in asking.progress()), why="no new task answers"
    )
    asking.go_through_kernel()


@pytest.mark.release
def test_only_a_busy_connection_outlives_the_idle_timeout(asking: Hosts) -> None:
    asking.go_through_kernel()
    begun = [progress[1:] for progress in asking.progress()]
    run("chaos", "skew", "--rate", "100", "--on", "node-1", "--for", "10m")
    assert asking.docker(1, "exec", CLIENTS[0], "python", "-c", IDLE) == "reset\n"
    run("chaos", "delay", "1ms", "--jitter", "0.1ms", "--plane", "data", "--for", "10m")
    asking.go_on(50)
    assert [progress[1:] for progress in asking.progress()] == begun


@pytest.mark.parametrize(("node", "direction"), [("node-1", "outgoing"), ("node-2", "incoming")])
def test_the_kernel_loses_at_the_rate_and_counts_each_drop(hosts: Hosts, node: str, direction: str) -> None:
    started = ("run", "-d", "--network", "app", "--name")
    hosts.docker(2, *started, "st-hears", "python", "python", "-c", HEAR)
    hosts.docker(1, *started, "st-says", "python", "sleep", "1000")
    wait_until(lambda: "ready" in hosts.docker(2, "logs", "st-hears"))

    def say(word: str, count: int) -> None:
        hosts.docker(1, "exec", "st-says", "python", "-c", SAY, "st-hears", word, str(count))

    def heard(word: str) -> int:
        return hosts.docker(2, "logs", "st-hears").split().count(word)

    say("before", 100)
    run("chaos", "loss", "30%", "--on", node, "--direction", direction, "--plane", "data", "--for", "10m")
    before = through_switchboard()
    say("during", DATAGRAMS)
    counted, named = hits(), dropped()
    assert through_switchboard() - before < DATAGRAMS / 10
    run("chaos", "heal")
    say("after", 100)
    wait_until(lambda: heard("after") == 100)
    lost = DATAGRAMS - heard("during")
    assert 200 < lost < 400
    assert lost <= counted <= named <= lost + 3  # an ARP probe may be lost, too
