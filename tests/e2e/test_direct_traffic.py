"""Traffic between real containers at the speed of the kernel, until somebody looks on or breaks it."""

import json
import re
import signal
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from scapy.utils import PcapNgReader

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from shoal.cluster.processes import send_signal
from shoal.cluster.record import Cluster, require_running_cluster
from tests.e2e.conftest import Docker
from tests.e2e.test_trace import shoal
from tests.support.waiting import wait_until
from tests.support.warm_command import warm_shoal

pytestmark = pytest.mark.long

NAME = "direct"
PATTERN = "import random, socket, time; PATTERN = random.Random(1).randbytes(65_521)"
RECEIVE = f"""
{PATTERN}
TWICE, received, next_word = PATTERN * 2, 0, 0.0
listener = socket.create_server(("", 80))
print("ready", flush=True)
connection = listener.accept()[0]
while piece := connection.recv(len(PATTERN)):
    begin = received % len(PATTERN)
    assert piece == TWICE[begin : begin + len(piece)], f"wrong bytes after {{received}}"
    received += len(piece)
    if time.monotonic() > next_word:
        next_word = time.monotonic() + 0.1
        print(received, flush=True)
print("whole", received, flush=True)
"""
SEND = f"""
{PATTERN}
import signal
left = []
signal.signal(signal.SIGTERM, lambda *_: left.append("nothing"))
with socket.create_connection(("dt-to", 80)) as connection:
    while not left:
        connection.sendall(PATTERN)
        time.sleep(0.002)  # at full speed, the transfer would take both cores
"""
RECEIVE_DATAGRAMS = """
import socket
with socket.socket(type=socket.SOCK_DGRAM) as receiver:
    receiver.bind(("", 9))
    print("ready", flush=True)
    while receiver.recv(2000):
        pass
"""
SEND_DATAGRAMS = """
import socket, time
with socket.socket(type=socket.SOCK_DGRAM) as sender:
    sender.connect(("dt-hears", 9))
    while sender.send(bytes(1000)):
        time.sleep(0.0002)
"""
TRANSFER_FRAMES = 400
"""The transfer sends so many within a second or two. A few frames may be counted as direct by mistake."""


@pytest.fixture
def pair(lab_home: Path, docker_at: Docker) -> Iterator[Cluster]:
    """A cluster of its own with dt-from on node-1 and dt-to on node-2, which get on by TCP."""
    cluster = start(ClusterOptions(name=NAME, nodes=2), lambda _: None)
    try:
        first_socket, second_socket = (node.config.socket_path for node in cluster.nodes)
        assert docker_at(first_socket, "network", "create", "-d", "overlay", "--attachable", "fast").code == 0
        run = ("run", "-d", "--network", "fast", "--name")
        assert docker_at(second_socket, *run, "dt-to", "python", "python", "-c", RECEIVE).code == 0
        wait_until(lambda: "ready" in docker_at(second_socket, "logs", "dt-to").out)
        assert docker_at(first_socket, *run, "dt-from", "python", "python", "-c", SEND).code == 0
        yield cluster
    finally:
        delete(NAME)


def frames(stage: str) -> int:
    """How many frames of node-1 have come to this stage."""
    found = re.search(
        rf'shoal_frames_total{{stage="{stage}"}} (\S+)', shoal("metrics", "node-1", "--name", NAME).stdout
    )
    assert found is not None
    return int(float(found[1]))  # a million is 1e+06


def grows(stage: str) -> None:
    """Wait until the transfer comes to this stage."""
    before = frames(stage)
    wait_until(lambda: frames(stage) > before + TRANSFER_FRAMES, why=f"the transfer is not {stage}")


def test_a_transfer_lives_through_being_watched_cut_and_delayed(
    pair: Cluster, docker_at: Docker, tmp_path: Path
) -> None:
    first_socket, second_socket = (node.config.socket_path for node in pair.nodes)

    def received() -> int:
        return int(docker_at(second_socket, "logs", "--tail", "1", "dt-to").out or 0)

    def moves(seconds: float = 0.3) -> bool:
        before = received()
        time.sleep(seconds)
        return received() > before

    def ping_ms() -> float:
        said = docker_at(first_socket, "exec", "dt-from", "ping", "-c", "3", "-i", "0.2", "dt-to").out
        return min(float(found) for found in re.findall(r"time=([\d.]+)", said))

    grows("direct")

    watched = tmp_path / "watched.pcapng"
    assert shoal("capture", "all", "-w", str(watched), "--for", "1s", "--name", NAME).returncode == 0
    with PcapNgReader(str(watched)) as packets:
        assert sum(1 for _ in packets) > 1000
    grows("direct")

    cut = ("node-1", "node-2", "--plane", "data")
    assert shoal("chaos", "partition", *cut, "--for", "3s", "--name", NAME).returncode == 0
    wait_until(lambda: not moves(), why="the partition does not cut the transfer")
    wait_until(moves, why="the transfer does not go on after the partition")

    assert shoal("chaos", "delay", "20ms", "--on", "node-1", "--for", "60s", "--name", NAME).returncode == 0
    assert ping_ms() > 20
    assert moves(1.0)
    grows("direct")
    assert shoal("chaos", "heal", "--name", NAME).returncode == 0
    assert ping_ms() < 20
    grows("direct")

    assert docker_at(first_socket, "kill", "--signal", "TERM", "dt-from").code == 0
    wait_until(lambda: docker_at(second_socket, "logs", "--tail", "1", "dt-to").out.startswith("whole"))


