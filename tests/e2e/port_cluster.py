"""A cluster in which the shell and a container on node-3 call the published ports of node-1."""

import json
import socket
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, start
from tests.e2e.test_trace import shoal
from tests.support.addresses import free_port
from tests.support.waiting import wait_until

PROBE = "-c", Path(__file__).with_name("port_probe.py").read_text()
KINDS = "container", "service"


class PortCluster:
    """The container "near" runs on node-1, and the tasks of the service "far" on node-2."""

    def __init__(self, cluster, docker_at, tasks):
        self.name, self._docker_at = cluster.name, docker_at
        self._nodes = {node.config.name: node.config for node in cluster.nodes}
        self.address = self._nodes["node-1"].underlay_address
        self.lan_address = self._nodes["node-1"].lan_address.partition("/")[0]
        self.ports = {kind: free_port(self.address, socket.SOCK_STREAM) for kind in KINDS}
        starts = {
            "container": ("run", "-d", "--name", "near"),
            "service": (
                "service",
                "create",
                "-q",
                "--name",
                "far",
                f"--replicas={tasks}",
                "--constraint=node.hostname==node-2",
            ),
        }
        for kind, words in starts.items():
            published = "-p", f"{self.ports[kind]}:7000", "-p", f"{self.ports[kind]}:7000/udp"
            self.docker("node-1", *words, *published, "python", "python", *PROBE, "serve")
        self.docker("node-1", "network", "create", "-d", "overlay", "--attachable", "app")
        self.docker(
            "node-3", "run", "-d", "--name", "on-overlay", "--network", "app", "python", "sleep", "10000"
        )
        self.docker("node-3", "run", "-d", "--name", "client", "python", "sleep", "10000")
        wait_until(lambda: len({self.ask_name("service") for _ in range(tasks)} - {""}) == tasks)
        wait_until(lambda: self.ask_name("container"))

    def docker(self, node, *words):
        done = self._docker_at(self._nodes[node].socket_path, *words)
        assert done.code == 0, done
        return done.out

    def shoal(self, *words):
        done = shoal(*words, "--name", self.name)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def connect(self, kind):
        return socket.create_connection((self.address, self.ports[kind]), timeout=30)

    def ask_name(self, kind):
        """Return the hostname of the server that a new connection reaches; "" if none answers."""
        try:
            with self.connect(kind) as connection:
                connection.sendall(b"who")
                return connection.recv(99).decode()
        except OSError:
            return ""

    @contextmanager
    def fault(self, line):
        self.shoal("chaos", *line.split(), "--for", "10m")
        try:
            yield
        finally:
            self.shoal("chaos", "heal")

    def measure_in_shell(self, kind, timeout_s):
        command = [sys.executable, *PROBE, self.address, str(self.ports[kind]), str(timeout_s)]
        return json.loads(subprocess.run(command, capture_output=True, check=True).stdout)

    def measure_in_container(self, kind, timeout_s):
        arguments = self.lan_address, str(self.ports[kind]), str(timeout_s)
        return json.loads(self.docker("node-3", "exec", "client", "python", *PROBE, *arguments))


@contextmanager
def port_cluster(name, docker_at, tasks):
    cluster = start(ClusterOptions(name=name, nodes=3), lambda _: None)
    try:
        yield PortCluster(cluster, docker_at, tasks)
    finally:
        delete(name)
