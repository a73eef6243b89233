"""Redis on a watched data folder, compared with the same on a plain volume. It needs /dev/fuse."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

import shoal
from tests.tools.bench.figures import Benchmark, Row, Section, Ways
from tests.tools.bench.networks import require

MODES = {"always": ("syncs each write", 0.8, 2000), "no": ("never syncs", 0.3, 4000)}
"""By `appendfsync`: its description, the target, and the requests of a round with one client."""
CLIENTS = {1: 1, 50: 4}
"""By the number of clients: how many times as many requests a round has."""
SERVER = ("redis-server", "--dir", "/data", "--save", "", "--appendonly", "yes", "--appendfsync")


def start_plain(swarm: shoal.Swarm, name: str, command: tuple[str, ...]) -> None:
    """Start a container with a volume that is not watched, in the network namespace of "watched"."""
    host = {"NetworkMode": "container:watched"}
    body = {"Image": "host", "Cmd": command, "Volumes": {"/data": {}}, "HostConfig": host}
    swarm.request("node-1", "POST", f"/containers/create?name={name}", body)
    swarm.request("node-1", "POST", f"/containers/{name}/start")


def rate(swarm: shoal.Swarm, port: int, clients: int, requests: int) -> float:
    """Return the SET requests a second."""
    options = ("-p", port, "-c", clients, "-n", requests, "-t", "set", "--csv")
    said = swarm.do("exec", container="watched", command=["redis-benchmark", *map(str, options)])
    return float(said.splitlines()[-1].split(",")[1].strip('"'))


@contextmanager
def two_servers(mode: str) -> Iterator[Ways]:
    """The same Redis on both kinds of volume, with each number of clients."""
    require("redis-server")
    ports = {"watched": 7001, "plain": 7002}
    with shoal.live(nodes=1) as swarm:
        swarm.run("watched", *SERVER, mode, "--port", "7001", image="host", data="/data")
        start_plain(swarm, "plain", (*SERVER, mode, "--port", "7002"))
        for port in ports.values():
            swarm.do(
                "exec", container="watched", command=["redis-cli", "-p", str(port), "ping"], within="10s"
            )
        yield {
            f"{name}-{clients}": partial(rate, swarm, port, clients, MODES[mode][2] * times)
            for clients, times in CLIENTS.items()
            for name, port in ports.items()
        }


def _benchmark(mode: str) -> Benchmark:
    what, target, _ = MODES[mode]
    rows = (
        Row(f"Redis that {what}, {who}", "a second", f"watched-{clients}", f"plain-{clients}", least=target)
        for clients, who in zip(CLIENTS, ("1 client", "50 clients"), strict=True)
    )
    return Benchmark(f"fsync-{mode}", partial(two_servers, mode), tuple(rows))


SECTION = Section(
    "Data folders",
    """
Each row compares how fast Redis serves SET requests with its files in a [data folder](experiments/disks.md)
and with its files on a plain volume.
""",
    tuple(map(_benchmark, MODES)),
)