SCENARIO = """
title: Direct until it is delayed
nodes: 2
timeline:
  - {at: %s, do: delay, delay: 1ms, planes: [data], for: 2s}
  - {at: %s, do: expect, drops: [underlay_fault]}
"""


@pytest.mark.release
@pytest.mark.ignores_load
def test_a_scenario_leaves_traffic_in_the_kernel_until_its_fault(pair: Cluster, tmp_path: Path) -> None:
    grows("direct")
    (tmp_path / "s.yaml").write_text(SCENARIO % ("1m", "2m"))
    play = [warm_shoal(), "play", "s.yaml", "--name", NAME, "--report", "run.html"]
    with subprocess.Popen(play, cwd=tmp_path, stdout=subprocess.PIPE, text=True) as playing:
        try:
            assert playing.stdout is not None
            assert any("the scenario begins" in line for line in playing.stdout)
            through_switchboard = frames("encapsulated")
            for _ in range(3):  # the first may count what came before the scenario
                grows("direct")
            assert frames("encapsulated") < through_switchboard + 100
            assert playing.poll() is None
        finally:
            playing.send_signal(signal.SIGINT)

    (tmp_path / "s.yaml").write_text(SCENARIO % ("0s", "1s"))
    done = subprocess.run([*play, "--json"], cwd=tmp_path, capture_output=True, text=True, check=False)
    assert done.returncode == 1, "a delay drops nothing"
    assert "TCP" in done.stdout, "the failure shows the packets that the fault applies to"
    assert "malformed" not in done.stdout
    assert "packets on the fast path, to which no fault applies, are not shown" in done.stdout


def test_datagrams_that_nobody_answers_become_direct(pair: Cluster, docker_at: Docker) -> None:
    first_socket, second_socket = (node.config.socket_path for node in pair.nodes)
    assert docker_at(first_socket, "rm", "-f", "dt-from").code == 0
    run = ("run", "-d", "--network", "fast", "--name")
    assert docker_at(second_socket, *run, "dt-hears", "python", "python", "-c", RECEIVE_DATAGRAMS).code == 0
    wait_until(lambda: "ready" in docker_at(second_socket, "logs", "dt-hears").out)
    assert docker_at(first_socket, *run, "dt-says", "python", "python", "-c", SEND_DATAGRAMS).code == 0
    grows("direct")


def test_a_capture_says_that_the_fast_path_is_late(pair: Cluster, tmp_path: Path) -> None:
    grows("direct")
    fast_path = require_running_cluster(NAME).fast_path_process
    assert send_signal(fast_path, signal.SIGSTOP)
    try:
        done = shoal("capture", "all", "-w", str(tmp_path / "late.pcapng"), "--for", "5s", "--name", NAME)
    finally:
        assert send_signal(fast_path, signal.SIGCONT)
    assert done.returncode == 1
    assert "the kernel still forwards packets past this capture" in done.stderr
    grows("direct")


def test_a_fast_path_that_answers_late_blocks_no_node_and_is_not_given_up(pair: Cluster) -> None:
    grows("direct")
    fast_path = require_running_cluster(NAME).fast_path_process
    assert send_signal(fast_path, signal.SIGSTOP)  # as on a machine that is overloaded
    try:
        told = shoal("chaos", "partition", "node-1", "node-2", "--plane", "data", "--name", NAME)
        listed = shoal("chaos", "list", "--json", "--name", NAME)
    finally:
        assert send_signal(fast_path, signal.SIGCONT)
    assert (told.returncode, told.stdout) == (1, "")
    assert "node-1: the kernel still forwards packets past this fault" in told.stderr
    assert (listed.returncode, json.loads(listed.stdout), listed.stderr) == (0, [], ""), "the nodes answer"
    assert not any("member.lapsed" in node.config.log_path.read_text() for node in pair.nodes)
    assert shoal("chaos", "heal", "--name", NAME).returncode == 0
    grows("direct")


def test_frozen_nodes_get_no_frames_and_traffic_outlives_the_fast_path(
    pair: Cluster, docker_at: Docker
) -> None:
    first_socket = pair.nodes[0].config.socket_path

    def ping() -> int:
        return docker_at(first_socket, "exec", "dt-from", "ping", "-c", "1", "-W", "1", "dt-to").code

    grows("direct")
    assert shoal("pause", "node-2", "--name", NAME).returncode == 0
    assert ping() == 1
    assert shoal("resume", "node-2", "--name", NAME).returncode == 0
    wait_until(lambda: ping() == 0)
    grows("direct")

    assert "Warning" not in shoal("status", "--name", NAME).stdout
    assert send_signal(require_running_cluster(NAME).fast_path_process, signal.SIGKILL)
    log = pair.nodes[0].config.log_path
    wait_until(lambda: "fabric.away" in log.read_text(), why="the node does not say so")
    assert ping() == 0
    grows("encapsulated")
    assert "no fast path on node-1, node-2: its process has ended" in shoal("status", "--name", NAME).stdout


def test_a_crashed_host_does_not_close_its_connections(pair: Cluster, docker_at: Docker) -> None:
    two = pair.nodes[1].config.socket_path
    grows("direct")
    assert shoal("kill", "node-1", "--name", NAME).returncode == 0
    connections = docker_at(two, "run", "--rm", "--network", "container:dt-to", "host", "ss", "-Htn")
    assert "ESTAB" in connections.out
