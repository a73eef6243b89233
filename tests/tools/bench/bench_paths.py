"""Real containers on each path of a packet: under faults, to services, and in a scenario."""

import tempfile
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import cache, partial
from pathlib import Path

from tests.tools.bench import networks
from tests.tools.bench.figures import RATE_MIN, Benchmark, Row, Section, Ways
from tests.tools.bench.networks import (
    CABLE,
    IPERF_PORT,
    VDE,
    VXLAN,
    Cluster,
    output,
    ping_ms,
    redis,
    requests_per_second,
    tcp_mbit,
    two_containers,
    wait_for,
)
from tests.tools.bench.versions import CHECKOUT, RELEASE

SETS_MIN = 2000
PINGS, INTERVAL_S, FLOOD_PINGS = 50, 0.02, 3000
SCENARIO = "{title: Nothing breaks, nodes: 2, lasts: 5m}"


def sets(client: networks.Run, target: str, *options: str) -> Callable[[], float]:
    """Return a measurement of requests that takes about a second, however fast the path is."""
    rate = 0.0

    def measure() -> float:
        nonlocal rate
        rate = rate or requests_per_second(client, target, SETS_MIN, *options)  # this also warms the path up
        rate = requests_per_second(client, target, max(SETS_MIN, round(rate)), *options)
        return rate

    return measure


def under(up: Cluster, fault: str, measure: Callable[[], float]) -> Callable[[], float]:
    """Return the same measurement under a fault."""
    return up.fault(*fault.split())(measure)  # as a decorator, it applies the fault anew for each call


@contextmanager
def playing(up: Cluster) -> Iterator[None]:
    """Play and record a scenario without faults, which is the most that `shoal play` observes."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "quiet.yaml").write_text(SCENARIO)
        play = up.shoal("play", f"{folder}/quiet.yaml", "--report", f"{folder}/report.html")
        try:
            wait_for(play, "the scenario begins")
            yield
            assert play.poll() is None, "the scenario has ended before the measurement"
        finally:
            play.terminate()  # a background job ignores SIGINT
            play.communicate()


@contextmanager
def requests() -> Iterator[Ways]:
    """Redis on another host, by each path."""
    with two_containers() as (up, near, far), redis(far), redis(up.service(2, "served")):
        yield {
            "service": sets(near, "served"),
            "loss": under(up, "loss 0.01%", sets(near, "far")),
            "direct": sets(near, "far"),
            "delay": under(up, "delay 0.1ms", sets(near, "far")),
        }


def _flood_us(client: networks.Run, target: str) -> float:
    """Return the mean round trip of pings back to back."""
    return 1000 * float(
        output(client("ping", "-qf", "-c", str(FLOOD_PINGS), target)).split(" = ")[1].split("/")[1]
    )


@contextmanager
def overhead() -> Iterator[Ways]:
    """Requests and pings, beside the same without Shoal and without a scenario."""
    with (
        two_containers() as (up, near, far),
        networks.peers() as (first_peer, second_peer),
        redis(far),
        redis(second_peer),
    ):
        yield {
            "cable": sets(first_peer, CABLE),
            "direct": sets(near, "far"),
            "played": playing(up)(sets(near, "far")),
            "ping": partial(_flood_us, near, "far"),
            "vxlan": partial(_flood_us, first_peer, VXLAN),
            "delay": under(up, "delay 1ms", lambda: ping_ms(near, "far", PINGS, INTERVAL_S) - 2),
            "vde": partial(ping_ms, first_peer, VDE, PINGS, INTERVAL_S),
        }


@contextmanager
def tcp() -> Iterator[Ways]:
    """One connection to another host, by each path and through the peers."""
    with two_containers() as (up, near, far), ExitStack() as stack:
        peers = cache(lambda: stack.enter_context(networks.peers()))  # the other ways need no vde_plug
        direct = partial(tcp_mbit, near, far, "far")
        yield {
            "vxlan": lambda: tcp_mbit(*peers(), VXLAN),
            "direct": direct,
            "service": partial(tcp_mbit, near, up.service(2, "served"), "served"),
            "loss": under(up, "loss 0.1%", direct),
            "vde": lambda: tcp_mbit(*peers(), VDE),
            "delay": under(up, "delay 1ms", direct),
        }


@contextmanager
def unobserved() -> Iterator[Ways]:
    """Requests and TCP in both versions: on the fast path, and through both NATs and the routing mesh."""
    with ExitStack() as stack:
        ways: Ways = {}
        for name, version in ("checkout", CHECKOUT), ("release", RELEASE):
            up, near, far = stack.enter_context(two_containers(version))
            port = networks.free_port()
            task = up.service(2, "served", "-p", f"{port}:{IPERF_PORT}", "-p", "6379:6379")
            stack.enter_context(redis(far))
            stack.enter_context(redis(task))
            host = output(up.docker(2, "info", "--format", "{{.Swarm.NodeAddr}}")).strip()
            ways[f"{name}-requests"] = sets(near, "far")
            ways[f"{name}-tcp"] = partial(tcp_mbit, near, far, "far")
            ways[f"{name}-mesh-requests"] = sets(near, host)
            ways[f"{name}-mesh-tcp"] = partial(tcp_mbit, near, task, host, port)
        yield dict(sorted(ways.items(), key=lambda way: way[0].partition("-")[2]))


@contextmanager
def ipv6() -> Iterator[Ways]:
    """Both families between the same two containers, on a bridge: overlays have no IPv6."""
    with networks.cluster("--hosts", "1") as up:
        subnets = "--subnet", "10.66.0.0/24", "--subnet", "fd00:66::/64"
        output(up.docker(1, "network", "create", "--ipv6", *subnets, "both"))
        server = up.container(1, "server", "--network", "both", "--ip", "10.66.0.9", "--ip6", "fd00:66::9")
        between = partial(tcp_mbit, up.container(1, "client", "--network", "both"), server)
        yield {"ipv6": partial(between, "fd00:66::9"), "ipv4": partial(between, "10.66.0.9")}


REQUESTS = Section(
    "Small requests",
    """
