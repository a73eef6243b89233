"""Limits of containers by systemd and cgroup v2, for a user who has logged in. tests/tools/stock runs it."""

import os
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.support.waiting import wait_until
from tests.tools.stock.shell import ALLOCATE, KILLED, keeper_groups, sh

STATE = Path.home() / ".local/state/shoal"
FORK_TEN = "sh -c 'for i in $(seq 10); do sleep 999 >&- 2>&- & done'"


@pytest.fixture(scope="module", autouse=True)
def _cluster() -> Iterator[None]:
    assert os.geteuid() != 0
    assert "/session-" in Path("/proc/self/cgroup").read_text(), "this is no login session"
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("DOCKER_HOST", f"unix://{STATE}/default/node-1/docker.sock")
        sh(".venv/bin/shoal up -d --nodes 1")
        yield
    sh(".venv/bin/shoal down")


def limits(name: str, *files: str) -> list[str]:
    """These files of a container's cgroup, as it sees them."""
    return sh(f"docker exec -w /sys/fs/cgroup {name} cat {' '.join(files)}").splitlines()


def state(name: str) -> str:
    """A container's status, and whether it had an OOM kill."""
    return sh(f"docker inspect -f '{{{{.State.Status}}}} {{{{.State.OOMKilled}}}}' {name}")


def test_a_container_is_killed_beyond_its_memory() -> None:
    sh(f"docker run --rm -m 200m alpine {ALLOCATE}")
    sh(f"docker run --name greedy -m 32m alpine {ALLOCATE}", KILLED)
    assert state("greedy") == "exited true"


def test_an_oom_kill_shows_while_the_container_runs() -> None:
    sh("docker run -d --name server -m 32m alpine sleep 9999")
    assert state("server") == "running false"
    sh(f"docker exec server {ALLOCATE}", KILLED)
    wait_until(lambda: state("server") == "running true", why="inspect shows no OOM kill")
    events = "docker events --since 1 --until 0s -f container=server -f event=oom --format {{.Action}}"
    wait_until(lambda: sh(events) == "oom", why="there is no event")  # `--until` has whole seconds


def test_a_busy_container_is_throttled() -> None:
    sh("docker run -d --name busy --cpus 0.1 alpine sh -c 'while :; do :; done'")
    assert limits("busy", "cpu.max") == ["10000 100000"]
    wait_until(lambda: "nr_throttled 0" not in limits("busy", "cpu.stat"), why="it is not throttled")
    sh("docker rm -f busy")


def test_a_fork_beyond_the_limit_fails() -> None:
    sh(f"docker run --rm --pids-limit 20 alpine {FORK_TEN}")
    assert "can't fork" in sh(f"docker run --rm --pids-limit 5 alpine {FORK_TEN}", 2)


def test_updated_limits_survive_a_restart() -> None:
    files, updated = ("memory.max", "cpu.max", "pids.max"), [str(64 << 20), "25000 100000", "20"]
    sh("docker run -d --name box -m 32m --cpus 0.5 --pids-limit 10 alpine sleep 9999")
    assert limits("box", *files) == [str(32 << 20), "50000 100000", "10"]
    sh("docker update -m 64m --memory-swap 128m --cpus 0.25 --pids-limit 20 box")
    assert limits("box", *files) == updated
    sh("docker restart -t 0 box")
    assert limits("box", *files) == updated


def test_an_update_lifts_the_limit_of_processes() -> None:
    sh("docker run -d --name free --pids-limit 5 alpine sleep 9999")
    sh("docker update --pids-limit -1 free")
    assert limits("free", "pids.max") == ["max"]
    sh("docker restart -t 0 free")
    assert limits("free", "pids.max") == ["max"]


def test_the_limits_of_a_service_reach_its_task() -> None:
    flags = "--limit-memory 32m --limit-cpu 0.25 --limit-pids 20"
    sh(f"docker service create -d --name limited {flags} alpine sleep 9999")
    wait_until(lambda: bool(sh("docker ps -q -f name=limited")), why="no task runs")
    found = limits("$(docker ps -q -f name=limited)", "memory.max", "cpu.max", "pids.max")
    assert found == [str(32 << 20), "25000 100000", "20"]


def test_shoal_down_leaves_nothing() -> None:
    """It ends the cluster, so it is the last test."""
    sh("docker run -d -m 32m alpine sleep 9999")
    assert keeper_groups()
    sh(".venv/bin/shoal down")
    wait_until(lambda: not keeper_groups(), why="systemd does not remove the cgroups")
    assert sh("systemctl --user list-units --all --no-legend 'shoal-*'") == ""
    running = set(sh(f"ps -u {os.geteuid()} -o pid=,comm= | awk '$1 != {os.getpid()} {{print $2}}'").split())
    assert running <= {"systemd", "(sd-pam)", "dbus-daemon", "bash", "ps", "awk"}
    assert sh(f"find {STATE} /tmp /dev/shm -mindepth 1 -maxdepth 1 -user {os.geteuid()}") == ""
