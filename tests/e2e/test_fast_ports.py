"""The kernel carries published ports and the routing mesh, and connections survive each change of path."""

import os
import random
import re
import signal
import socket
import subprocess
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import pytest
from scapy.layers.inet import IP, TCP
from scapy.utils import PcapNgReader

from shoal.node.edge.fast_path.ports import RECENT_S
from tests.e2e.port_cluster import KINDS, port_cluster
from tests.e2e.test_trace import shoal
from tests.support.choice import by_suite
from tests.support.session import need_command
from tests.support.waiting import wait_until

pytestmark = pytest.mark.slow
TASKS = 3
CHAT = """
import socket, sys
with socket.create_connection((sys.argv[1], int(sys.argv[2])), timeout=30) as server:
    for number in range(5000):
        server.sendall(b"%5d" % number)
        assert server.recv(9) == b"%5d" % number
"""


@pytest.fixture(scope="module")
def up(lab_home, docker_at):
    with port_cluster("fast-ports", docker_at, TASKS) as cluster:
        yield cluster


def switched_frames(up):
    """Return how many frames the switchboard of node-1 has got from its own ports or from other hosts."""
    metrics = up.shoal("metrics", "node-1")
    frames = {
        stage: float(count)
        for stage, count in re.findall(r'shoal_frames_total{stage="(\w+)"} (\S+)', metrics)
    }
    return frames["transmitted"] - frames["direct"] + frames["received"]


def is_in_kernel(up, work, frames):
    """Return whether the switchboard sees less than a tenth of the frames that some work causes."""
    before = switched_frames(up)
    work()
    return switched_frames(up) - before < frames / 10


def wait_until_kernel_opens(up, kind):
    wait_until(lambda: is_in_kernel(up, lambda: [up.ask_name(kind) for _ in range(60)], 400))


def ask(connection, question=b"who"):
    connection.sendall(question)
    return connection.recv(99)


@pytest.mark.long
@pytest.mark.parametrize("kind", KINDS)
def test_connections_that_the_kernel_has_opened_keep_their_server_through_a_fault(up, kind):
    wait_until_kernel_opens(up, kind)
    with ExitStack() as stack:
        connections = [stack.enter_context(up.connect(kind)) for _ in range(2 * TASKS)]
        servers = [ask(connection) for connection in connections]
        assert set(Counter(servers).values()) == {2 if kind == "service" else 2 * TASKS}
        with up.fault("delay 50ms --on node-2" if kind == "service" else "delay 50ms --container near"):
            began = time.monotonic()
            assert [ask(connection) for connection in connections] == servers
            assert time.monotonic() - began > 0.1 * len(connections)
        wait_until(lambda: is_in_kernel(up, lambda: [ask(connections[0]) for _ in range(500)], 1000))
        assert [ask(connection) for connection in connections] == servers


@pytest.mark.parametrize("kind", by_suite(KINDS, long=["service"]))
def test_a_transfer_arrives_whole_through_many_changes_of_path(up, kind):
    wait_until_kernel_opens(up, kind)
    block, is_over, sent = random.Random(1).randbytes(65_521), threading.Event(), []

    def send():
        while not is_over.is_set():
            connection.sendall(block)
            sent.append(len(block))
        connection.shutdown(socket.SHUT_WR)

    def receive():
        with connection.makefile("rb") as stream:
            while piece := stream.read(len(block)):
                intact.append(piece == block)

    intact = []
    with up.connect(kind) as connection:
        threads = [threading.Thread(target=send), threading.Thread(target=receive)]
        for thread in threads:
            thread.start()
        try:
            for fault in (
                "delay 1ms",
                "delay 1ms --jitter 0.1ms",
                "loss 0.1% --plane data",
                "duplicate 1% --on node-2",
                "ports --on node-1",
            ):
                with up.fault(fault):
                    pass
                before = len(intact)
                wait_until(lambda before=before: len(intact) > before + 300)
        finally:
            is_over.set()
            for thread in threads:
                thread.join()
    assert intact == [True] * len(sent)


