"""The acceptance checklist of Docker's services, one test a line, through the real docker command.

Line 20 is tests/e2e/test_docker_py.py, line 21 is tests/e2e/test_swarm_errors.py.
tests/node/services plays the lines that are marked `release` on virtual time.
"""

import re
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from shoal.cluster import lifecycle
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.live import node_processes
from shoal.cluster.processes import is_process_alive
from shoal.cluster.record import Cluster, require_running_cluster
from tests.e2e.conftest import Docker
from tests.e2e.test_trace import shoal
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.slow, pytest.mark.long]

NAME = "services"
NODES = ("node-1", "node-2", "node-3")
SLEEP = ("alpine", "sleep", "100000")
QUICK = ("--stop-grace-period", "100ms", "--update-monitor", "100ms", "--restart-delay", "100ms")
WATCHED = ("--update-monitor", "2s", "--rollback-monitor", "2s")
CONVERGED = "verify: Service {} converged"


@pytest.fixture(scope="module")
def swarm(lab_home: object) -> Iterator[Cluster]:
    """Three managers. A node is down one second after its lease has ended."""
    yield lifecycle.start(ClusterOptions(name=NAME, settings={"node_down_after_s": "1"}), lambda _: None)
    lifecycle.delete(NAME)


@pytest.fixture
def docker(swarm: Cluster, docker_at: Docker) -> Docker:
    """The docker CLI on a node of this swarm, node-1 if none is named."""

    def run(*words: str, stdin: bytes = b"", on: str = "node-1") -> object:
        return docker_at(
            require_running_cluster(NAME).node_by_name(on).config.socket_path, *words, stdin=stdin
        )

    return run


def told(docker: Docker, *words: str, on: str = "node-1") -> list[str]:
    """The lines that a command prints. It must succeed."""
    done = docker(*words, on=on)
    assert done.code == 0, done.err
    return done.out.splitlines()


@contextmanager
def service(docker: Docker, name: str, *words: str) -> Iterator[str]:
    """Create a service, wait until it has converged, and remove it at the end."""
    assert told(docker, "service", "create", "-q", "--name", name, *QUICK, *words)
    try:
        yield name
    finally:
        told(docker, "service", "rm", name)
        wait_until(
            lambda: not any(name in line for node in NODES for line in told(docker, "ps", "-a", on=node))
        )


def tasks(docker: Docker, name: str, form: str, *words: str) -> list[str]:
    """What `docker service ps` says of each task."""
    return told(docker, "service", "ps", "--no-trunc", "--format", form, *words, name)


def running(docker: Docker, name: str) -> list[str]:
    """Name and node of the tasks that run and are to run, such as "web.1 node-2"."""
    shown = tasks(docker, name, "{{.Name}} {{.Node}} {{.CurrentState}}", "--filter", "desired-state=running")
    return sorted(" ".join(line.split()[:2]) for line in shown if " Running " in line)


def run_elsewhere(docker: Docker, name: str) -> bool:
    """Whether all three tasks run, and none of them on node-3."""
    shown = running(docker, name)
    return len(shown) == 3 and not any("node-3" in line for line in shown)


def test_line_1_create_waits_until_the_service_has_converged(docker: Docker) -> None:
    identity, *progress = told(docker, "service", "create", "--name", "one", "--replicas", "3", "nginx")
    assert progress[-1] == CONVERGED.format(identity)
    (detached,) = told(docker, "service", "create", "-d", "--name", "one-d", *SLEEP)
    assert re.fullmatch("[0-9a-z]{25}", detached)
    (quiet,) = told(docker, "service", "create", "-q", *QUICK, "--name", "one-q", *SLEEP)
    assert re.fullmatch("[0-9a-z]{25}", quiet)
    told(docker, "service", "rm", "one", "one-d", "one-q")


def test_line_2_three_replicas_run_on_three_nodes(docker: Docker) -> None:
    with service(docker, "two", "--replicas", "3", *SLEEP):
        assert told(docker, "service", "ls", "--filter", "name=two", "--format", "{{.Replicas}}") == ["3/3"]
        assert sorted(line.split()[1] for line in running(docker, "two")) == list(NODES)


