"""How long everyday commands take, against a bare start of Python."""

import resource
import statistics
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from tests.tools.bench.figures import Benchmark, Figures, Row, Ways
from tests.tools.bench.networks import cluster, output, require, start
from tests.tools.bench.versions import CHECKOUT

STARTS_MAX = 10
"""A command may take as long as this many starts of Python."""
RUNS = 3
COMMANDS = {
    "ps": ("ps",),
    "status": ("status",),
    "chaos delay": ("chaos", "delay", "1ms", "--for", "100ms"),
    "lab list": ("lab", "list"),
}


def _children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _median_times_ms(program: str, *words: str) -> Figures:
    walls, cpus = [], []
    for _ in range(RUNS):
        cpu_before, begun = _children_cpu_s(), time.perf_counter()
        output(start(str(CHECKOUT.programs / program), *words))
        walls.append(time.perf_counter() - begun)
        cpus.append(_children_cpu_s() - cpu_before)
    return {"wall": 1000 * statistics.median(walls), "cpu": 1000 * statistics.median(cpus)}


@contextmanager
def commands() -> Iterator[Ways]:
    """Run the commands on three hosts, with a container on each. The first run fills caches."""
    require("docker")
    with cluster() as swarm:
        for host in (1, 2, 3):
            output(swarm.docker(host, "run", "-d", "alpine", "sleep", "10000"))
        ways = {"python": partial(_median_times_ms, "python", "-c", "pass")}
        for name, words in COMMANDS.items():
            of_cluster = () if words[0] == "lab" else ("--name", swarm.name)
            ways[name] = partial(_median_times_ms, "shoal", *words, *of_cluster)
            ways[name]()
        yield ways


def _rows(name: str) -> tuple[Row, Row]:
    what = f"`shoal {name}`, against a bare start of Python"
    return (
        Row(what, "ms", f"{name}.wall", "python.wall", most=STARTS_MAX),
        Row(f"{what}: CPU time", "ms", f"{name}.cpu", "python.cpu", most=STARTS_MAX, is_on_page=False),
    )


BENCHMARK = Benchmark(
    "commands", commands, tuple(row for name in COMMANDS for row in _rows(name)), budget_s=40
)
