"""How fast hosts, containers and endpoints come up in a live cluster."""

import asyncio
import re
import statistics
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from functools import partial
from itertools import product
from pathlib import Path

import aiohttp

from tests.support.raw_engine import RawEngineClient
from tests.support.waiting import wait_until
from tests.tools.bench import bench_commands, bench_idle, bench_latency, cpu
from tests.tools.bench.figures import COST_MAX, RATE_MIN, Benchmark, Figures, Row, Section, Ways
from tests.tools.bench.networks import Cluster, cluster, output, require
from tests.tools.bench.versions import Version, both

HOSTS, CONTAINERS, NETWORKS = 4, 25, 10
"""CONTAINERS stand on each host, and each joins every network."""
AT_ONCE = 8
"""Requests under way at each host."""
RUNS = 7
RESUMED = 10
"""The containers of the cluster that resumes."""


def three_hosts(version: Version) -> Figures:
    """Time `shoal up -d`, and read the memory of all its processes."""
    begun = time.perf_counter()
    with cluster(version=version) as up:
        took = time.perf_counter() - begun
        texts = [Path(f"/proc/{pid}/smaps_rollup").read_text() for pid in cpu.tree(up.pid)]
    return {"time": took, "memory": sum(map(int, re.findall(r"(?m)^Pss: +(\d+)", "".join(texts)))) / 1024}


@contextmanager
def up() -> Iterator[Ways]:
    """The first start of each version fills caches, and is not counted."""
    ways = both(three_hosts)
    for way in ways.values():
        way()
    yield ways


def _start_containers(swarm: Cluster) -> None:
    output(swarm.docker(1, "network", "create", "-d", "overlay", "--attachable", "app"))
    run = "run", "-d", "--restart", "always", "--network", "app", "alpine", "sleep", "10000"
    for started in [swarm.docker(number % 3 + 1, *run) for number in range(RESUMED)]:
        output(started)


def _running_count(swarm: Cluster) -> int:
    engines = [RawEngineClient(Path(swarm.socket(host))) for host in (1, 2, 3)]
    return sum(
        container["State"] == "running"
        for engine in engines
        for container in engine.request_json("GET", "/containers/json")
    )


def ten_containers_s(*, resumes: bool) -> float:
    """Time a new cluster with its containers, which start side by side, or the resumption of that cluster."""
    begun = time.perf_counter()
    with cluster() as swarm:
        up_s = time.perf_counter() - begun
        assert _running_count(swarm) == 0  # this looks up the sockets, which is not timed
        begun = time.perf_counter()
        _start_containers(swarm)
        if not resumes:
            return up_s + time.perf_counter() - begun
        output(swarm.shoal("stop"))
        begun = time.perf_counter()
        output(swarm.shoal("up", "-d"))
        wait_until(lambda: _running_count(swarm) == RESUMED, why="the containers do not resume")
        return time.perf_counter() - begun


@contextmanager
def resume() -> Iterator[Ways]:
    """The first start fills caches, and is not counted."""
    require("docker")
    ten_containers_s(resumes=False)
    yield {
        "resumed": partial(ten_containers_s, resumes=True),
        "new": partial(ten_containers_s, resumes=False),
    }


@contextmanager
def containers() -> Iterator[Ways]:
    """`docker run --rm` with each runtime."""
    require("docker")
    with cluster("--hosts", "1") as host:

        def once_ms(runtime: str) -> float:
            begun = time.perf_counter()
            output(host.docker(1, "run", "--rm", "--runtime", runtime, "alpine", "true"))
            return 1000 * (time.perf_counter() - begun)

        def median_ms(runtime: str) -> float:
            return statistics.median(once_ms(runtime) for _ in range(RUNS))

        yield {"real": partial(median_ms, "crun"), "stub": partial(median_ms, "simulated")}


