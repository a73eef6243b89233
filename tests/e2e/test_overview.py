"""What a user sees of a whole cluster: `shoal status`, `shoal ps`, the end of all logs."""

import json
from collections.abc import Callable

import pytest
from click.testing import CliRunner, Result

from shoal.cli.main import shoal
from shoal.cluster.record import Cluster
from tests.e2e.conftest import Docker
from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import wait_until


def run(*words: str) -> Result:
    done = CliRunner().invoke(shoal, [*words, "--name", "e2e"])
    assert done.exit_code == 0, done.output
    return done


def test_status_marks_the_node_that_docker_commands_go_to(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.delenv("DOCKER_HOST", raising=False)
    assert "*" not in run("status").output
    monkeypatch.setenv("DOCKER_HOST", f"unix://{cluster.node_by_name('node-2').config.socket_path}")
    shown = run("status")
    assert [line.split()[:2] for line in shown.stdout.splitlines() if "*" in line] == [["node-2", "*"]]
    assert "* Docker commands in this terminal go to this host." in shown.stderr
    nodes = json.loads(run("status", "--json").stdout)["nodes"]
    assert [node["current"] for node in nodes] == [False, True, False]


def test_status_tells_where_the_tasks_of_services_run(docker: Docker) -> None:
    def told() -> dict[str, object]:
        found = json.loads(run("status", "--json").stdout)["services"]
        return next(iter(cluster for cluster in found if cluster["name"] == "seen"), {})

    command = ("alpine", "sleep", "1000")
    docker("node-1", "service", "create", "-d", "--name", "seen", "--mode", "global", *command)
    try:
        wait_until(lambda: told()["nodes"] == {"node-1": 1, "node-2": 1, "node-3": 1})
        assert (told()["running"], told()["desired"], told()["image"]) == (3, 3, "alpine:latest")
        assert "seen     global  3/3" in run("status").stdout
    finally:
        docker("node-1", "service", "rm", "seen")


def test_tasks_have_short_names_here(docker: Docker) -> None:
    docker("node-1", "service", "create", "-q", "--name", "many", "--replicas", "2", "alpine", "sleep", "99")
    try:
        assert {"many.1", "many.2"} <= {line.split()[1] for line in run("ps").stdout.splitlines()}
        for name in ("many.2", "many"):
            fault = json.loads(run("chaos", "loss", "1%", "--container", name, "--json").stdout)
            assert f"at {name}" in fault["what"]
            assert (len(fault["nodes"]), fault["warnings"]) == (3, [])  # the next task can start on any node
    finally:
        run("chaos", "heal")
        docker("node-1", "service", "rm", "many")


@pytest.mark.usefixtures("cluster")
def test_ps_lists_the_containers_of_all_nodes(engine: Callable[[str], RawEngineClient]) -> None:
    first_engine, third_engine = engine("node-1"), engine("node-3")
    web = first_engine.create_container("nginx", [], network="bridge", name="ps-web", ports={18097: 80})
    once = third_engine.create_container("alpine", ["false"], network="none", name="ps-once")
    try:
        first_engine.request_json("POST", f"/containers/{web}/start")
        third_engine.request_json("POST", f"/containers/{once}/start")
        third_engine.request_json("POST", f"/containers/{once}/wait")
        running = [line.split() for line in run("ps").stdout.splitlines() if " ps-" in line]
        assert [(words[:3], words[-1]) for words in running] == [
            (["node-1", "ps-web", "nginx"], "18097->80/tcp")
        ]
        listed = {seen["name"]: seen for seen in json.loads(run("ps", "--all", "--json").stdout)}
        assert (listed["ps-web"]["node"], listed["ps-web"]["id"]) == ("node-1", web)
        assert listed["ps-web"]["addresses"]["bridge"].startswith("172.17.0.")
        assert (listed["ps-once"]["node"], listed["ps-once"]["state"]) == ("node-3", "exited")
    finally:
        first_engine.request_json("DELETE", f"/containers/{web}", force=1)
        third_engine.request_json("DELETE", f"/containers/{once}", force=1)


@pytest.mark.usefixtures("cluster")
def test_the_last_lines_of_all_logs() -> None:
    def tail_is_the_end() -> bool:
        whole = run("logs", "--level", "info").stdout.splitlines()
        assert len(whole) > 3
        return run("logs", "--level", "info", "--tail", "3").stdout.splitlines() == whole[-3:]

    wait_until(tail_is_the_end)  # the nodes may write between the two commands
    assert run("logs", "--tail", "0").stdout == ""
