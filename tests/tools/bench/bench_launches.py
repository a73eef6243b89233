"""Traffic between two hosts of the Compose cluster, and between two machines."""

import json
import os
import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial

from tests.tools.bench import cpu
from tests.tools.bench.figures import COST_MAX, RATE_MIN, Benchmark, Row, Section, Ways
from tests.tools.bench.networks import require
from tests.tools.bench.versions import CHECKOUT, RELEASE
from tests.tools.compose.engine import compose_cluster
from tests.tools.compose.machines import MachineTerminal, local_cluster, two_machines
from tests.tools.compose.terminal import Terminal

KERNEL_REQUESTS, SWITCHBOARD_REQUESTS = 50_000, 20_000
CLIENT = "docker exec near"


def start_servers(terminal: Terminal) -> None:
    """Start iperf3 and Redis on node-2, and the container of their clients on node-1."""
    run = "run -d --network app --name"
    terminal.run(f"on 1 network create -d overlay --attachable app; on 1 {run} near host sleep 10000")
    terminal.run(f"on 2 {run} far host iperf3 --server")
    terminal.run(f"on 2 {run} db host redis-server --save '' --protected-mode no")
    terminal.soon(f"{CLIENT} redis-cli -h db ping", "PONG")
    terminal.soon(f"{CLIENT} iperf3 --time 1 --client far")


def tcp_mbit(terminal: Terminal) -> float:
    """Return the megabits a second that arrive in two seconds of iperf3."""
    report = json.loads(terminal.run(f"{CLIENT} iperf3 --json --time 2 --client far"))
    return float(report["end"]["sum_received"]["bits_per_second"]) / 1e6


def requests_per_second(terminal: Terminal, requests: int) -> float:
    """Return the rate of redis-benchmark's SET requests."""
    output = terminal.run(f"{CLIENT} redis-benchmark -h db -t set -n {requests} --csv")
    return float(re.findall(r'"SET","([\d.]+)"', output)[0])


def request_cpu_us(terminal: MachineTerminal) -> float:
    """Return the CPU time that both machines spend on one request."""
    before = sum(map(cpu.tree_s, terminal.inits))
    requests_per_second(terminal, SWITCHBOARD_REQUESTS)
    return 1e6 * (sum(map(cpu.tree_s, terminal.inits)) - before) / SWITCHBOARD_REQUESTS


def _require_root() -> None:
    assert os.geteuid() == 0, "only root can start a Docker engine, or emulate machines"
    require("docker", "iperf3", "redis-server")


@contextmanager
def compose() -> Iterator[Ways]:
    """The Compose cluster beside `shoal up`."""
    _require_root()
    with compose_cluster({}, print) as console, local_cluster() as local:
        start_servers(console)
        start_servers(local)
        yield {
            "compose-tcp": partial(tcp_mbit, console),
            "up-tcp": partial(tcp_mbit, local),
            "compose-redis": partial(requests_per_second, console, KERNEL_REQUESTS),
            "up-redis": partial(requests_per_second, local, KERNEL_REQUESTS),
        }


@contextmanager
def machines() -> Iterator[Ways]:
    """Two machines with the checkout, beside two with the release.

    The machines are network namespaces on a bridge, so nothing splits datagrams that were sent together. The
    CPU time of a request includes Redis and its client.
    """
    _require_root()
    with ExitStack() as stack:
        checkout, release = (
            stack.enter_context(two_machines((version.programs, version.programs)))
            for version in (CHECKOUT, RELEASE)
        )
        start_servers(checkout)
        start_servers(release)
        yield {
            "checkout-tcp": partial(tcp_mbit, checkout),
            "release-tcp": partial(tcp_mbit, release),
            "checkout-cpu": partial(request_cpu_us, checkout),
            "release-cpu": partial(request_cpu_us, release),
        }


SECTION = Section(
    "Shoal in Docker",
    """
iperf3 and redis-benchmark (SET, 50 clients) run between containers on two hosts of the
[Compose cluster](cluster/run-in-docker.md), on a real Docker engine. The baseline is `shoal up`.
""",
    (
        Benchmark(
            "compose",
            compose,
            (
                Row("bulk TCP", "Mbit/s", "compose-tcp", "up-tcp", least=0.8),
                Row("requests", "a second", "compose-redis", "up-redis", least=0.85),
            ),
            timeout_s=1800,
        ),
        Benchmark(
            "machines",
            machines,
            (
                Row(
                    "bulk TCP between two machines, which share the cores and have no network card",
                    "Mbit/s",
                    "checkout-tcp",
                    "release-tcp",
                    least=RATE_MIN,
                ),
                Row(
                    "two machines: CPU time of a request",
                    "us",
                    "checkout-cpu",
                    "release-cpu",
                    most=COST_MAX,
                    is_on_page=False,
                ),
            ),
        ),
    ),
)
