"""Real programs on the links between sites. A busy machine only adds time, so most bounds are one-sided."""

import json
import os
import re
import signal
import socket
import statistics
import subprocess
import time
from collections import defaultdict
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from shoal.cluster.record import require_running_cluster
from tests.e2e.port_cluster import PROBE
from tests.e2e.test_trace import shoal
from tests.support.addresses import free_port
from tests.support.waiting import wait_until
from tests.support.warm_command import warm_shoal

pytestmark = pytest.mark.slow
NAME = "links"
ETCD = Path(__file__).parents[2] / "examples/sites/etcd.yaml"
ECHO = """
import socket, sys
with socket.create_connection((sys.argv[1], 7000), timeout=60) as server, server.makefile("rb") as echoes:
    for _ in range(int(sys.argv[2])):
        server.sendall(data := bytes(int(sys.argv[3])))
        assert echoes.read(len(data)) == data
"""


def ask(*words):
    done = shoal(*words, "--name", NAME)
    assert done.returncode == 0, done.stderr
    return done.stdout


class TwoSites:
    """The container "at-N" runs an echo server on each host. The machine lies with node-1 and node-2."""

    def __init__(self, docker_at):
        self._docker_at = docker_at
        self.nodes = dict(enumerate(require_running_cluster(NAME).nodes, 1))
        self.ports = {}
        self.docker(1, "network", "create", "-d", "overlay", "--attachable", "app")
        for number, node in self.nodes.items():
            port = self.ports[number] = free_port(node.config.underlay_address, socket.SOCK_STREAM)
            options = "--name", f"at-{number}", "--network", "app", "-p", f"{port}:7000"
            self.docker(number, "run", "-d", *options, "python", "python", *PROBE, "serve")
        for number in self.nodes:
            wait_until(lambda number=number: self.round_trip_from_shell_s(number))

    def docker(self, number, *words):
        done = self._docker_at(self.nodes[number].config.socket_path, *words)
        assert done.code == 0, done
        return done.out

    def echo(self, source, target, count, size):
        self.docker(
            source, "exec", f"at-{source}", "python", "-c", ECHO, f"at-{target}", str(count), str(size)
        )

    def round_trip_from_shell_s(self, number):
        """Return the shortest of some round trips to a host's published port; 0 if nothing answers."""
        times = []
        try:
            address = self.nodes[number].config.underlay_address, self.ports[number]
            with socket.create_connection(address, timeout=30) as server:
                for _ in range(5):
                    begun = time.monotonic()
                    server.sendall(b"x")
                    if server.recv(1):
                        times.append(time.monotonic() - begun)
        except OSError:
            return 0
        return min(times, default=0)


@pytest.fixture(scope="module")
def up(lab_home, docker_at, tmp_path_factory):
    file = tmp_path_factory.mktemp("sites") / "sites.yaml"
    file.write_text(
        "sites: {eu: 2, us: 2}\n"
        "links: [{round_trip: 60ms, bandwidth: 5mbit}, {from: us, to: eu, bandwidth: 50mbit}]\n"
    )
    ask("up", "-d", "--sites", str(file))
    try:
        yield TwoSites(docker_at)
    finally:
        ask("down")


def bytes_towards_us():
    return next(
        link["bytes"] for link in json.loads(ask("status", "--json"))["links"] if link["source"] == "eu"
    )


@pytest.mark.long
def test_status_shows_the_sites_and_both_directions_of_their_link(up):
    lines = [" ".join(line.split()) for line in ask("status").splitlines()]
    assert "eu node-1, node-2, etcd, your machine" in lines
    assert "us node-3, node-4" in lines
    assert "eu - us 60 ms 5 Mbit/s, back 50 Mbit/s" in lines


def test_the_shell_is_as_far_from_a_host_as_its_site(up):
    assert up.round_trip_from_shell_s(2) < 0.06 <= up.round_trip_from_shell_s(3) < 0.12


