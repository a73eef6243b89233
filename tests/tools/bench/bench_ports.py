"""Published ports, of a container and through the routing mesh: from the shell and from another host."""

import os
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from functools import partial

from tests.support.waiting import wait_until
from tests.tools.bench import networks
from tests.tools.bench.bench_paths import sets
from tests.tools.bench.figures import Benchmark, Row, Section, Ways
from tests.tools.bench.networks import (
    IPERF_PORT,
    REDIS_PORT,
    Cluster,
    Run,
    free_port,
    output,
    redis,
    tcp_mbit,
    wait_for,
)

HOST_NETWORK_PORT, REPLY_BYTES = 16_379, 4096
"""The port is below the ephemeral ones, which Shoal does not open on this machine."""
LOCALHOST = "127.0.0.1"
REQUESTS = {"one": ("-c", "1"), "fifty": (), "new": ("-c", "8", "-k", "0")}
"""The options of redis-benchmark."""
TRANSFERS = {"upload": (), "download": ("--reverse",)}
"""The options of iperf3."""

Server = tuple[Run, int, int]
"""Where a server runs, and its published ports for Redis and for iperf3."""


@contextmanager
def behind_pasta() -> Iterator[Server]:
    """Start a network namespace whose ports pasta publishes, as Podman does without root."""
    networks.require("pasta")
    small, big = free_port(), free_port()
    forwarded = ("-t", f"{LOCALHOST}/{small}:{REDIS_PORT}", "-t", f"{LOCALHOST}/{big}:{IPERF_PORT}")
    closed = ("-u", "none", "-T", "none", "-U", "none", "--no-map-gw")
    as_root = () if os.getuid() else ("--runas", "0")  # as nobody, it could not open /dev/net/tun
    shell = ("sh", "-c", "echo ready $(readlink /proc/self/ns/net); read end")
    command = ["pasta", "-f", "-q", "-4", *forwarded, *closed, *as_root, "--", *shell]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as pasta:
        wait_for(pasta, "ready")
        (child,) = output(networks.start("pgrep", "-P", str(pasta.pid))).split()
        inside = "nsenter", "-t", child, "-U", "-n", "--preserve-credentials"
        try:
            yield partial(networks.start, *inside), small, big
        finally:
            pasta.communicate("\n")


def _published(up: Cluster, container_host: int) -> Iterator[tuple[str, Server]]:
    """Start a container on a host, and a service's task on host 2."""
    for kind, start, host in ("container", up.container, container_host), ("mesh", up.service, 2):
        small, big = free_port(), free_port()
        yield (
            kind,
            (start(host, kind, "-p", f"{small}:{REDIS_PORT}", "-p", f"{big}:{IPERF_PORT}"), small, big),
        )


@contextmanager
def from_shell() -> Iterator[Ways]:
    """To host 1, which has the container, but not the task."""
    with networks.two_containers() as (up, _, _), behind_pasta() as peer, ExitStack() as stack:
        servers = {"pasta": peer, **dict(_published(up, 1))}
        ways: Ways = {}
        for kind, (server, small, big) in servers.items():
            stack.enter_context(redis(server))
            address = LOCALHOST if kind == "pasta" else up.underlay_address(1)
            for load, options in REQUESTS.items():
                ways[f"{load}-{kind}"] = sets(networks.start, address, "-p", str(small), *options)
            for load, options in TRANSFERS.items():
                ways[f"{load}-{kind}"] = partial(tcp_mbit, networks.start, server, address, big, *options)
        yield dict(sorted(ways.items()))


@contextmanager
def to_host_network() -> Iterator[Ways]:
    """To a server that listens on the network of host 1."""
    with networks.cluster("--hosts", "1") as up, behind_pasta() as (peer, port, _), redis(peer):
        address, own = up.underlay_address(1), ("-p", str(HOST_NETWORK_PORT))
        with redis(up.container(1, "server", "--network", "host"), HOST_NETWORK_PORT):
            wait_until(lambda: networks.start("redis-cli", "-h", address, *own, "ping").wait() == 0)
            ways: Ways = {}
            for kind, target in ("host", (address, *own)), ("pasta", (LOCALHOST, "-p", str(port))):
                output(networks.start("redis-cli", "-h", *target, "set", "page", "x" * REPLY_BYTES))
                ways[f"replies-{kind}"] = sets(networks.start, *target, "get", "page")
            yield ways


@contextmanager
def from_host() -> Iterator[Ways]:
    """From a container on host 1 to host 2, which has the container and the task."""
    with networks.two_containers() as (up, near, far), redis(far), ExitStack() as stack:
        host = output(up.docker(2, "info", "--format", "{{.Swarm.NodeAddr}}")).strip()
        ways: Ways = {"fifty-direct": sets(near, "far"), "upload-direct": partial(tcp_mbit, near, far, "far")}
        for kind, (server, small, big) in _published(up, 2):
            stack.enter_context(redis(server))
            ways[f"fifty-{kind}"] = sets(near, host, "-p", str(small))
            ways[f"upload-{kind}"] = partial(tcp_mbit, near, server, host, big)
        yield dict(sorted(ways.items()))


def _rows(place: str, baseline: str, targets: dict[str, tuple[float, float]]) -> tuple[Row, ...]:
    names = {"one": "requests of 1 client", "fifty": "requests of 50 clients", "new": "new connections"}
    return tuple(
        Row(
            f"from {place} {way}: {names.get(load, load)}",
            "a second" if load in REQUESTS else "Mbit/s",
            f"{load}-{kind}",
            f"{load}-{baseline}",
            least=least,
        )
        for load, both in targets.items()
        for (kind, way), least in zip(
            (("container", "to a container"), ("mesh", "through the mesh")), both, strict=True
        )
    )


_FROM_SHELL = {
    "one": (0.9, 0.7),
    "fifty": (0.9, 0.65),
    "new": (0.7, 0.5),
    "upload": (0.8, 0.7),
    "download": (0.8, 0.7),
}
SECTION = Section(
    "Published ports",
    """
redis-benchmark (SET) and iperf3 call a container's published port, and a service's port through the routing
mesh. From your shell, the baseline is pasta, which publishes the ports of Podman without root. There the task
runs on another host than the port, and "new connections" means eight clients that connect for each request.
From another host, the baseline is the fast path between two containers.
""",
    (
        Benchmark("shell-ports", from_shell, _rows("your shell", "pasta", _FROM_SHELL), budget_s=200),
        Benchmark(
            "host-network",
            to_host_network,
            (
                Row(
                    "from your shell to `--network host`: replies of 4 kB to 50 clients",
                    *("a second", "replies-host", "replies-pasta"),
                    least=0.9,
                ),
            ),
        ),
        Benchmark(
            "ports", from_host, _rows("another host", "direct", {"upload": (0.7, 0.6), "fifty": (0.7, 0.6)})
        ),
    ),
)
