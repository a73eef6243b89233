"""Hundreds of live hosts with real containers in one overlay: their start, idle cost and partition."""

import json
import os
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, nullcontext
from typing import NamedTuple

from shoal.cluster.record import require_running_cluster
from tests.tools.bench import cpu, memory
from tests.tools.bench.figures import Benchmark, Figures, Row, Section
from tests.tools.bench.networks import Cluster, output, require
from tests.tools.bench.versions import CHECKOUT

HOSTS, CONTAINERS_PER_HOST = 200, 5
LIMITS = {"up_s_limit": 180, "gib_limit": 6, "idle_cores_limit": 0.5}
FEW_HOSTS = 10
HOST_LIMITS = {"mib_limit": 24, "cpu_s_limit": 0.4 + CONTAINERS_PER_HOST * 0.06}
POLL_S, SETTLE_S, IDLE_S, WAIT_S = 2, 5, 15, 900
FETCH = 'for address in "$@"; do timeout {} wget -qO- "http://$address/hostname" || echo none; done'
"""Prints the host name of the container at each address, which is the start of its id."""
TROUBLE = ("member.lapsed", "member.gone", "member.unreachable", "node.bug", "fabric.away")


class Task(NamedTuple):
    host: int
    name: str
    hostname: str
    address: str


def _wait_for(what: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + WAIT_S
    while not condition():
        assert time.monotonic() < deadline, f"{what} takes more than {WAIT_S} s"
        time.sleep(POLL_S)


def _list_tasks(swarm: Cluster) -> list[Task]:
    return sorted(
        Task(int(each["node"].removeprefix("node-")), each["name"], each["id"][:12], each["addresses"]["app"])
        for each in json.loads(output(swarm.shoal("ps", "--json")))
    )


def _fetch(swarm: Cluster, client: Task, servers: list[Task], timeout_s: int = 20) -> list[str]:
    """Return the host names with which the servers answer a client; "none" for those that do not."""
    run = swarm.inside(client.host, client.name)
    words = output(run("sh", "-c", FETCH.format(timeout_s), "sh", *(server.address for server in servers)))
    return [line for line in words.splitlines() if " " not in line and line != "Terminated"]


def _check_answers(swarm: Cluster, client: Task, servers: list[Task]) -> None:
    answers = _fetch(swarm, client, servers)
    silent = [server.name for server in servers if server.hostname not in answers]
    assert not silent, f"{len(silent)} of {len(servers)} containers do not answer {client.name}: {silent[:3]}"


def _count_names(swarm: Cluster, client: Task) -> int:
    """Return the number of tasks that a container's host knows as reachable."""
    tables = json.loads(output(swarm.docker(client.host, "network", "inspect", "--verbose", "app")))
    return len(tables[0]["Services"]["web"]["Tasks"])


def _check_calm(swarm: Cluster, count: int) -> None:
    """Check that no lease has expired, and that no task was replaced."""
    for entry in require_running_cluster(swarm.name).nodes:
        log = entry.config.log_path.read_text()
        assert not (found := [event for event in TROUBLE if event in log]), f"{entry.config.name}: {found}"
    tasks = output(swarm.docker(1, "service", "ps", "--quiet", "web")).split()
    assert len(tasks) == count, f"there were {len(tasks)} tasks for {count} replicas"


def _start(swarm: Cluster, hosts: int) -> None:
    count = hosts * CONTAINERS_PER_HOST
    output(swarm.shoal("up", "-d", "--hosts", str(hosts)))
    output(swarm.docker(1, "network", "create", "-d", "overlay", "--subnet", "10.50.0.0/16", "app"))
    options = "--name", "web", "--network", "app", "--replicas", str(count), "--stop-signal", "KILL"
    output(swarm.docker(1, "service", "create", "-d", *options, "busybox", "httpd", "-f", "-h", "/etc"))
    _wait_for("the start", lambda: f" {count}/{count} " in output(swarm.docker(1, "service", "ls")))


def _partition_and_heal(swarm: Cluster, hosts: int, tasks: list[Task]) -> dict[str, float]:
    """Cut the cluster in halves until each has dropped the other, and heal it. Check traffic throughout."""
    left = [task for task in tasks if task.host <= hosts // 2]
    right = tasks[len(left) :]
    sides = ((left, right), (right, left))
    groups = [",".join(dict.fromkeys(f"node-{task.host}" for task in side)) for side in (left, right)]
    for own, other in sides:
        _check_answers(swarm, own[-1], other[::CONTAINERS_PER_HOST])
    wire = ("--plane", "data", "--plane", "cable", "--plane", "control")  # so that no task moves
    begun = time.monotonic()
    output(swarm.shoal("chaos", "partition", *groups, *wire, "--for", "30m"))
    cut_s = time.monotonic() - begun
    for own, other in sides:
        assert _fetch(swarm, own[-1], [other[0], other[-1]], 1) == ["none"] * 2, "the partition leaks"
        _check_answers(swarm, own[-1], own[:-1:CONTAINERS_PER_HOST])
    for own, _ in sides:
        _wait_for("dropping the other half", lambda own=own: _count_names(swarm, own[-1]) == len(own))
    begun = time.monotonic()
    output(swarm.shoal("chaos", "heal"))
    for own, _ in sides:
        _wait_for("the heal", lambda own=own: _count_names(swarm, own[-1]) == len(tasks))
    heal_s = time.monotonic() - begun
    for own, other in sides:
        _check_answers(swarm, own[-1], other)
    assert _list_tasks(swarm) == tasks, "the partition has moved tasks"
    return {"cut_s": cut_s, "heal_s": heal_s}


@contextmanager
def _cluster() -> Iterator[Cluster]:
    swarm = Cluster(CHECKOUT)
    try:
        yield swarm
    finally:
        output(swarm.shoal("down"))


def many_hosts(hosts: int = HOSTS) -> Figures:
    """Start a cluster with its containers, leave it alone, and partition it."""
    require("docker")
    cpu.adopt_orphans()
    with _cluster() as swarm:
        begun = time.monotonic()
        _start(swarm, hosts)
        figures = {"up_s": time.monotonic() - begun}
        time.sleep(SETTLE_S)
        figures["idle_cores"] = cpu.spent_s(lambda: time.sleep(IDLE_S)) / IDLE_S
        figures["gib"] = sum(map(memory.pss_kib, cpu.tree(os.getpid()))) / memory.KIB_PER_GIB
        _check_calm(swarm, hosts * CONTAINERS_PER_HOST)
        return LIMITS | figures | _partition_and_heal(swarm, hosts, _list_tasks(swarm))


def _cost_of(hosts: int) -> tuple[float, float]:
    """Return the CPU seconds that a cluster with its containers takes to start, and its MiB."""
    with _cluster() as swarm:
        cpu_s = cpu.spent_s(lambda: _start(swarm, hosts))
        return cpu_s, sum(map(memory.pss_kib, cpu.tree(os.getpid()))) / 1024


def one_more_host() -> Figures:
    """Compare two clusters, so that what all hosts share cancels out."""
    require("docker")
    cpu.adopt_orphans()
    (few_s, few_mib), (more_s, more_mib) = _cost_of(FEW_HOSTS), _cost_of(2 * FEW_HOSTS)
    return HOST_LIMITS | {"cpu_s": (more_s - few_s) / FEW_HOSTS, "mib": (more_mib - few_mib) / FEW_HOSTS}


def _within_limit(what: str, unit: str, figure: str) -> Row:
    return Row(
        f"200 hosts with 1,000 containers: {what}", unit, f"live.{figure}", f"live.{figure}_limit", most=1
    )


SECTION = Section(
    "Many hosts",
    "`shoal up` starts 200 hosts, and a service runs 1,000 of BusyBox's httpd in one overlay. The start\n"
    "ends when all run. Memory is the PSS of all processes. Then a partition cuts the cluster in halves.\n"
    "A container of each half fetches a page from each host of the other before it, and from every\n"
    "container there after it. During it, only its own half answers. The figures are compared with limits.",
    (
        Benchmark(
            "host-cost",
            lambda: nullcontext({"live": one_more_host}),
            (
                Row("a further host with 5 containers: memory", "MiB", "live.mib", "live.mib_limit", most=1),
                Row(
                    "a further host with 5 containers: start",
                    "CPU s",
                    "live.cpu_s",
                    "live.cpu_s_limit",
                    most=1,
                ),
            ),
            is_default=False,
        ),
        Benchmark(
            "many-hosts",
            lambda: nullcontext({"live": many_hosts}),
            (
                _within_limit("start", "s", "up_s"),
                _within_limit("memory", "GiB", "gib"),
                _within_limit("idle", "cores", "idle_cores"),
                Row("`shoal chaos partition` of 200 hosts", "s", "live.cut_s", ""),
                Row("`shoal chaos heal`, until the halves know each other", "s", "live.heal_s", ""),
            ),
            timeout_s=1800,
            is_default=False,
        ),
    ),
)
