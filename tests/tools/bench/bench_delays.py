"""How much traffic the fast path still carries under a delay: of a fault, and of a link between sites."""

import json
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.tools.bench import networks
from tests.tools.bench.bench_paths import sets
from tests.tools.bench.figures import Benchmark, Row, Section, Ways
from tests.tools.bench.networks import IPERF_PORT, REDIS_PORT, Cluster, free_port, output, redis, tcp_mbit

CLIENTS = "-c", "200"
REQUESTS_MIN, BULK_MIN = 0.7, 0.6
ELSEWHERE = 0.8
"""The share of those targets that holds over a link, and from the shell."""
SITES = {"sites": {"here": 2, "there": 1}, "links": [{"round_trip": "2ms"}]}


@contextmanager
def delayed(up: Cluster) -> Iterator[None]:
    """Delay all traffic by a millisecond, also that of the shell."""
    output(up.shoal("chaos", "delay", "1ms", "--for", "15m"))
    try:
        yield
    finally:
        output(up.shoal("chaos", "heal"))


@contextmanager
def between_containers() -> Iterator[Ways]:
    """From a container to one in the same site, with and without a fault, and to one in another site."""
    networks.require("docker", "nft")
    with tempfile.TemporaryDirectory() as folder:
        (file := Path(folder) / "sites.yaml").write_text(json.dumps(SITES))
        with networks.cluster("--sites", str(file)) as up:
            output(up.docker(1, "network", "create", "-d", "overlay", "--attachable", "app"))
            near, far, abroad = (
                up.container(host, name, "--network", "app")
                for host, name in enumerate(("near", "far", "abroad"), 1)
            )
            with redis(far), redis(abroad):
                bulk = partial(tcp_mbit, near, far, "far")
                yield {
                    "requests-delay": delayed(up)(sets(near, "far", *CLIENTS)),
                    "requests-direct": sets(near, "far", *CLIENTS),
                    "requests-link": sets(near, "abroad", *CLIENTS),
                    "bulk-delay": delayed(up)(bulk),
                    "bulk-direct": bulk,
                    "bulk-link": partial(tcp_mbit, near, abroad, "abroad"),
                }


@contextmanager
def from_shell() -> Iterator[Ways]:
    """From the shell to a published port, with and without a fault."""
    with networks.cluster("--hosts", "1") as up:
        small, big, address = free_port(), free_port(), up.underlay_address(1)
        server = up.container(1, "server", "-p", f"{small}:{REDIS_PORT}", "-p", f"{big}:{IPERF_PORT}")
        with redis(server):
            requests = partial(sets, networks.start, address, "-p", str(small), *CLIENTS)
            bulk = partial(tcp_mbit, networks.start, server, address, big)
            yield {
                "requests-delay": delayed(up)(requests()),
                "requests-direct": requests(),
                "bulk-delay": delayed(up)(bulk),
                "bulk-direct": bulk,
            }


def _rows(place: str, way: str, share: float) -> tuple[Row, ...]:
    return tuple(
        Row(f"{what} {place}", unit, f"{load}-{way}", f"{load}-direct", least=round(share * least, 2))
        for what, unit, load, least in (
            ("requests of 200 clients", "a second", "requests", REQUESTS_MIN),
            ("bulk TCP", "Mbit/s", "bulk", BULK_MIN),
        )
    )


SECTION = Section(
    "Under a delay",
    """
redis-benchmark (SET) and iperf3 (one connection) cross a delay of 1 ms in each direction, which a fault or a
link between two sites imposes. The baseline is the same program without a delay: between two containers of
one site, or from your shell to the same published port.
""",
    (
        Benchmark(
            "delay",
            between_containers,
            (*_rows("under `delay 1ms`", "delay", 1), *_rows("over a link of 2 ms", "link", ELSEWHERE)),
        ),
        Benchmark("shell-delay", from_shell, _rows("from your shell under `delay 1ms`", "delay", ELSEWHERE)),
    ),
)
