"""More hosts than start at once, some of them at the addresses of the 200th host and later ones."""

import os
import signal
import subprocess
import threading

import pytest

from shoal.cluster import layout, lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.live.start_queue import AT_ONCE
from shoal.cluster.processes import send_signal
from shoal.cluster.record import Cluster, require_running_cluster
from shoal.node.edge.keeper_client import neighbor_relief
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long
NAME, HOSTS = "many", AT_ONCE + 2


def request(method: str, path: str, body: object = None):
    socket = require_running_cluster(NAME).nodes[0].config.socket_path
    return RawEngineClient(socket, TIMEOUT_S).request_json(method, path, body)


def hosts_of_slots() -> dict[int, str]:
    tasks = request("GET", "/tasks")
    running = (task for task in tasks if task["Status"]["State"] == task["DesiredState"] == "running")
    return {task["Slot"]: task["NodeID"] for task in running}


@pytest.mark.skipif((os.process_cpu_count() or 1) > 16, reason="it would need too many hosts")
def test_tasks_wait_for_a_host_whose_turn_comes_late(lab_home, monkeypatch) -> None:
    monkeypatch.setattr(layout, "FIRST_SWARM_STORE", 5)
    options = ClusterOptions(NAME, HOSTS, broker="", settings={"node_down_after_s": "1"})
    held = []

    def hold_up_last_host(cluster: Cluster) -> None:
        if not held and (last := cluster.nodes[-1].process) and send_signal(last, signal.SIGSTOP):
            held.append(threading.Timer(4, send_signal, (last, signal.SIGCONT)))
            held[0].start()

    try:
        block = lifecycle.start(options, lambda _: None).block
        container = {"Image": "alpine", "Command": ["sleep", "1000"], "StopSignal": "KILL"}
        mode = {"Replicated": {"Replicas": HOSTS}}
        request(
            "POST",
            "/services/create",
            {"Name": "s", "TaskTemplate": {"ContainerSpec": container}, "Mode": mode},
        )
        wait_until(lambda: len(hosts_of_slots()) == HOSTS)
        before = hosts_of_slots()
        lifecycle.halt(NAME)
        resumed = lifecycle.resume(ClusterOptions(NAME), (), hold_up_last_host)
        assert held
        assert resumed.nodes[-1].config.underlay_address == f"127.1.{block}.{HOSTS + 1}"
        wait_until(lambda: len(hosts_of_slots()) == HOSTS)
        assert hosts_of_slots() == before
        lifecycle.kill_pause_or_resume_node(NAME, f"node-{HOSTS}", "kill")
        wait_until(lambda: len(set(hosts_of_slots().values())) == HOSTS - 1)
    finally:
        lifecycle.delete(NAME)


@pytest.mark.skipif(not neighbor_relief.STATISTICS.exists(), reason="this namespace hides the neighbor table")
def test_containers_leave_a_crowded_neighbor_table_to_the_machine(lab_home) -> None:
    cluster = lifecycle.start(ClusterOptions(NAME, 1, swarm=False, broker=""), lambda _: None)

    def run(*words: str) -> str:
        docker = "docker", "--host", f"unix://{cluster.nodes[0].config.socket_path}"
        return subprocess.run([*docker, "run", *words], capture_output=True, text=True, check=True).stdout

    each = "for n in $(seq 150); do for m in 1 2; do {}; done; done".format
    try:
        adding = each("echo address add 172.17.$m.$n/16 dev eth0") + " | ip -batch -; sleep 600"
        run("-d", "--cap-add", "NET_ADMIN", "--stop-signal", "KILL", "host", "sh", "-c", adding)
        script = (
            "until (: </dev/tcp/172.17.2.150/1) 2>&1 | grep -q refused; do :; done;"
            f"{each(': </dev/tcp/172.17.$m.$n/1')} 2>&1 | grep -c 'connect: Connection refused';"
            "until [ $(ip neigh | grep -c extern_learn) -ge 300 ]; do sleep 0.1; done;"
            "ip neigh | grep -c 172.17"
        )
        assert run("host", "timeout", str(TIMEOUT_S), "bash", "-c", script).split() == ["300", "300"]
    finally:
        lifecycle.delete(NAME)
