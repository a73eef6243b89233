"""Real losses: etcd killed and back, a node killed and back, and nothing leaked in the end."""

import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal as cli
from shoal.cluster.connections import etcdctl_path_and_environment
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, restart, start
from shoal.cluster.processes import wait_for_exit
from shoal.cluster.record import Cluster, require_running_cluster
from shoal.docker.api.errors import EngineApiError
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long

NAME = "losses"


@pytest.fixture
def lossy(lab_home: Path) -> Iterator[Cluster]:
    """Three nodes that may be broken."""
    start(ClusterOptions(name=NAME), lambda _: None)
    yield require_running_cluster(NAME)
    delete(NAME)


def engine(node: str) -> RawEngineClient:
    return RawEngineClient(require_running_cluster(NAME).node_by_name(node).config.socket_path, TIMEOUT_S)


def run_in(network: str, node: str, name: str) -> None:
    identity = engine(node).create_container("alpine", ["sleep", "100000"], network=network, name=name)
    engine(node).request_json("POST", f"/containers/{identity}/start")


def reaches(node: str, container: str, target: str) -> bool:
    return engine(node).exec_in_container(container, ["ping", "-c", "1", "-W", "1", target])[0] == 0


def keys(cluster: Cluster) -> list[str]:
    return [line for line in etcd_says(cluster, "get", "--prefix", "--keys-only", "/") if line]


def etcd_says(cluster: Cluster, *words: str) -> list[str]:
    binary, environment = etcdctl_path_and_environment(cluster)
    done = subprocess.run([str(binary), *words], capture_output=True, text=True, check=True, env=environment)
    return done.stdout.splitlines()


def overlay(name: str) -> None:
    body = {"Name": name, "Driver": "overlay", "Attachable": True}
    engine("node-1").request_json("POST", "/networks/create", body)


def test_etcd_is_killed_and_comes_back(lossy: Cluster) -> None:
    overlay("app")
    run_in("app", "node-1", "web-1")
    run_in("app", "node-2", "web-2")
    (etcd,) = lossy.etcd
    assert etcd is not None
    os.kill(lossy.supervisor.pid, signal.SIGSTOP)  # or the outage would be too short to look at
    os.kill(etcd.pid, signal.SIGKILL)
    wait_for_exit([etcd], TIMEOUT_S)
    with pytest.raises(EngineApiError, match="cannot be reached") as refused:
        overlay("more")  # the first to notice may have sent its question already, and says so
    assert refused.value.status == 503
    with pytest.raises(EngineApiError, match="cannot be reached, so nothing was changed"):
        overlay("more")
    assert reaches("node-2", "web-2", "web-1"), "running containers keep talking, names and all"
    engine("node-1").request_json("POST", "/networks/create", {"Name": "mine"})
    run_in("mine", "node-1", "local")
    status = CliRunner().invoke(cli, ["status", "--name", lossy.name], standalone_mode=False)
    assert status.return_value == 1
    assert f"the etcd in {lossy.directory}/etcd has ended" in status.stderr
    os.kill(lossy.supervisor.pid, signal.SIGCONT)
    wait_until(lambda: _works(lambda: overlay("more")))
    wait_until(lambda: _works(lambda: engine("node-3").request_json("GET", "/networks/more")))
    assert reaches("node-2", "web-2", "web-1")
    wait_until(lambda: _works(lambda: engine("node-2").request_json("GET", "/nodes")))
    states = [node["Status"]["State"] for node in engine("node-2").request_json("GET", "/nodes")]
    assert states == ["ready"] * 3
    assert CliRunner().invoke(cli, ["status", "--name", lossy.name], standalone_mode=False).return_value == 0


def test_the_only_etcd_hangs_and_comes_back(lossy: Cluster) -> None:
    (etcd,) = lossy.etcd
    assert etcd is not None
    idle = lossy.node_by_name("node-2").config
    said_before = idle.log_path.read_text().count("store.away")
    os.kill(etcd.pid, signal.SIGSTOP)
    hangs_since = time.monotonic()
    try:
        with pytest.raises(EngineApiError) as refused:
            overlay("during")
        assert refused.value.status == 503
        while idle.log_path.read_text().count("store.away") == said_before:
            assert time.monotonic() - hangs_since < idle.idle_pause_s + TIMEOUT_S, (
                "the idle host says nothing"
            )
            time.sleep(1)
    finally:
        os.kill(etcd.pid, signal.SIGCONT)
    wait_until(lambda: _works(lambda: overlay(f"after-{time.monotonic_ns()}")))


def _works(act: Callable[[], None]) -> bool:
    try:
        act()
    except EngineApiError:
        return False
    return True


def test_a_node_is_killed_and_comes_back_and_nothing_leaks(lossy: Cluster) -> None:
    before = keys(lossy)
    overlay("app")
    for node in ("node-1", "node-2", "node-3"):
        run_in("app", node, f"web-{node[-1]}")
    assert reaches("node-1", "web-1", "web-3")
    process = lossy.node_by_name("node-3").process
    assert process is not None
    os.kill(process.pid, signal.SIGKILL)
    wait_until(lambda: not _resolves("node-1", "web-1", "web-3"))
    assert reaches("node-1", "web-1", "web-2")
    restart(NAME, "node-3")
    wait_until(lambda: not any("web-3" in line for line in _endpoint_names(lossy)))
    for node in ("node-1", "node-2", "node-3"):
        for container in engine(node).request_json("GET", "/containers/json", all=1):
            engine(node).request_json("DELETE", f"/containers/{container['Id']}", force=1)
    assert engine("node-1").request_json("POST", "/networks/prune")["NetworksDeleted"] == ["app"]
    assert keys(lossy) == before


def _resolves(node: str, container: str, name: str) -> bool:
    return engine(node).exec_in_container(container, ["nslookup", name])[0] == 0


def _endpoint_names(cluster: Cluster) -> list[str]:
    return etcd_says(cluster, "get", "--prefix", "--print-value-only", "/shoal/v1/endpoints/")
