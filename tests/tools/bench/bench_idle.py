"""What idle hosts cost."""

import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from tests.tools.bench import cpu
from tests.tools.bench.figures import Benchmark, Row, Ways
from tests.tools.bench.networks import Cluster, cluster
from tests.tools.bench.versions import RELEASE

HOSTS = "30"
SETTLE_S = 10
PERIOD_S, RELEASE_PERIOD_S = 30, 5
"""A round covers one period of a version's routine work: the renewal of leases in etcd, or the metrics."""


def idle_ms(swarm: Cluster, seconds: float) -> float:
    """Return the CPU milliseconds a second of a cluster's supervisor and all its descendants."""
    pid = swarm.pid
    before, begun = cpu.tree_s(pid), time.monotonic()
    time.sleep(seconds)
    return 1000 * (cpu.tree_s(pid) - before) / (time.monotonic() - begun)


@contextmanager
def idle() -> Iterator[Ways]:
    """Both clusters run side by side, through all rounds."""
    with cluster("--hosts", HOSTS) as checkout, cluster("--hosts", HOSTS, version=RELEASE) as release:
        time.sleep(SETTLE_S)
        yield {
            "checkout": partial(idle_ms, checkout, PERIOD_S),
            "release": partial(idle_ms, release, RELEASE_PERIOD_S),
        }


BENCHMARK = Benchmark(
    "idle", idle, (Row("30 idle hosts, with etcd and the broker", "CPU ms a second", most=0.1),)
)
