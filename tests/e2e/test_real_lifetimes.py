"""Real programs live and end with their node, and leave nothing behind."""

import os
import signal
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import delete, kill_pause_or_resume_node, restart, start
from shoal.cluster.record import Cluster, require_running_cluster
from shoal.system.linux.syscalls import join_session_keyring
from tests.e2e.conftest import Docker, Done
from tests.support.session import need_command
from tests.support.waiting import wait_until

pytestmark = pytest.mark.long

NAME = "lifetimes"

On = Callable[..., Done]


@pytest.fixture(scope="module")
def own_cluster(lab_home: Path) -> Iterator[Cluster]:
    """Two nodes, started in a session with keys of its own."""
    join_session_keyring()
    yield start(ClusterOptions(name=NAME, nodes=2), lambda _: None)
    delete(NAME)


@pytest.fixture
def on(own_cluster: Cluster, docker_at: Docker) -> On:
    """The docker CLI against a node: on("node-1", "ps"). It has an overlay network: app."""

    def run(node: str, *arguments: str) -> Done:
        return docker_at(require_running_cluster(NAME).node_by_name(node).config.socket_path, *arguments)

    tried = run("node-1", "run", "--rm", "host", "true")
    if tried.code:
        pytest.skip(tried.err)
    run("node-1", "network", "create", "--driver", "overlay", "--attachable", "app")
    return run


def processes(mark: str) -> list[int]:
    """Processes of the machine with this text in their command line."""
    pgrep = need_command("pgrep", "procps")
    found = subprocess.run([pgrep, "-f", mark], capture_output=True, text=True, check=False)
    return [int(number) for number in found.stdout.split()]


def answers(on: On, name: str) -> bool:
    return on("node-2", "run", "--rm", "--network", "app", "host", "ping", "-c1", "-W1", name).code == 0


@pytest.mark.usefixtures("iputils_ping")
def test_a_frozen_node_freezes_its_containers_and_paused_ones_stay_so(on: On) -> None:
    on("node-1", "run", "-d", "--name", "pinged", "--network", "app", "host", "sleep", "7001")
    on("node-1", "run", "-d", "--name", "paused", "host", "sleep", "7002")
    on("node-1", "pause", "paused")
    wait_until(lambda: answers(on, "pinged"), why="the container does not answer")
    kill_pause_or_resume_node(NAME, "node-1", "pause")
    assert {state(process) for process in processes("^sleep 700[12]")} == {"T"}
    assert not answers(on, "pinged")
    kill_pause_or_resume_node(NAME, "node-1", "resume")
    wait_until(lambda: answers(on, "pinged"), why="the container does not answer again")
    assert [state(process) for process in processes("^sleep 7002")] == ["T"]
    on("node-1", "rm", "--force", "pinged", "paused")


def test_a_paused_container_does_no_more_work_when_it_is_killed(on: On) -> None:
    program = "trap 'echo continued' CONT; echo ready; while true; do sleep 7003 & wait; done"
    for name in ("first", "second", "third"):
        on("node-1", "run", "-d", "--name", name, "host", "sh", "-c", program)
        wait_until(lambda: processes("^sleep 7003"), why="the container does not start")
        on("node-1", "pause", name)
        on("node-1", "kill", name)
        assert (on("node-1", "logs", name).out.split(), processes("^sleep 7003")) == (["ready"], [])
        on("node-1", "rm", name)


def state(process: int) -> str:
    return Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()[0]


def test_containers_do_not_have_the_keys_of_who_starts_them(on: On) -> None:
    number = 250 if os.uname().machine == "x86_64" else 219
    script = f"import ctypes; print(ctypes.CDLL(None).syscall({number}, 0, -3, 0))"
    """Prints the number of the session's keyring (keyctl(2))."""
    mine = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout
    options = ("--rm", "--security-opt", "seccomp=unconfined")
    theirs = on("node-1", "run", *options, "python", "python", "-c", script).out
    assert int(theirs) > 0
    assert theirs != mine


def test_a_killed_node_leaves_no_process_and_starts_containers_again(on: On) -> None:
    on("node-1", "run", "-d", "--name", "always", "--restart", "always", "host", "sleep", "7003")
    on("node-1", "run", "-d", "--name", "once", "host", "sh", "-c", "sleep 7004 & sleep 7005")
    agent = require_running_cluster(NAME).node_by_name("node-1").process
    assert agent is not None
    os.kill(agent.pid, signal.SIGKILL)
    wait_until(lambda: not processes("^sleep 700"), why="the containers do not end with their node")
    restart(NAME, "node-1")
    wait_until(lambda: bool(processes("^sleep 7003")), why="the restart policy is not followed")
    assert not processes("^sleep 700[45]")
    assert on("node-1", "inspect", "-f", "{{.State.ExitCode}}", "once").out == "255\n"
    on("node-1", "rm", "--force", "always", "once")


def test_the_end_of_the_keeper_ends_containers_and_the_next_start_makes_a_new_one(on: On) -> None:
    on("node-1", "run", "-d", "--name", "lost", "host", "sleep", "7006")
    (keeper,) = processes(
        f"keeper.main.*{require_running_cluster(NAME).node_by_name('node-1').config.directory}"
    )
    os.kill(keeper, signal.SIGKILL)
    assert on("node-1", "wait", "lost").out == "137\n"
    log = require_running_cluster(NAME).node_by_name("node-1").config.log_path
    wait_until(lambda: "keeper.crashed" in log.read_text(), why="the node does not say so")
    assert on("node-1", "start", "lost").code == 0
    on("node-1", "rm", "--force", "lost")


def test_programs_get_sigterm_when_their_node_stops(on: On) -> None:
    script = "trap 'echo asked to stop; exit 3' TERM; echo ready; while :; do sleep 0.1; done"
    on("node-1", "run", "-d", "--name", "polite", "host", "sh", "-c", script)
    wait_until(lambda: "ready" in on("node-1", "logs", "polite").out, why="the program does not start")
    restart(NAME, "node-1")
    assert on("node-1", "inspect", "-f", "{{.State.ExitCode}}", "polite").out == "3\n"
    assert on("node-1", "logs", "polite").out == "ready\nasked to stop\n"
    on("node-1", "rm", "polite")


def test_a_stopped_cluster_leaves_no_file_of_its_containers(on: On) -> None:
    on("node-2", "run", "--name", "files", "host", "sh", "-c", "mkdir -m 700 /a; touch /a/b; chown -R 33 /a")
    kill_pause_or_resume_node(NAME, "node-2", "kill")
    directory = require_running_cluster(NAME).directory
    delete(NAME)
    assert not directory.exists()
