"""What updaters, healers, build servers and monitors do through their host's socket."""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.e2e.conftest import Docker
from tests.e2e.test_host_socket import RULE, SOCKET
from tests.support.waiting import wait_until

pytestmark = pytest.mark.long

CURL = ("curl", "-s", "--unix-socket", "/var/run/docker.sock", "-H", "Content-Type: application/json")


class Host:
    """Starts containers on node-3, and sends requests from inside them."""

    def __init__(self, docker: Docker) -> None:
        self.docker = docker

    def run(self, name: str, *options: str) -> str:
        done = self.docker("node-3", "run", "-d", "--label", "e2e-tools", "--name", name, *options)
        assert done.code == 0, done.err
        return done.out.strip()

    def exec(self, name: str, *command: str) -> str:
        return self.docker("node-3", "exec", name, *command).out

    def get(self, caller: str, path: str) -> Any:
        return json.loads(self.exec(caller, *CURL, f"http://engine{path}"))

    def post(self, caller: str, path: str, body: object = None) -> str:
        data = ("-X", "POST") if body is None else ("-d", json.dumps(body))
        return self.exec(caller, *CURL, *data, f"http://engine{path}")


@pytest.fixture
def host(real: Docker) -> Iterator[Host]:
    yield Host(real)
    real("node-3", "rm", "-fv", *real("node-3", "ps", "-aqf", "label=e2e-tools").out.split())
    real("node-3", "volume", "rm", "-f", "tools-work", "tools-other")


def test_an_updater_makes_a_container_again_from_its_inspect(host: Host) -> None:
    host.run("tools-updater", "-v", SOCKET, "nginx")
    host.run(
        "tools-app", "--init", "--tmpfs", "/t", "--link", "tools-updater:up", "-v", "tools-work:/w", "nginx"
    )
    old = host.get("tools-updater", "/containers/tools-app/json")
    body = {**old["Config"], "HostConfig": old["HostConfig"]}
    assert '"Id"' in host.post("tools-updater", "/containers/create?name=tools-new", body)
    assert host.post("tools-updater", "/containers/tools-new/start") == ""
    body["HostConfig"]["MaskedPaths"].pop()
    assert RULE in host.post("tools-updater", "/containers/create", body)


def test_a_healer_restarts_a_container_unless_it_can_change_its_files(host: Host, tmp_path: Path) -> None:
    restart = "/containers/tools-app/restart?t=0"
    host.run("tools-app", "-v", f"{tmp_path}:/conf:ro", "-v", "tools-work:/code", "alpine", "sleep", "1000")
    host.run("tools-healer", "-v", SOCKET, "nginx")
    assert host.post("tools-healer", restart) == ""
    host.run("tools-writer", "-v", SOCKET, "-v", "tools-work:/code", "nginx")
    assert RULE in host.post("tools-writer", restart)
    host.docker("node-3", "rm", "-f", "tools-writer")
    host.docker("node-3", "kill", "tools-app")
    assert RULE in host.post("tools-healer", restart), "that would be a start"


def test_no_restart_runs_what_a_caller_or_its_makers_have_prepared(host: Host, tmp_path: Path) -> None:
    folder = ("-v", f"{tmp_path}:/conf:ro")
    host.run("tools-app", *folder, "alpine", "sleep", "1000")
    host.run("tools-job", *folder, "-v", "/dev/shm:/dev/shm", "alpine", "sleep", "1000")
    host.run("tools-healer", "-v", SOCKET, "nginx")
    assert RULE in host.post("tools-healer", "/containers/tools-job/restart?t=0")
    child = {"Image": "nginx", "Labels": {"e2e-tools": ""}, "HostConfig": {"Binds": [SOCKET]}}
    host.post("tools-healer", "/containers/create?name=tools-child", child)
    assert host.post("tools-healer", "/containers/tools-child/start") == ""
    assert RULE in host.post("tools-child", "/containers/tools-app/restart?t=0")


def test_a_build_server_finds_itself_and_passes_on_its_workspace(host: Host) -> None:
    host.docker("node-3", "volume", "create", "tools-other")
    identity = host.run("tools-ci", "-v", SOCKET, "-v", "tools-work:/space", "nginx")
    assert host.exec("tools-ci", "sh", "-c", "mkdir /space/job; ls /.dockerenv") == "/.dockerenv\n"
    mounts = host.exec("tools-ci", "cat", "/proc/self/mountinfo")
    assert re.findall(r"/containers/(\w{64})/hostname", mounts) == [identity]
    source = host.get("tools-ci", "/volumes/tools-work")["Mountpoint"]

    def create(path: str) -> str:
        body = {"Image": "alpine", "Cmd": ["touch", "/job/built"], "Labels": {"e2e-tools": ""}}
        return host.post(
            "tools-ci", "/containers/create", {**body, "HostConfig": {"Binds": [f"{path}:/job"]}}
        )

    job = json.loads(create(f"{source}/job"))["Id"]
    assert host.post("tools-ci", f"/containers/{job}/start") == ""
    host.post("tools-ci", f"/containers/{job}/wait")
    assert host.exec("tools-ci", "ls", "/space/job") == "built\n"
    assert RULE in create(source.replace("tools-work", "tools-other"))
    assert RULE in create(f"{source}/../..")


def test_a_monitor_counts_the_cpu_time_of_ended_processes(host: Host) -> None:
    def cpu_s() -> float:
        stats = host.get("tools-monitor", "/containers/tools-busy/stats?stream=0&one-shot=1")
        return float(stats["cpu_stats"]["cpu_usage"]["total_usage"] / 1e9)

    # `ulimit -t` counts sampled ticks, which under load end a process early.
    second = f"while read {'_ ' * 13}u s _ </proc/self/stat && [ $((u + s)) -lt 100 ]; do :; done"
    host.run("tools-monitor", "-v", SOCKET, "nginx")
    host.run("tools-busy", "alpine", "sh", "-c", f"(sh -c '{second}'; echo ended) & exec sleep 1000")
    wait_until(lambda: "ended" in host.docker("node-3", "logs", "tools-busy").out)
    assert cpu_s() > 0.8, "of a child that nobody reaps"
    host.exec("tools-busy", "sh", "-c", second)
    assert cpu_s() > 1.6