def test_line_3_the_next_service_goes_where_fewer_tasks_are(docker: Docker) -> None:
    with (
        service(docker, "three", "--replicas", "2", *SLEEP),
        service(docker, "three-b", "--replicas", "1", *SLEEP),
    ):
        busy = {line.split()[1] for line in running(docker, "three")}
        (other,) = running(docker, "three-b")
        assert other.split()[1] not in busy


def test_line_4_scaling_down_leaves_the_lowest_slots(docker: Docker) -> None:
    with service(docker, "four", "--replicas", "3", *SLEEP):
        assert told(docker, "service", "scale", "four=5")[-1] == CONVERGED.format("four")
        told(docker, "service", "scale", "four=2")
        wait_until(lambda: sorted(tasks(docker, "four", "{{.Name}}")) == ["four.1", "four.2"])


def test_lines_5_and_6_an_update_replaces_one_task_after_the_other(docker: Docker) -> None:
    with service(docker, "five", "--replicas", "2", *WATCHED, *SLEEP):
        before = running(docker, "five")
        told(docker, "service", "update", "--label-add", "a=b", "--replicas", "2", "five")
        assert tasks(docker, "five", "{{.Name}}") == ["five.1", "five.2"]
        assert running(docker, "five") == before
        for _ in range(2):  # the second time, too, it tells how far it is
            shown = told(docker, "service", "update", "--force", "five")
            assert "overall progress: 1 out of 2 tasks" in shown
            assert shown[-1] == CONVERGED.format("five")
        names = [line[15:].split("  ")[0] for line in told(docker, "service", "ps", "five")[1:]]
        assert names == ["five.1", r" \_ five.1", r" \_ five.1", "five.2", r" \_ five.2", r" \_ five.2"]


def test_line_7_an_update_that_fails_pauses_or_rolls_back(docker: Docker) -> None:
    with service(docker, "seven", "--replicas", "2", *WATCHED, *SLEEP):
        failed = docker("service", "update", "--args", "false", "seven")
        why = "update paused due to failure or early termination of task"
        assert failed.code == 1
        assert f"service update paused: {why}" in failed.err
        # The command adds "rollback completed" if it learns of that before it has seen the tasks run.
        assert CONVERGED.format("seven") in told(docker, "service", "rollback", "seven")[-2:]
        mended = docker(
            "service", "update", "--update-failure-action", "rollback", "--args", "false", "seven"
        )
        assert (mended.code, "rollback: update rolled back due to failure" in mended.out) == (0, True)
        assert len(running(docker, "seven")) == 2


@pytest.mark.release
def test_line_8_a_slot_keeps_five_records(docker: Docker) -> None:
    words = ("--name", "eight", "--restart-delay", "0s", "alpine", "false")
    told(docker, "service", "create", "-d", *words)
    first = tasks(docker, "eight", "{{.ID}}")
    wait_until(lambda: len(tasks(docker, "eight", "{{.ID}}")) == 5)
    wait_until(lambda: not set(first) & set(tasks(docker, "eight", "{{.ID}}")))
    assert len(tasks(docker, "eight", "{{.ID}}")) == 5
    told(docker, "service", "rm", "eight")


def test_line_9_constraints_are_kept_and_enforced(docker: Docker) -> None:
    told(docker, "node", "update", "--label-add", "disk=ssd", "node-2")
    with service(docker, "nine", "--constraint", "node.labels.disk==ssd", *SLEEP):
        assert running(docker, "nine") == ["nine.1 node-2"]
        told(docker, "node", "update", "--label-rm", "disk", "node-2")
        why = "no suitable node (scheduling constraints not satisfied on 3 nodes)"
        wait_until(lambda: any(why in line for line in tasks(docker, "nine", "{{.CurrentState}} {{.Error}}")))
        shown = tasks(docker, "nine", "{{.CurrentState}} {{.Error}}")
        assert "Pending" in shown[0]
        assert "assigned node no longer meets constraints" in shown[1]


