"""The shell reaches a server with `--network host` in the kernel, and faults still hit its connections."""

import random
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest
from scapy.layers.inet import IP, TCP
from scapy.utils import PcapNgReader

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from tests.e2e.port_cluster import PortCluster
from tests.e2e.test_fast_ports import ask, is_in_kernel
from tests.support.session import need_command
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.long]
SERVER = """
import socket, sys, threading
def echo(connection, client):
    with connection:
        while data := connection.recv(1 << 20):
            connection.sendall(client[0].encode() if data == b"who" else data)
listener = socket.create_server(("", int(sys.argv[1])))
while True:
    threading.Thread(target=echo, args=listener.accept()).start()
"""


class HostNetworkCluster(PortCluster):
    """One host, with the server "host" on its network."""

    def __init__(self, cluster, docker_at):
        self.name, self._docker_at = cluster.name, docker_at
        config = cluster.nodes[0].config
        self._nodes, self.address = {config.name: config}, config.underlay_address
        self.lan_address = config.lan_address.partition("/")[0]
        self.ports = {"host": 18_461}

    def start_server(self):
        command = "python", "-c", SERVER, str(self.ports["host"])
        self.docker("node-1", "run", "-d", "--name", "host", "--network", "host", "python", *command)
        wait_until(lambda: self.ask_name("host"))

    def wait_until_kernel_opens(self):
        wait_until(lambda: is_in_kernel(self, lambda: [self.ask_name("host") for _ in range(60)], 400))


@pytest.fixture(scope="module")
def cluster(lab_home, docker_at):
    try:
        yield HostNetworkCluster(start(ClusterOptions(name="host-ports", nodes=1), lambda _: None), docker_at)
    finally:
        delete("host-ports")


@pytest.fixture
def up(cluster):
    if not cluster.ask_name("host"):
        cluster.start_server()
    cluster.wait_until_kernel_opens()
    return cluster


@pytest.mark.parametrize("scope", ["", "--container host"])
def test_a_delay_hits_open_and_new_connections_whose_client_is_localhost(up, scope):
    with up.connect("host") as connection:
        assert ask(connection) == b"127.0.0.1"
        with up.fault(f"delay 100ms {scope}"):
            began = time.monotonic()
            assert ask(connection) == b"127.0.0.1"
            assert time.monotonic() - began > 0.2
            with up.connect("host") as later:
                assert ask(later) == b"127.0.0.1"
                began = time.monotonic()
                ask(later)
                assert time.monotonic() - began > 0.2
        wait_until(lambda: is_in_kernel(up, lambda: [ask(connection) for _ in range(500)], 1000))


def test_a_partition_that_rejects_ends_connections(up):
    with up.connect("host") as connection:
        ask(connection)
        with up.fault(f"partition --port {up.ports['host']} --reject"):
            assert up.ask_name("host") == ""
            with pytest.raises(ConnectionResetError):
                ask(connection)


def test_a_transfer_arrives_whole_through_changes_of_path(up):
    block, is_over, sent = random.Random(1).randbytes(65_521), threading.Event(), []

    def send():
        while not is_over.wait(0.01):
            connection.sendall(block)
            sent.append(block)
        connection.shutdown(socket.SHUT_WR)

    with up.connect("host") as connection, connection.makefile("rb") as stream, ThreadPoolExecutor() as pool:
        pool.submit(send)
        received = pool.submit(
            lambda: [piece == block for piece in iter(lambda: stream.read(len(block)), b"")]
        )
        try:
            for fault in "loss 1%", "corrupt 1%":
                with up.fault(fault):
                    before = len(sent)
                    wait_until(lambda before=before: len(sent) > before + 20)
        finally:
            is_over.set()
        assert received.result() == [True] * len(sent)


def test_the_counters_have_the_frames_that_the_kernel_carries(up):
    def direct():
        return float(up.shoal("metrics", "node-1").split('shoal_frames_total{stage="direct"}')[1].split()[0])

    before = direct()
    with up.connect("host") as connection:
        for _ in range(1000):
            ask(connection)
    wait_until(lambda: direct() >= before + 2000)


def test_a_capture_shows_an_open_connection_on_the_lan(up, tmp_path):
    file = str(tmp_path / "shell.pcapng")
    with up.connect("host") as connection, ThreadPoolExecutor(1) as pool:
        capture = pool.submit(up.shoal, "capture", "node-1", "-w", file, "--count", "6", "tcp")
        wait_until(lambda: ask(connection) and capture.done())
    with PcapNgReader(file) as packets:
        ends = {(packet[IP].src, packet[IP].dst, packet[TCP].dport == up.ports["host"]) for packet in packets}
    assert ends == {("192.168.65.1", up.lan_address, True), (up.lan_address, "192.168.65.1", False)}


def test_a_connection_ends_with_its_server_even_under_a_delay(up):
    with up.connect("host") as connection:
        ask(connection)
        with up.fault("delay 200ms"):
            up.docker("node-1", "rm", "-f", "host")
            assert connection.recv(9) == b""


def test_faults_hit_an_open_connection_after_an_admin_has_flushed_the_rules(up):
    need_command("nft", "nftables")
    with up.connect("host") as connection:
        ask(connection)
        admin = "--rm", "--network", "host", "--cap-add", "NET_ADMIN"
        up.docker("node-1", "run", *admin, "host", "nft", "flush", "ruleset")
        assert (ask(connection), up.ask_name("host")) == (b"127.0.0.1", "127.0.0.1")
        with up.fault("delay 100ms"):
            began = time.monotonic()
            ask(connection)
            assert time.monotonic() - began > 0.2
