"""The supervisor starts its children again when they end by themselves, but not during a fault."""

import signal
import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.cluster.health import describe_failed_processes
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, restart, send_supervisor_command, start
from shoal.cluster.processes import is_process_alive, send_signal
from shoal.cluster.record import Cluster, require_running_cluster
from shoal.docker.api.errors import EngineApiError
from shoal.engines.live.crash_logs import NodeCrashLogScanner
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long

NAME = "restarts"


@pytest.fixture(autouse=True)
def deleted(lab_home: Path) -> Iterator[None]:
    yield
    delete(NAME)


def now() -> Cluster:
    return require_running_cluster(NAME)


def request(method: str, path: str, body: object = None):
    return RawEngineClient(now().nodes[0].config.socket_path, TIMEOUT_S).request_json(method, path, body)


def can_change() -> bool:
    try:
        request("POST", "/configs/create", {"Name": f"c{time.monotonic_ns()}", "Data": "eA=="})
    except EngineApiError:
        return False
    return True


def test_a_lost_member_stays_down_and_a_crashed_one_returns_and_is_a_gap() -> None:
    cluster = start(ClusterOptions(NAME, nodes=1, etcd_members=3, broker=""), lambda _: None)
    scanner = NodeCrashLogScanner(cluster, is_new=True)
    request("POST", "/secrets/create", {"Name": "kept", "Data": "eA=="})
    send_supervisor_command(cluster, command="lose-store-member", member="3", duration_s="3600")
    scanner.scan_new_lines()
    assert [*scanner.gaps] == describe_failed_processes(now()) == []
    send_signal(cluster.etcd[0], signal.SIGKILL)
    wait_until(lambda: now().etcd[0] != cluster.etcd[0] and can_change())
    assert now().etcd[2] is None
    scanner.scan_new_lines()
    assert ("trouble", "Shoal's own etcd has crashed") in [(gap.kind, gap.what) for gap in scanner.gaps]
    scanner.close()

    send_supervisor_command(cluster, command="lose-store-member", member="2", duration_s="3600")
    restart(NAME, "node-1")
    for method, path in (("GET", "/secrets"), ("DELETE", "/secrets/kept")):
        with pytest.raises(EngineApiError, match="store cannot be reached"):
            request(method, path)


def test_the_other_children_return_but_no_etcd_without_its_data() -> None:
    start(ClusterOptions(NAME, nodes=1, swarm=False), lambda _: None)
    request("POST", "/swarm/init", {"ListenAddr": "0.0.0.0:2377"})

    def children() -> list:
        return [*now().formed_etcd.values(), now().broker_process, now().fast_path_process]

    for child in (killed := children()):
        assert send_signal(child, signal.SIGTERM if child == now().broker_process else signal.SIGKILL)
    wait_until(lambda: set(killed).isdisjoint(children()) and all(map(is_process_alive, children())))
    wait_until(can_change)

    data = now().directory / "swarm-1/data"
    moved = data.rename(data.with_name("moved"))
    send_signal(children()[0], signal.SIGKILL)
    wait_until(lambda: "data is missing" in (now().directory / "supervisor.log").read_text())
    assert "swarm-1 has ended" in describe_failed_processes(now())[0]
    moved.rename(data)
    wait_until(can_change)
    assert len(request("GET", "/configs")) >= 2
