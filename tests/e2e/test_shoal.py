"""The shoal command with real clusters: what it says, what it leaves."""

import json
import os
import pty
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator

import pytest

from shoal.cluster.lifecycle import delete
from shoal.cluster.processes import find_cluster_processes
from shoal.cluster.record import cluster_directory_path, load
from tests.support.waiting import TIMEOUT_S
from tests.support.warm_command import warm_shoal


@pytest.fixture(scope="module")
def shoal(tmp_path_factory: pytest.TempPathFactory) -> Iterator[object]:
    """The command, with a home of its own that is cleared afterwards."""

    def run(*arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [warm_shoal(), *arguments],
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SHOAL_HOME", str(tmp_path_factory.mktemp("shoal")))
        yield run
        for name in ("one", "two", "standing"):
            delete(name)


@pytest.fixture(scope="module")
def standing(shoal) -> str:  # type: ignore[no-untyped-def]
    """The name of a cluster for all tests that leave it as it was."""
    done = up(shoal, "standing", 82)
    assert done.returncode == 0, done.stderr
    return "standing"


def up(shoal, name: str, block: int, *more: str):  # type: ignore[no-untyped-def]
    """A cluster of two on addresses that nothing else uses."""
    return shoal("up", "-d", "--hosts", "2", "--name", name, "--block", str(block), *more)


def test_a_cluster_comes_up_and_goes_without_a_trace(shoal) -> None:  # type: ignore[no-untyped-def]
    done = up(shoal, "one", 81)
    assert done.returncode == 0, done.stderr
    assert "2 hosts ready in" in done.stderr
    assert 'Next: eval "$(shoal env node-1 --name one)"' in done.stderr
    status = json.loads(shoal("status", "--name", "one", "--json").stdout)
    assert status["name"] == "one"
    assert [(n["name"], n["state"], n["lan_address"], n["underlay_address"]) for n in status["nodes"]] == [
        ("node-1", "ready", "192.168.65.2", "127.0.81.2"),
        ("node-2", "ready", "192.168.65.3", "127.0.81.3"),
    ]
    again = up(shoal, "one", 81)
    assert again.returncode == 1
    assert 'cluster "one" is already running' in again.stderr
    directory = cluster_directory_path("one")
    assert shoal("down", "--name", "one").returncode == 0
    assert not directory.exists()
    assert list(find_cluster_processes(directory)) == []
    assert "Cluster one is not running." in shoal("down", "--name", "one").stderr


@pytest.mark.long
@pytest.mark.filterwarnings("ignore:This process .* is multi-threaded:DeprecationWarning")  # the child execs
def test_closing_the_terminal_stops_the_cluster_in_it_and_keeps_it(shoal) -> None:  # type: ignore[no-untyped-def]
    pid, terminal = pty.fork()
    if pid == 0:
        signal.signal(signal.SIGHUP, signal.SIG_DFL)  # also where the tests themselves run under nohup
        options = ("--hosts", "1", "--name", "two", "--block", "83")
        os.execv(sys.executable, [sys.executable, "-m", "shoal", "up", *options])
    said = b""
    while b"Press Ctrl-C" not in said:
        said += os.read(terminal, 4096)
    os.close(terminal)
    os.waitpid(pid, 0)
    assert list(find_cluster_processes(cluster_directory_path("two"))) == []
    assert "Resumed cluster two" in up(shoal, "two", 83).stderr
    assert shoal("down", "--name", "two").returncode == 0


@pytest.mark.long
def test_of_two_clusters_one_ends_wholly_though_its_supervisor_was_killed(  # type: ignore[no-untyped-def]
    shoal, standing: str
) -> None:
    def states(name: str) -> list[str]:
        return [
            node["state"] for node in json.loads(shoal("status", "--name", name, "--json").stdout)["nodes"]
        ]

    assert up(shoal, "two", 83).returncode == 0
    assert states(standing) == states("two") == ["ready", "ready"]
    cluster = load("two")
    assert cluster is not None
    assert cluster.supervisor is not None
    os.kill(cluster.supervisor.pid, signal.SIGKILL)
    shoal("pause", "node-2", "--name", "two")
    assert shoal("down", "--name", "two").returncode == 0
    assert list(find_cluster_processes(cluster.directory)) == []
    assert states(standing) == ["ready", "ready"]


def test_a_taken_port_is_named_with_what_to_do(shoal) -> None:  # type: ignore[no-untyped-def]
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken:
        taken.bind(("127.0.84.2", 4789))
        done = up(shoal, "one", 84)
    assert done.returncode == 1
    assert "127.0.84.2 port 4789/udp (node-1's VXLAN) is in use" in done.stderr
    assert "choose other addresses with --block 85" in done.stderr
    assert not cluster_directory_path("one").exists()


@pytest.mark.long
def test_down_ends_everything_when_the_record_is_broken(shoal) -> None:  # type: ignore[no-untyped-def]
    up(shoal, "one", 86)
    cluster = load("one")
    assert cluster is not None
    cluster.record_path.write_text('{"name": "on')
    broken = shoal("status", "--name", "one")
    assert broken.returncode == 1
    assert '"shoal down --name one" removes it' in broken.stderr
    assert shoal("down", "--name", "one").returncode == 0
    assert list(find_cluster_processes(cluster.directory)) == []


@pytest.mark.long
def test_kill_pause_resume_and_restart(shoal, standing: str) -> None:  # type: ignore[no-untyped-def]

    def state() -> str:
        return str(json.loads(shoal("status", "--name", standing, "--json").stdout)["nodes"][1]["state"])

    shoal("pause", "node-2", "--name", standing)
    assert state() == "paused"
    shoal("resume", "node-2", "--name", standing)
    assert state() == "ready"
    shoal("kill", "node-2", "--name", standing)
    assert state() == "dead"
    dead = shoal("kill", "node-2", "--name", standing)
    assert dead.returncode == 1
    assert 'start it with "shoal restart node-2 --name standing"' in dead.stderr
    assert shoal("restart", "node-2", "--name", standing).returncode == 0
    assert state() == "ready"


@pytest.mark.long
def test_a_partition_is_listed_and_healed(shoal, standing: str) -> None:  # type: ignore[no-untyped-def]
    done = shoal("chaos", "partition", "node-1", "node-2", "--for", "60s", "--name", standing)
    assert done.returncode == 0, done.stderr
    listed = json.loads(shoal("chaos", "list", "--json", "--name", standing).stdout)
    assert [(fault["node"], "no traffic to and from node-" in fault["what"]) for fault in listed] == [
        ("node-1", True),
        ("node-2", True),
    ]
    assert len({fault["id"] for fault in listed}) == 1
    assert "Healed 1 fault." in shoal("chaos", "heal", "--name", standing).stderr
    assert json.loads(shoal("chaos", "list", "--json", "--name", standing).stdout) == []


def test_mistakes_are_one_sentence(shoal) -> None:  # type: ignore[no-untyped-def]
    for arguments, code, words in (
        (
            ("status", "--name", "one"),
            1,
            'cluster "one" is not running: start it with "shoal up -d --name one"',
        ),
        (("up", "-d", "--hosts", "251", "--name", "one"), 1, "use 1 to 250"),
        (("up", "--nosuch"), 2, "No such option"),
        (("env",), 2, "name a host"),
    ):
        done = shoal(*arguments)
        assert done.returncode == code
        assert words in done.stderr


@pytest.mark.long
def test_env_points_docker_at_a_node(shoal, standing: str) -> None:  # type: ignore[no-untyped-def]
    done = shoal("env", "node-1", "--name", standing)
    assert done.stdout.startswith("export DOCKER_HOST=unix://")
    assert "export TESTCONTAINERS_HOST_OVERRIDE=127.0.0.1\n" in done.stdout
    exported = [line.split()[1].partition("=")[0] for line in done.stdout.splitlines() if line[0] != "#"]
    assert shoal("env", "--unset").stdout.split() == ["unset", *exported]


def test_completion_is_there_for_every_shell(shoal) -> None:  # type: ignore[no-untyped-def]
    for shell in ("bash", "zsh", "fish"):
        assert "_SHOAL_COMPLETE" in shoal("completion", shell).stdout
