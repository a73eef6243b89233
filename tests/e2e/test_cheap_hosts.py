"""The hosts of a large cluster share their memory, and yet fail one by one."""

import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, kill_pause_or_resume_node, restart, start
from shoal.cluster.processes import find_cluster_processes
from shoal.cluster.record import Cluster, require_running_cluster
from shoal.node.edge.keeper_client.start import is_keeper_command_for_node
from shoal.node.keeper import fork_server
from shoal.system.machine import processes
from shoal.system.machine.shared_heap import MANY_CHILDREN
from tests.e2e.conftest import Docker
from tests.support.waiting import wait_until

pytestmark = pytest.mark.long

NAME = "cheap"
HOST_MIB_MAX = 24


@pytest.fixture(scope="module")
def many(lab_home: Path, docker_at: Docker) -> Iterator[Cluster]:
    """Each host has a task of a service in an overlay, and logs its imports."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPROFILEIMPORTTIME", "1")
        cluster = start(ClusterOptions(name=NAME, nodes=MANY_CHILDREN), lambda _: None)
    try:
        manager = cluster.nodes[0].config.socket_path
        docker_at(manager, "network", "create", "--driver", "overlay", "app")
        options = "--name", "web", "--mode", "global", "--network", "app", "--stop-signal", "KILL"
        docker_at(manager, "service", "create", "-d", *options, "busybox", "httpd", "-f")
        wait_until(lambda: "8/8" in docker_at(manager, "service", "ls").out, why="the tasks do not start")
        yield cluster
    finally:
        delete(NAME)


def command_lines(cluster: Cluster) -> dict[int, list[str]]:
    pids = [process.pid for process in find_cluster_processes(cluster.directory)]
    return {pid: Path(f"/proc/{pid}/cmdline").read_text().split("\0") for pid in pids}


def keepers(cluster: Cluster, node: str) -> list[int]:
    directory = cluster.node_by_name(node).config.directory
    return [
        pid for pid, line in command_lines(cluster).items() if is_keeper_command_for_node(directory, line)
    ]


def fork_servers(cluster: Cluster) -> list[int]:
    return [pid for pid, line in command_lines(cluster).items() if fork_server.PROGRAM in line]


def programs(cluster: Cluster, node: str) -> list[int]:
    return [pid for keeper in keepers(cluster, node) for pid in processes.children(keeper)]


def private_mib(pid: int) -> float:
    rows = map(str.split, Path(f"/proc/{pid}/smaps_rollup").read_text().splitlines())
    return sum(int(row[1]) for row in rows if row[0].startswith("Private_")) / 1024


def state(pid: int) -> str:
    return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[0]


def test_a_host_imports_nothing_after_its_fork(many: Cluster) -> None:
    lines = [
        line
        for node in many.nodes
        for line in (node.config.directory / "output.log").read_text().splitlines()
    ]
    late = {line.rpartition("|")[2].strip() for line in lines if line.startswith("import time:")}
    assert "import time:" in (many.directory / "supervisor.log").read_text()
    assert not late, "import them in shoal/cluster/live/node_code.py"


def test_a_host_with_a_container_has_little_memory_of_its_own(many: Cluster) -> None:
    sizes = [
        sum(map(private_mib, (node.process.pid, *keepers(many, node.config.name))))
        for node in many.nodes
        if node.process
    ]
    assert sorted(sizes)[len(sizes) // 2] < HOST_MIB_MAX


def test_a_frozen_or_killed_host_takes_only_its_own_programs_along(many: Cluster) -> None:
    (own,), (other,) = programs(many, "node-7"), programs(many, "node-8")
    kill_pause_or_resume_node(NAME, "node-7", "pause")
    wait_until(lambda: state(own) == "T", why="the program is not frozen")
    assert "T" not in map(state, (other, *keepers(many, "node-8"), *fork_servers(many)))
    kill_pause_or_resume_node(NAME, "node-7", "kill")
    assert not keepers(many, "node-7")
    assert not Path(f"/proc/{own}").exists()
    assert programs(many, "node-8") == [other]


def test_containers_outlive_the_fork_server_and_start_without_it(many: Cluster, docker_at: Docker) -> None:
    (server,), running = fork_servers(many), programs(many, "node-2")
    os.kill(server, signal.SIGKILL)
    wait_until(lambda: fork_servers(many) not in ([], [server]), why="it does not start again")
    assert programs(many, "node-2") == running
    (many.directory / fork_server.SOCKET).unlink()
    restart(NAME, "node-3")
    host = require_running_cluster(NAME).node_by_name("node-3").config.socket_path
    assert docker_at(host, "run", "--rm", "busybox", "echo", "real").out == "real\n"
    assert keepers(many, "node-3")