def _prepare(swarm: Cluster) -> list[RawEngineClient]:
    engines = [RawEngineClient(Path(swarm.socket(host + 1))) for host in range(HOSTS)]
    for number in range(NETWORKS):
        engines[0].request_json(
            "POST", "/networks/create", {"Name": f"n{number}", "Driver": "overlay", "Attachable": True}
        )
    for engine, number in product(engines, range(CONTAINERS)):
        host = {"NetworkMode": "bridge", "Runtime": "simulated"}
        body = {"Image": "alpine", "Cmd": ["sleep", "100000"], "HostConfig": host}
        engine.request_json("POST", "/containers/create", body, name=f"c{number}")
        engine.request_json("POST", f"/containers/c{number}/start")
    return engines


async def _connect_all(swarm: Cluster) -> None:
    async def work(session: aiohttp.ClientSession, left: list[tuple[int, int]]) -> None:
        while left:
            network, container = left.pop()
            url = f"http://docker/networks/n{network}/connect"
            async with session.post(url, json={"Container": f"c{container}"}) as answer:
                assert answer.status == 200, await answer.text()

    async def host(path: str) -> None:
        left = list(product(range(NETWORKS), range(CONTAINERS)))
        async with aiohttp.ClientSession(connector=aiohttp.UnixConnector(path)) as session:
            await asyncio.gather(*(work(session, left) for _ in range(AT_ONCE)))

    await asyncio.gather(*(host(swarm.socket(number + 1)) for number in range(HOSTS)))


def endpoints(version: Version) -> Figures:
    """Connect every container to every network, in a fresh cluster.

    The requests are those of `docker network connect`. The CPU time is that of the agents and of etcd.
    """
    count = HOSTS * CONTAINERS * NETWORKS
    with cluster("--hosts", str(HOSTS), "--etcd-members", "3", version=version) as swarm:
        engines = _prepare(swarm)
        before, begun = cpu.tree_s(swarm.pid), time.perf_counter()
        asyncio.run(_connect_all(swarm))
        figures = {"rate": count / (time.perf_counter() - begun), "cpu": cpu.tree_s(swarm.pid) - before}
        listed = [
            container for engine in engines for container in engine.request_json("GET", "/containers/json")
        ]
        made = sum(len(container["NetworkSettings"]["Networks"].keys() - {"bridge"}) for container in listed)
        assert made == count, f"there are {made} endpoints instead of {count}"
    return figures


SECTION = Section(
    "Hosts and containers",
    """
These benchmarks run on live clusters.
""",
    (
        Benchmark(
            "up",
            up,
            (
                Row(
                    "`shoal up -d`: three hosts are ready",
                    "s",
                    "checkout.time",
                    "release.time",
                    most=COST_MAX,
                ),
                Row("their memory, with etcd", "MiB", "checkout.memory", "release.memory", most=COST_MAX),
            ),
        ),
        Benchmark(
            "resume",
            resume,
            (
                Row(
                    "three hosts with ten containers resume, against creating them",
                    "s",
                    "resumed",
                    "new",
                    most=1.5,
                ),
            ),
        ),
        Benchmark(
            "containers",
            containers,
            (
                Row(
                    "`docker run --rm` of a real program, against a stub program",
                    "ms",
                    "real",
                    "stub",
                    most=3,
                ),
            ),
        ),
        Benchmark(
            "endpoints",
            lambda: nullcontext(both(endpoints)),
            (
                Row(
                    "CPU time for 1,000 endpoints",
                    "s",
                    "checkout.cpu",
                    "release.cpu",
                    most=COST_MAX,
                    is_on_page=False,
                ),
                Row(
                    "`docker network connect`, eight at a time on each of four hosts",
                    "a second",
                    "checkout.rate",
                    "release.rate",
                    least=RATE_MIN,
                ),
            ),
        ),
        bench_commands.BENCHMARK,
        bench_idle.BENCHMARK,
        *bench_latency.BENCHMARKS,
    ),
)
