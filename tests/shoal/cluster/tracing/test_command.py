"""`shoal trace -- COMMAND` in a simulated cluster, as a user types it."""

import json
import re
import shutil
import tempfile
from pathlib import Path

import pytest

from tests.node.images.terminal import Terminal

pytestmark = [pytest.mark.long, pytest.mark.xdist_group("traced-commands")]


@pytest.fixture(scope="module")
def started(docker_cli):
    folder = Path(tempfile.mkdtemp(prefix="shoal-"))
    sh = Terminal(folder, DOCKER_HOST=f"unix://{folder}/home/default/node-1/engine.sock")
    sh("""shoal up -d --simulated --seed 1
        docker network create -d overlay --attachable app
        docker -H "${DOCKER_HOST/node-1/node-2}" run -d --name db --network app nginx
        shoal save""")
    yield sh
    sh("shoal down")
    shutil.rmtree(folder)


@pytest.fixture
def sh(started):
    yield started
    started("shoal rewind saved")


def assert_in_order(text, *patterns):
    assert re.search(".*".join(patterns), text, re.DOTALL), text


def test_docker_run_shows_how_another_host_learns_of_the_container(sh):
    said = sh("shoal trace -- docker run -d --name web --network app nginx")
    assert_in_order(
        said,
        r"^[0-9a-f]{64}\n",
        r"you -> node-1 +POST /containers/<web>/start",
        r"node-1 -> etcd +transaction",
        r"put endpoints/<app>/<web>: lives on node-1, 10\.0\.1\.3/24",
        r"etcd -> node-2 +watch event[^\n]*\n +\+ name table of app: web is at 10\.0\.1\.3\n"
        r" +\+ forwarding table of app: 10\.0\.1\.3 [^\n]* tunnel to node-1",
        r"container\.start",
        "No host called another one",
    )
    assert "heartbeat:" not in said
    assert len(said.splitlines()) <= 30


def test_a_partition_is_followed_until_the_task_has_moved_and_so_is_its_healing(sh):
    sh("docker service create -d --name api --replicas 3 --network app nginx; shoal wait 2s")
    assert re.search("node-1 -> node-2 +gRPC ReadLog", sh("shoal trace -- docker service logs api"))
    said = sh("shoal trace -- shoal chaos partition node-2 --for 5m")
    assert_in_order(
        said,
        "node-2 +loses etcd, because it reaches no majority",
        "the lease of node-2 ends",
        "name table of app: db is no longer at",
        "gives node-2 15 s",
        "on node-2, desired state: shutdown",
        r"\+ balancer table of app",
    )
    assert "Not over yet" not in said
    [old] = set(
        re.findall(r"no longer leads to ([\d.]+)", said.partition("gives node-2")[0].split("lease of")[-1])
    )
    said = sh("shoal trace -- shoal chaos heal")
    assert_in_order(said, "put members/node-2", "db is at", "container.die")
    assert not re.search(rf"\+ balancer table [^\n]* {re.escape(old)}\b", said.partition("put members")[2]), (
        said
    )
    assert_in_order(said, "node-2 +hears from etcd that its lease has ended", "node-2 -> etcd +transaction")
    assert_in_order(said, "watches etcd again", "watch event[^\n]*delete members/node-2")
    assert_in_order(said, "desired state to shutdown, so node-2 stops it", "container.die")


@pytest.mark.release
def test_the_death_of_the_leader_is_followed_and_the_dead_host_is_named(sh):
    sh("docker service create -d --name api --replicas 3 nginx; shoal wait 2s")
    said = sh("shoal trace -- shoal kill node-1")
    assert_in_order(said, "kill the host", "delete leader", "node-2 leads", "task.running", "Steps of node-1")


def test_for_ends_the_watch_and_says_what_is_not_over(sh):
    said = sh("shoal trace --for 1s --heartbeats -- shoal pause node-3")
    assert_in_order(said, "heartbeat: renew the lease", "Not over yet: the lease of node-3 runs out")


def test_a_script_keeps_its_output_and_exit_code_and_may_call_any_host(sh):
    script = 'docker network create near; docker -H "${DOCKER_HOST/node-1/node-3}" network rm app; exit 7'
    said = sh(f"shoal trace --json -- bash -c '{script}' >trace.json || echo code $?")
    assert_in_order(said, "^[0-9a-f]{64}", "code 7")
    trace = json.loads((sh.folder / "trace.json").read_text())
    requests = [(step["target"], step["text"]) for step in trace["steps"] if step["kind"] == "request"]
    assert {("node-1", "POST /networks/create"), ("node-3", "DELETE /networks/app")} <= set(requests)
    assert trace["exit_code"] == 7
    assert "sent nothing to cluster" in sh("shoal trace -- true")
    assert "code 127" in sh("shoal trace -- no-such-program || echo code $?")
    assert "shoal trace -- docker ps -a" in sh("fails shoal trace docker ps -a")
    assert "or a command after" in sh("fails shoal trace --")


@pytest.mark.parametrize(
    ("options", "promise"),
    [
        ("--for 1s", "It counts as Down only if its lease ends meanwhile. This cut is too short to move a"),
        ("--for 1m --flap 1s", "its tasks move only if it then stays away for 15 s"),
    ],
)
def test_a_brief_partition_promises_no_failover(sh, options, promise):
    assert promise in sh(f"shoal chaos partition node-3 {options}")


def test_a_host_that_is_back_in_time_keeps_its_tasks(sh):
    sh("docker service create -d --name api --replicas 3 --network app nginx; shoal wait 2s")
    said = sh("shoal trace -- shoal chaos partition node-3 --for 5s")
    assert_in_order(said, "too short to move a task", "gives node-3 15 s", "calls off the move")
    assert "desired state: shutdown" not in said


def test_only_the_new_leader_acts_for_a_leader_that_was_cut_off(sh):
    sh("docker service create -d --name api --replicas 3 --network app nginx; shoal wait 2s")
    cut = sh("shoal trace -- shoal chaos partition node-1 --for 5m")
    healed = sh("shoal trace -- shoal chaos heal")
    assert not re.search(r"\d +node-1 [^\n]*(as leader|Txn: refused)", cut + healed), cut + healed
    assert_in_order(cut, "node-2 leads", "node-2 +as leader, gives node-1 15 s", "replaces the tasks")
