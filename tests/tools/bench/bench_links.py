"""Links between sites: how exactly they keep their round trip, their rate and the mean of their jitter."""

import json
import statistics
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from tests.tools.bench import networks
from tests.tools.bench.figures import Benchmark, Figures, Row, Section, Ways
from tests.tools.bench.networks import CABLE, Run, output, ping_ms, redis, wait_for

ROUND_TRIPS_MS = 2, 20, 100, 300
RATES_MBIT = 1, 20, 100, 500
HIGH_RATE_MBIT = 5000
CONNECTIONS = 1, 8
ROUND_TRIP_WITH_RATE_MS = 10
JITTER_MS = 75
"""In each direction of a link whose round trip is ROUND_TRIP_WITH_JITTER_MS."""
ROUND_TRIP_WITH_JITTER_MS = 200
SEGMENT_BYTES = 1398
"""The payload of TCP with timestamps in an overlay, whose packets have 1,500 bytes on the link."""
WARM_UP_S, TRANSFER_S = 2, 4
ON_PAGE = (
    *((way, "table") for way in ("ms2", "ms300", "jitter", "1x1", "1x8", "500x1", "500x8", "high")),
    *((way, "tbf") for way in ("1x1", "500x8")),
)
"""The ways and baselines at both ends of each range. The rows between them would tell a reader no more."""


@contextmanager
def sites(links: dict[str, dict[str, str]]) -> Iterator[tuple[Run, dict[str, Run]]]:
    """Start the container "near" in one site, and a container at the far end of each link, by its name."""
    networks.require("docker", "nft")
    topology = {
        "sites": {"here": 1, **dict.fromkeys(links, 1)},
        "links": [{"round_trip": "1ms"}, *({"between": ["here", name], **links[name]} for name in links)],
    }
    with tempfile.TemporaryDirectory() as folder:
        (file := Path(folder) / "sites.yaml").write_text(json.dumps(topology))
        with networks.cluster("--sites", str(file)) as up:
            output(up.docker(1, "network", "create", "-d", "overlay", "--attachable", "app"))
            far = {name: up.container(host, name, "--network", "app") for host, name in enumerate(links, 2)}
            yield up.container(1, "near", "--network", "app"), far


@contextmanager
def round_trips() -> Iterator[Ways]:
    """Ping over each link."""

    def ping(round_trip_ms: int) -> Figures:
        return {"measured": ping_ms(near, f"ms{round_trip_ms}", 20, 0.05), "table": round_trip_ms}

    with sites({f"ms{ms}": {"round_trip": f"{ms}ms"} for ms in ROUND_TRIPS_MS}) as (near, _):
        yield {f"ms{ms}": partial(ping, ms) for ms in ROUND_TRIPS_MS}


@contextmanager
def jitter() -> Iterator[Ways]:
    """Requests over a link with jitter."""
    link = {"round_trip": f"{ROUND_TRIP_WITH_JITTER_MS}ms", "jitter": f"{JITTER_MS}ms"}

    def request() -> Figures:
        text = output(near("redis-benchmark", "-h", "far", "-t", "set", "-c", "100", "-n", "3000", "--csv"))
        return {
            "measured": float(text.splitlines()[-1].split(",")[2].strip('"')),
            "table": ROUND_TRIP_WITH_JITTER_MS,
        }

    with sites({"far": link}) as (near, far), redis(far["far"]):
        yield {"jitter": request}


def received_mbit(client: Run, server: Run, target: str, connections: int, block: str = "16K") -> float:
    """Return the mean rate at which the server reads, once the connections have had time to fill the link."""
    networks.require("iperf3")
    serving = server("iperf3", "--server", "--one-off", "--forceflush", "--format", "k")
    wait_for(serving, "listening")
    # Short blocks, because the server counts whole blocks. Reno, because every kernel has it.
    options = "--parallel", str(connections), "--length", block, "--congestion", "reno"
    output(client("iperf3", "--client", target, "--time", str(WARM_UP_S + TRANSFER_S + 1), *options))
    lines = [line.split() for line in output(serving).splitlines() if "Kbits/sec" in line]
    totals = [words for words in lines if connections == 1 or words[0] == "[SUM]"]
    seconds = [float(words[words.index("Kbits/sec") - 1]) for words in totals]
    return statistics.mean(seconds[WARM_UP_S : WARM_UP_S + TRANSFER_S]) / 1000