def test_line_10_reservations_that_no_node_has(docker: Docker) -> None:
    told(docker, "service", "create", "-d", "--name", "ten", "--reserve-cpu", "1000", *SLEEP)
    why = "no suitable node (insufficient resources on 3 nodes)"
    wait_until(lambda: any(why in line for line in tasks(docker, "ten", "{{.Error}}")))
    told(docker, "service", "rm", "ten")


@pytest.mark.release
def test_line_11_tasks_leave_a_drained_node_and_do_not_return(docker: Docker) -> None:
    with service(docker, "eleven", "--replicas", "3", "--restart-delay", "1h", *SLEEP):
        told(docker, "node", "update", "--availability", "drain", "node-3")
        try:
            wait_until(lambda: run_elsewhere(docker, "eleven"))
        finally:
            told(docker, "node", "update", "--availability", "active", "node-3")
        with service(docker, "eleven-b", *SLEEP):  # a later decision moves nothing either
            assert run_elsewhere(docker, "eleven")


def test_line_12_tasks_of_a_dead_node_run_elsewhere(docker: Docker) -> None:
    with service(docker, "twelve", "--replicas", "3", *SLEEP):
        node_processes.kill(require_running_cluster(NAME).node_by_name("node-3"))
        state = ("node", "ls", "--filter", "name=node-3", "--format", "{{.Status}}")
        wait_until(lambda: told(docker, *state) == ["Down"])
        wait_until(lambda: run_elsewhere(docker, "twelve"))
        lifecycle.restart(NAME, "node-3")
        wait_until(lambda: "Failed" in str(tasks(docker, "twelve", "{{.CurrentState}}")))
        assert run_elsewhere(docker, "twelve")


@pytest.mark.release
def test_line_13_a_node_that_is_cut_off_keeps_its_tasks_until_it_is_back(docker: Docker) -> None:
    with service(docker, "thirteen", "--replicas", "3", *SLEEP):
        own = ("ps", "-q", "--filter", "name=thirteen")
        (before,) = told(docker, *own, on="node-3")
        assert shoal("chaos", "partition", "node-3", "--for", "1m", "--name", NAME).returncode == 0
        wait_until(lambda: run_elsewhere(docker, "thirteen"))
        assert told(docker, *own, on="node-3") == [before]
        assert shoal("chaos", "heal", "--name", NAME).returncode == 0
        wait_until(lambda: told(docker, *own, on="node-3") == [])


def addresses(docker: Docker, network: str, name: str) -> list[str]:
    """What a standalone container in this network finds under a name."""
    done = docker("run", "--rm", "--network", network, "alpine", "nslookup", name)
    return re.findall(r"^Address: (\S+)$", done.out, re.MULTILINE)


def test_lines_14_to_16_names_balancing_and_ports(docker: Docker) -> None:
    told(docker, "network", "create", "-d", "overlay", "--attachable", "sea")
    who = ("--replicas", "3", "--network", "sea", "traefik/whoami")
    with (
        service(docker, "vip", "-p", "18180:80", *who),
        service(docker, "rr", "--endpoint-mode", "dnsrr", *who),
    ):
        (own,) = addresses(docker, "sea", "vip")
        behind = addresses(docker, "sea", "tasks.vip")
        assert (len(behind), own in behind) == (3, False)
        assert sorted(addresses(docker, "sea", "rr")) == sorted(addresses(docker, "sea", "tasks.rr"))
        assert len(addresses(docker, "sea", "rr")) == 3

        ask = "for n in 1 2 3; do wget -qO- http://{}; done"
        for server in ("vip", "192.168.65.2:18180", "192.168.65.4:18180"):
            command = ("sh", "-c", ask.format(server))
            said = "\n".join(told(docker, "run", "--rm", "--network", "sea", "alpine", *command))
            names = re.findall(r"^Hostname: (\S+)$", said, re.MULTILINE)
            assert len(set(names)) == 3, "each task in its turn"
            assert len(set(re.findall(r"^RemoteAddr: ([\d.]+):", said, re.MULTILINE))) == 1, "the balancer"
        told(docker, "service", "scale", "-d", "vip=0")
        wait_until(lambda: not addresses(docker, "sea", "vip"))
    told(docker, "network", "rm", "sea")