@pytest.mark.long
def test_the_processes_of_all_hosts_share_one_link(up):
    size, before, begun = 400_000, bytes_towards_us(), time.monotonic()
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda pair: up.echo(*pair, 1, size), [(1, 3), (1, 4), (2, 3), (2, 4)]))
    assert 4 * size * 8 / (time.monotonic() - begun) < 5e6
    assert 4 * size < bytes_towards_us() - before < 1.5 * 4 * size


def test_traffic_within_a_site_keeps_the_fast_path(up):
    def direct_frames():
        return float(re.search(r'shoal_frames_total{stage="direct"} (\S+)', ask("metrics", "node-3"))[1])

    before = direct_frames()
    up.echo(3, 4, 3000, 10)
    wait_until(lambda: direct_frames() - before > 2000)


@pytest.mark.long
def test_packets_that_a_paused_host_holds_up_are_not_late(up):
    def late_s():
        metrics = ask("metrics", "node-2") + ask("metrics", "node-4")
        return sum(map(float, re.findall(r"shoal_lateness_seconds_sum (\S+)", metrics)))

    before = late_s()
    with ThreadPoolExecutor(1) as pool:
        pings = pool.submit(
            up.docker, 2, "run", "--rm", "--network", "app", "host", "ping", "-c150", "-i.01", "at-4"
        )
        wait_until(lambda: late_s() > before)
        ask("pause", "node-2")
        time.sleep(1.5)
        ask("resume", "node-2")
        pings.result()
    assert late_s() - before < 1.5


@pytest.mark.long
def test_status_and_metrics_say_by_how_much_a_stalled_host_was_late(up):
    ask("chaos", "delay", "2ms", "--jitter", "1ms", "--for", "5m")  # so that the hosts hold the packets
    with ThreadPoolExecutor(1) as pool:
        echoes, pid = pool.submit(up.echo, 1, 3, 20, 10), up.nodes[1].process.pid
        while not echoes.done():
            os.kill(pid, signal.SIGSTOP)
            try:
                time.sleep(0.3)
            finally:
                os.kill(pid, signal.SIGCONT)
            time.sleep(0.01)
        echoes.result()
    ask("chaos", "heal")
    assert float(re.search(r"shoal_lateness_seconds_sum (\S+)", ask("metrics", "node-1"))[1]) > 2
    assert re.search(r"Warning: in the last minute, Shoal could not keep up: .* ms late", ask("status"))


@pytest.mark.release
@pytest.mark.timeout(1200)
@pytest.mark.usefixtures("lab_home")
@pytest.mark.parametrize("engine", ["play", "sim"])
def test_a_write_to_etcd_takes_the_round_trip_from_the_leader_to_its_majority(engine, request):
    if engine == "sim":
        request.getfixturevalue("guest_kernel")
    command = [warm_shoal(), engine, ETCD, "--json", *(["--guest"] if engine == "sim" else [])]
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    result = json.loads(done.stdout)
    [move] = [step for step in result["steps"] if step["kind"] == "exec"]
    times_ms = defaultdict(list)
    for operation in result["workloads"][0]["operations"]:
        if (operation["kind"], operation["outcome"], operation["phase"]) == ("write", "ok", "run"):
            leader = "asia" if operation["began"] > move["ended"] else "eu"
            times_ms[leader, operation["client"]].append(1000 * (operation["ended"] - operation["began"]))
    predicted_ms = {
        ("eu", "etcd-eu"): 80,
        ("eu", "etcd-us"): 80 + 80,
        ("eu", "etcd-asia"): 200 + 80,
        ("asia", "etcd-eu"): 200 + 140,
        ("asia", "etcd-us"): 140 + 140,
        ("asia", "etcd-asia"): 140,
    }
    for key, wanted_ms in predicted_ms.items():
        assert wanted_ms <= statistics.median(times_ms[key]), key
        if engine == "sim":  # for a live cluster, the benchmark link-delay has the upper limit
            assert statistics.median(times_ms[key]) < wanted_ms + 20, key