`shoal up` starts two hosts, and `docker exec` runs redis-benchmark (SET, 50 clients) and ping between real
containers on them. Unless a row names another baseline (a peer), the baseline is Shoal's [fast
path](cluster/what-is-real.md#the-two-paths-of-a-packet) between two containers without a fault. For the
peers, the same programs run without Shoal, in network namespaces that are joined by a veth pair, by the
kernel's VXLAN, or by vde_plug, a switch in C that sends each frame as a datagram.
""",
    (
        Benchmark(
            "requests",
            requests,
            (
                Row("requests to the address of a service", "a second", "service", "direct", least=0.9),
                Row("requests under `loss 0.01%`", "a second", "loss", "direct", least=0.7),
                Row("requests under `delay 0.1ms`", "a second", "delay", "direct", least=0.3),
            ),
        ),
        Benchmark(
            "overhead",
            overhead,
            (
                Row("requests during `shoal play --report`", "a second", "played", "direct", least=0.9),
                Row(
                    "requests on the fast path, against a veth pair", "a second", "direct", "cable", least=0.9
                ),
                Row("round trip on the fast path, against VXLAN", "us", "ping", "vxlan", most=1),
                Row(
                    "round trip under `delay 1ms` beyond the 2 ms asked for, against one through vde_plug",
                    *("ms", "delay", "vde"),
                    most=0.3 / 0.195,
                ),
            ),
        ),
    ),
)
_UNOBSERVED = tuple(
    Row(
        f"{what}, against the release",
        unit,
        f"checkout-{way}",
        f"release-{way}",
        least=RATE_MIN,
        is_on_page=False,
    )
    for what, unit, way in (
        ("TCP on the fast path", "Mbit/s", "tcp"),
        ("TCP through the routing mesh", "Mbit/s", "mesh-tcp"),
        ("requests on the fast path", "a second", "requests"),
        ("requests through the routing mesh", "a second", "mesh-requests"),
    )
)
BULK = Section(
    "Bulk TCP",
    """
iperf3 sends data over one TCP connection for a second. The hosts and the baselines are the same as in
[Small requests](#small-requests). A fault applies only to Shoal, not to vde_plug.
""",
    (
        Benchmark(
            "tcp",
            tcp,
            (
                Row("on the fast path, against VXLAN", "Mbit/s", "direct", "vxlan", least=1),
                Row("to the address of a service", "Mbit/s", "service", "direct", least=0.9),
                Row("under `loss 0.1%`", "Mbit/s", "loss", "direct"),
                Row("under `loss 0.1%`, against vde_plug", "Mbit/s", "loss", "vde", least=4),
                Row("under `delay 1ms`, against vde_plug", "Mbit/s", "delay", "vde", least=4),
            ),
        ),
        Benchmark("unobserved", unobserved, _UNOBSERVED),
        Benchmark(
            "ipv6", ipv6, (Row("IPv6 on a bridge, against IPv4", "Mbit/s", "ipv6", "ipv4", least=0.9),)
        ),
    ),
)
