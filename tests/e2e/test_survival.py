"""What survives what, with real parts: rows of docs/reference/cluster/what-is-real.md with no other test."""

import os
import signal
import subprocess
import time
import urllib.request
from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from urllib.error import URLError

import pytest

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, restart, send_supervisor_command, start
from shoal.cluster.log_files import LOG_BYTES_MAX
from shoal.cluster.processes import find_cluster_processes
from shoal.cluster.record import ClusterError
from shoal.docker.api.errors import EngineApiError
from tests.e2e.broken import Broken
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S, wait_until

pytestmark = pytest.mark.long

ALL = ["node-1", "node-2", "node-3"]
PORT = 8080
LEASE_S = 3.0
REAL_SLEEP = """
#include <errno.h>
#include <sys/syscall.h>
#include <unistd.h>
int clock_nanosleep(int clock, int flags, const void *until, void *left) {
    return syscall(SYS_clock_nanosleep, clock, flags, until, left) ? errno : 0;
}
"""
"""libfaketime 0.9.10 makes each time.sleep() fail with EINVAL: github.com/wolfcw/libfaketime/issues/426."""


@pytest.fixture
def broken(lab_home: Path) -> Iterator[Broken]:
    """Three nodes, three members of the store, and two containers that talk, one of them to the outside."""
    start(ClusterOptions(name="survival", etcd_members=3), lambda _: None)
    swarm = Broken("survival")
    swarm.overlay("app")
    swarm.run("node-1", "web", "app", port=PORT)
    swarm.run("node-2", "probe", "app")
    yield swarm
    delete("survival")


def traffic_goes_on(swarm: Broken) -> bool:
    """Containers reach each other by name, and programs of this machine a published port."""
    address = swarm.cluster.node_by_name("node-1").config.underlay_address
    try:
        with urllib.request.urlopen(f"http://{address}:{PORT}", timeout=TIMEOUT_S) as page:
            return page.status == 200 and swarm.reaches("node-2", "probe", "web")
    except ConnectionError, URLError:  # the node has just started, and the container not yet
        return False


def test_a_majority_of_the_store_is_lost_and_a_node_starts_without_it(broken: Broken) -> None:
    for member in ("2", "3"):
        send_supervisor_command(broken.cluster, command="lose-store-member", member=member, duration_s="3600")
    with pytest.raises(EngineApiError, match="so it may have happened or not") as refused:
        broken.overlay("more")
    assert refused.value.status == 503
    restart(broken.name, "node-3")
    broken.engine("node-3").request_json("POST", "/networks/create", {"Name": "mine"})
    broken.run("node-3", "alone", "mine")
    assert traffic_goes_on(broken)
    send_supervisor_command(broken.cluster, command="restore-store-members")
    wait_until(broken.can_change)
    wait_until(lambda: broken.ready() == ALL)
    wait_until(lambda: broken.can_change("node-3"))
    assert traffic_goes_on(broken)


def test_a_member_of_the_store_that_answers_nobody_is_done_without(broken: Broken) -> None:
    for node, member in zip(ALL, broken.cluster.etcd, strict=True):
        assert member is not None
        os.kill(member.pid, signal.SIGSTOP)  # its connections stay open, as behind a cut cable
        try:
            wait_until(lambda node=node: broken.can_change(node))  # type: ignore[misc] # it talks to this one
            wait_until(lambda: broken.ready() == ALL and traffic_goes_on(broken))
        finally:
            os.kill(member.pid, signal.SIGCONT)


def test_all_nodes_are_killed_at_once_and_know_what_they_were(broken: Broken) -> None:
    for entry in broken.cluster.nodes:
        assert entry.process is not None
        os.kill(entry.process.pid, signal.SIGKILL)
    for node in ALL:
        restart(broken.name, node)
    wait_until(lambda: traffic_goes_on(broken))
    assert broken.ready() == ALL
    assert broken.can_change()


def test_without_its_supervisor_a_cluster_works_on_and_goes_without_a_trace(broken: Broken) -> None:
    cluster = broken.cluster
    assert cluster.supervisor is not None
    os.kill(cluster.supervisor.pid, signal.SIGKILL)
    assert broken.can_change()
    assert traffic_goes_on(broken)
    with pytest.raises(ClusterError, match=r'does not answer.*stop the cluster with "shoal stop --name \S+"'):
        restart(broken.name, "node-3")
    log = cluster.directory / "etcd" / "etcd.log"
    with log.open("ab") as inherited:
        inherited.write(b"x" * (LOG_BYTES_MAX + 1))
    wait_until(lambda: log.stat().st_size < LOG_BYTES_MAX)
    dead, frozen, store = cluster.nodes[0].process, cluster.nodes[1].process, cluster.etcd[0]
    assert dead is not None
    assert frozen is not None
    assert store is not None
    os.kill(dead.pid, signal.SIGKILL)
    os.kill(frozen.pid, signal.SIGSTOP)
    os.kill(store.pid, signal.SIGKILL)
    assert delete(broken.name)
    assert list(find_cluster_processes(cluster.directory)) == []
    assert not cluster.directory.exists()


@pytest.mark.release
def test_the_clock_of_the_machine_jumps_by_an_hour_and_back(
    lab_home: Path, tmp_path: Path, faketime: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    offset = tmp_path / "offset"
    offset.write_text("+0")
    real_sleep = tmp_path / "real-sleep.so"
    compiler = need_command("gcc", "gcc"), "-shared", "-fPIC", "-o", real_sleep, "-x", "c", "-"
    subprocess.run(compiler, input=REAL_SLEEP, text=True, check=True)
    settings = {
        "LD_PRELOAD": f"{real_sleep} {faketime}",
        "FAKETIME_TIMESTAMP_FILE": str(offset),
        "FAKETIME_NO_CACHE": "1",
        "FAKETIME_DONT_FAKE_MONOTONIC": "1",  # which no clock of a machine jumps in
    }
    with monkeypatch.context() as environment:
        for name, value in settings.items():
            environment.setenv(name, value)
        start(ClusterOptions(name="jumping"), lambda _: None)
    swarm = Broken("jumping")
    try:
        swarm.overlay("app")
        swarm.run("node-1", "web", "app", port=PORT)
        swarm.run("node-2", "probe", "app")
        for jump in ("+3600", "-3600", "+0"):
            offset.write_text(jump)
            told = swarm.engine("node-1").request_json("GET", "/info")["SystemTime"]
            ahead = datetime.fromisoformat(told) - datetime.now(UTC)
            assert abs(ahead.total_seconds() - float(jump)) < 60, "the node has noticed"
            time.sleep(LEASE_S + 1)
            assert swarm.ready() == ALL
            assert traffic_goes_on(swarm)
            assert swarm.can_change()
        logs = "".join(entry.config.log_path.read_text() for entry in swarm.cluster.nodes)
        assert "member.gone" not in logs
        assert "store.away" not in logs
        assert "Traceback" not in (swarm.cluster.directory / "supervisor.log").read_text()
    finally:
        delete("jumping")