@pytest.mark.long
def test_a_capture_shows_an_open_connection_of_the_shell_before_and_after_nat(up, tmp_path):
    wait_until_kernel_opens(up, "container")
    file = str(tmp_path / "shell.pcapng")
    with up.connect("container") as connection, ThreadPoolExecutor(1) as pool:
        capture = pool.submit(up.shoal, "capture", "node-1", "-w", file, "--count", "12", "tcp")
        wait_until(lambda: ask(connection) and capture.done())
    with PcapNgReader(file) as packets:
        ends = {(packet[IP].src, packet[TCP].dport) for packet in packets}
    assert {("192.168.65.1", up.ports["container"]), ("172.17.0.1", 7000)} <= ends


@pytest.mark.long
@pytest.mark.parametrize("kind", KINDS)
def test_a_connection_goes_on_and_closes_after_the_kernel_has_forgotten_it(up, kind):
    wait_until_kernel_opens(up, kind)
    with up.connect(kind) as talking, up.connect(kind) as closing:
        server, _ = ask(talking), ask(closing)
        time.sleep(2 * RECENT_S + 1)  # conntrack's timeout
        assert ask(talking) == server
        closing.shutdown(socket.SHUT_WR)
        assert closing.recv(9) == b""


@pytest.mark.long
@pytest.mark.parametrize(("client", "kind"), [("client", "container"), ("on-overlay", "service")])
def test_the_kernel_carries_another_host_s_connection(up, client, kind):
    """The first client has the same address as its server. The second leaves by an isolated port."""

    def chat():
        up.docker("node-3", "exec", client, "python", "-c", CHAT, up.lan_address, str(up.ports[kind]))

    wait_until(lambda: is_in_kernel(up, chat, 30_000))


@pytest.mark.release
def test_a_rolling_update_moves_new_connections_to_the_new_tasks(up):
    wait_until_kernel_opens(up, "service")
    old = {up.ask_name("service") for _ in range(TASKS)}
    up.docker(
        "node-1", "service", "update", "-q", "--force", "--stop-grace-period=0s", "--update-monitor=0s", "far"
    )
    wait_until_kernel_opens(up, "service")
    new = Counter(up.ask_name("service") for _ in range(10 * TASKS))
    assert (list(new.values()), new.keys() & {"", *old}) == ([10] * TASKS, set())


@pytest.mark.long
def test_ports_answer_again_after_the_relay_has_died(up):
    with up.connect("container") as connection:
        ask(connection)
        command = ["ss", "-Htnp", "state", "established", "src", f"{up.address}:{up.ports['container']}"]
        sockets = subprocess.run(command, capture_output=True, text=True, check=True).stdout
        os.kill(int(re.findall(r"pid=(\d+)", sockets)[0]), signal.SIGKILL)
        assert connection.recv(9) == b""
    for kind in KINDS:
        wait_until_kernel_opens(up, kind)
        assert up.ask_name(kind)


@pytest.mark.long
def test_connections_go_on_when_the_host_s_kernel_takes_over_and_then_meet_its_firewall(up):
    need_command("iptables-nft", "iptables")
    for kind in KINDS:
        wait_until_kernel_opens(up, kind)
    with ExitStack() as stack:
        connections = [stack.enter_context(up.connect(kind)) for kind in KINDS]
        servers = [ask(connection) for connection in connections]
        admin = "--name", "admin", "--network", "host", "--cap-add", "NET_ADMIN"
        up.docker("node-1", "run", "-d", *admin, "host", "sleep", "1000")
        stack.callback(up.docker, "node-1", "rm", "-f", "admin")
        assert [ask(connection) for connection in connections] == servers
        assert all(map(up.ask_name, KINDS))
        rule = "DOCKER-USER", "-p", "tcp", "-j", "REJECT"
        up.docker("node-1", "exec", "admin", "iptables-nft", "-I", *rule)
        stack.callback(up.docker, "node-1", "exec", "admin", "iptables-nft", "-D", *rule)
        assert not any(map(up.ask_name, KINDS))


@pytest.mark.long
def test_a_trace_from_the_shell_shows_the_mesh_and_the_fault_that_stops_it(up):
    target = f"{up.address}:{up.ports['service']}"
    first_line = up.shoal("trace", target).splitlines()[0]
    assert re.match(
        r"your machine > node-1 > ingress-sbox > tunnel > node-2 > far\.\d\S+: answered", first_line
    )
    with up.fault("partition --container far"):
        done = shoal("trace", target, "--name", up.name)
    assert (done.returncode, "LOST to fault" in done.stdout) == (1, True), done.stdout