def over_tbf(first: Run, second: Run, rate_mbit: int, connections: int) -> float:
    """Return the rate through the kernel's token bucket, which is told to count packets as a link does."""
    # Ethernet's header of 14 bytes is counted already, and VXLAN would add 36 bytes more.
    limit = "rate", f"{rate_mbit}mbit", "burst", str(max(3000, rate_mbit * 250)), "latency", "50ms"
    output(first("tc", "qdisc", "replace", "dev", "e1", "root", "tbf", *limit, "overhead", "36"))
    return received_mbit(first, second, CABLE, connections)


@contextmanager
def rates() -> Iterator[Ways]:
    """Bulk TCP over each link, and through tbf."""

    def transfer(rate_mbit: int, connections: int) -> Figures:
        name = f"mbit{rate_mbit}"
        with ThreadPoolExecutor(1) as pool:  # both mostly wait
            tbf = pool.submit(over_tbf, first, second, rate_mbit, connections)
            measured = received_mbit(near, far[name], name, connections)
        return {"measured": measured, "table": rate_mbit * SEGMENT_BYTES / 1500, "tbf": tbf.result()}

    links = {
        f"mbit{rate}": {"round_trip": f"{ROUND_TRIP_WITH_RATE_MS}ms", "bandwidth": f"{rate}mbit"}
        for rate in RATES_MBIT
    }
    with sites(links) as (near, far), networks.peers() as (first, second):
        for peer, device in (first, "e1"), (second, "e2"):
            output(peer("ip", "link", "set", device, "mtu", "1450"))
        yield {
            f"{rate}x{count}": partial(transfer, rate, count) for rate in RATES_MBIT for count in CONNECTIONS
        }


@contextmanager
def high_rate() -> Iterator[Ways]:
    """Bulk TCP over a link that is short enough for the default limit of TCP's window."""

    def transfer() -> Figures:
        measured = received_mbit(near, far["far"], "far", 1, block="128K")
        return {"measured": measured, "table": HIGH_RATE_MBIT * SEGMENT_BYTES / 1500}

    with sites({"far": {"round_trip": "2ms", "bandwidth": f"{HIGH_RATE_MBIT}mbit"}}) as (near, far):
        yield {"high": transfer}


def _within(what: str, unit: str, way: str, tolerance: float, baseline: str = "table") -> Row:
    is_on_page = (way, baseline) in ON_PAGE
    return Row(what, unit, f"{way}.measured", f"{way}.{baseline}", 1 - tolerance, 1 + tolerance, is_on_page)


_PING_ROWS = tuple(
    _within(f"ping over a link of {ms} ms", "ms", f"ms{ms}", max(0.5 / ms, 0.01)) for ms in ROUND_TRIPS_MS
)
_RATE_ROWS = tuple(
    _within(
        f"{'one connection' if count == 1 else f'{count} connections'} over {rate} Mbit/s{suffix}",
        "Mbit/s",
        f"{rate}x{count}",
        0.05,
        baseline,
    )
    for baseline, suffix in (("table", ""), ("tbf", ", against tbf"))
    for rate in RATES_MBIT
    for count in CONNECTIONS
)
SECTION = Section(
    "Links between sites",
    f"""
Containers in an overlay talk over the [link between two sites](cluster/sites.md). Unless a row names another
baseline, that is the figure of the topology: the round trip, or the bandwidth less the headers of TCP, IP and
VXLAN. Under jitter, 100 clients of redis-benchmark cross a link of {ROUND_TRIP_WITH_JITTER_MS} ms,
with a jitter of {JITTER_MS} ms in each direction. iperf3 sends with Reno over links
of {ROUND_TRIP_WITH_RATE_MS} ms, and the rate is that of {TRANSFER_S} s after the first {WARM_UP_S} s.
`tbf` is the kernel's own limit on a veth pair, which has no delay, and runs at the same time.
The table shows both ends of the measured ranges.
""",
    (
        Benchmark("link-delay", round_trips, _PING_ROWS),
        Benchmark(
            "link-jitter", jitter, (_within("the mean of requests under jitter", "ms", "jitter", 0.03),)
        ),
        Benchmark("link-rate", rates, _RATE_ROWS),
        Benchmark(
            "link-high-rate",
            high_rate,
            (_within("one connection over 5 Gbit/s and 2 ms", "Mbit/s", "high", 0.05),),
        ),
    ),
)