def test_line_16_a_port_in_host_mode_is_open_where_the_task_is(docker: Docker) -> None:
    port = ("--publish", "published=18181,target=80,mode=host", "--constraint", "node.hostname==node-2")
    with service(docker, "sixteen", *port, "traefik/whoami"):
        ask = ("run", "--rm", "--network", "host", "alpine", "wget", "-qO-")
        said = "\n".join(told(docker, *ask, "http://192.168.65.3:18181"))
        assert "\nRemoteAddr: 192.168.65.2:" in said
        assert docker(*ask, "http://192.168.65.4:18181").code != 0


STACK = """
services:
  web:
    image: nginx
    networks: [front]
    deploy: {replicas: 2}
    configs: [site]
  worker:
    image: alpine
    command: sleep 100000
    networks: [front]
    secrets: [password]
networks: {front: }
secrets: {password: {file: password}}
configs: {site: {file: site}}
"""


def test_lines_17_and_18_a_stack_is_deployed_twice_and_leaves_nothing(
    docker: Docker, tmp_path: object, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(str(tmp_path))
    for name, text in (("stack.yaml", STACK), ("password", "swordfish"), ("site", "hello")):
        with open(name, "w") as file:
            file.write(text)
    deploy = ("stack", "deploy", "--detach=true", "-c", "stack.yaml", "shop")
    told(docker, *deploy)
    count = ("stack", "services", "--format", "{{.Name}} {{.Replicas}}", "shop")
    wait_until(lambda: sorted(told(docker, *count)) == ["shop_web 2/2", "shop_worker 1/1"])
    before = sorted(told(docker, "stack", "ps", "-q", "shop"))
    told(docker, *deploy)
    assert sorted(told(docker, "stack", "ps", "-q", "shop")) == before, "nothing has restarted"
    assert "swordfish" not in str(told(docker, "secret", "inspect", "shop_password"))
    (where,) = tasks(docker, "shop_worker", "{{.Node}}")
    (worker,) = told(docker, "ps", "-q", "--filter", "name=shop_worker", on=where)
    assert told(docker, "exec", worker, "cat", "/run/secrets/password", on=where) == ["swordfish"]
    told(docker, "stack", "rm", "shop")
    for kind in ("service", "secret", "config", "network"):
        assert not any("shop" in line for line in told(docker, kind, "ls"))


def test_line_19_a_job_ends(docker: Docker) -> None:
    job = ("--mode", "replicated-job", "--replicas", "5", "--max-concurrent", "2")
    assert (
        told(docker, "service", "create", "--name", "nineteen", *job, "alpine", "true")[-1] == "job complete"
    )
    assert told(docker, "service", "ls", "--filter", "name=nineteen", "--format", "{{.Replicas}}") == [
        "0/2 (5/5 completed)"
    ]
    told(docker, "service", "rm", "nineteen")


@pytest.mark.release
def test_line_22_the_next_leader_finishes_an_update(docker: Docker) -> None:
    leader = ("node", "ls", "--filter", "role=manager", "--format", "{{.Hostname}} {{.ManagerStatus}}")
    (first,) = [line.split()[0] for line in told(docker, *leader) if "Leader" in line]
    on = next(node for node in NODES if node != first)
    slots = ("--replicas", "6", "--constraint", f"node.hostname=={on}", "--update-delay", "500ms")
    with service(docker, "last", *slots, *SLEEP):
        told(docker, "service", "update", "-d", "--env-add", "A=1", "last")
        wait_until(lambda: len(tasks(docker, "last", "{{.ID}}")) > 6)
        process = require_running_cluster(NAME).node_by_name(first).process
        node_processes.kill(require_running_cluster(NAME).node_by_name(first))
        assert not is_process_alive(process)
        state = ("service", "inspect", "--format", "{{.UpdateStatus.State}}", "last")
        wait_until(lambda: docker(*state, on=on).out.strip() == "completed")
        assert len(tasks_on(docker, on)) == 12
        lifecycle.restart(NAME, first)


def tasks_on(docker: Docker, on: str) -> list[str]:
    """All tasks of the service "last", from this node."""
    return told(docker, "service", "ps", "-q", "last", on=on)
