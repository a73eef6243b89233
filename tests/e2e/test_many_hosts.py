"""More hosts than start at once, some of them at the addresses of the 200th host and later ones."""

import os
import signal
import threading

import pytest

from shoal.cluster import layout, lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.live.start_queue import AT_ONCE
from shoal.cluster.processes import send_signal
from shoal.cluster.record import Cluster, require_running_cluster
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
