"""The built-in load of `traffic`: its rate, its percentiles against hey's, and its memory."""

import csv
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from shoal.engines.live.play import play
from shoal.scenario.files.load import parse
from tests.tools.bench.figures import Benchmark, Row, Section, Ways
from tests.tools.bench.networks import require

RATE, SECONDS, IN_TIME_S = 10_000, 10, 0.1
MILLION, MEGABYTES_MAX = 1_000_000, 300
WORKERS, RATE_OF_EACH = 40, 5
"""A worker of hey waits for each answer. It keeps its rate, because no answer takes a fifth of a second."""
PERCENTILES = (50, 95, 99)
NGINX = {"image": "nginx"}
SLOW_SERVER = """
import asyncio, itertools, math, random, statistics
delays = [0.04 * math.exp(0.4 * statistics.NormalDist().inv_cdf((n + 0.5) / 400)) for n in range(400)]
random.Random(0).shuffle(delays)
turns = itertools.cycle(delays)
class Server(asyncio.Protocol):
    def connection_made(self, transport):
        self.write = transport.write
    def data_received(self, data):
        loop.call_later(next(turns), self.write, b"HTTP/1.1 200 OK\\r\\nContent-Length: 0\\r\\n\\r\\n")
loop = asyncio.new_event_loop()
loop.run_until_complete(loop.create_server(Server, "0.0.0.0", 80))
loop.run_forever()
"""
"""Its times are the quantiles of a log-normal distribution, so that chance moves no percentile."""


def scenario(server: dict, **keys: object) -> str:
    """Return a scenario with a server and a client on one host."""
    place = {"on": "node-1", "network": "app"}
    fields = {
        "title": "Load",
        "nodes": 1,
        "networks": {"app": {}},
        "containers": {"web": place | server, "client": place, "peer": place | {"image": "host"}},
        "setup": [{"containers": ["client"], "command": ["wget", "-qO-", "web"]}],
    }
    return json.dumps(fields | keys)


def with_load(server: dict, rate: int, seconds: float) -> str:
    """Return a scenario in which the client fetches the server's page."""
    traffic = {"from": "client", "kind": "fetch", "to": "web", "rate": rate}
    return scenario(server, traffic=[traffic], lasts=f"{seconds:g}s")


def rate_in_time() -> float:
    """Return how many requests a second nginx has answered soon after they were due."""
    result = play(parse(with_load(NGINX, RATE, SECONDS)))
    in_time = sum(sample.ok and sample.took_s < IN_TIME_S for sample in result.samples)
    return RATE * in_time / result.traffic[0].rate.due


@contextmanager
def of_rate() -> Iterator[Ways]:
    """The built-in nginx, which logs each request."""
    yield {"held": rate_in_time, "asked": lambda: RATE}


@contextmanager
def of_percentiles() -> Iterator[Ways]:
    """The same server and rate for both generators."""
    require("hey")
    server = {"image": "python", "command": ["python", "-c", SLOW_SERVER]}

    def by_shoal() -> dict[str, float]:
        total = play(parse(with_load(server, WORKERS * RATE_OF_EACH, SECONDS))).traffic[0].total
        assert not total.failed, f"{total.failed} requests have failed"
        return {f"p{percent}": 1000 * getattr(total, f"p{percent}_s") for percent in PERCENTILES}

    def by_hey() -> dict[str, float]:
        command = ["hey", "-z", f"{SECONDS}s", "-c", str(WORKERS), "-q", str(RATE_OF_EACH), "http://web/"]
        step = {"at": "0s", "do": "exec", "container": "peer", "command": command}
        (done,) = play(parse(scenario(server, timeline=[step]))).steps
        found = dict(re.findall(r"(\d+)%+ in ([\d.]+) secs", done.said))
        return {f"p{percent}": 1000 * float(found[str(percent)]) for percent in PERCENTILES}

    yield {"shoal": by_shoal, "hey": by_hey}


def peak_megabytes() -> float:
    """Return the most memory that `shoal play --keep`, or a process for which it has waited, has needed."""
    with tempfile.TemporaryDirectory() as folder:
        file, kept = Path(folder, "million.yaml"), Path(folder, "kept")
        file.write_text(with_load(NGINX, RATE, MILLION / RATE + 1))
        command = [sys.executable, "-m", "shoal", "play", file, "--keep", kept]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as playing:
            usage = os.wait4(playing.pid, 0)[2]
        with (kept / "runs.csv").open() as table:
            count = int(next(csv.DictReader(table))["requests"])
    assert count >= MILLION, f"only {count:,} requests were sent"
    return usage.ru_maxrss * 1024 / 1e6


@contextmanager
def of_memory() -> Iterator[Ways]:
    """A million requests, and as many lines in the log of nginx."""
    yield {"peak": peak_megabytes, "limit": lambda: MEGABYTES_MAX}


SECTION = Section(
    "Built-in load",
    """
A [`fetch` with a `rate`](experiments/load.md) asks a server on the same host for ten seconds. For the rate,
that is nginx, which logs each request. For the percentiles, a server answers 200 requests a second after
log-normal delays with a median of 40 ms.
""",
    (
        Benchmark(
            "load-rate",
            of_rate,
            (
                Row(
                    "answers within 100 ms, against the rate asked for",
                    "a second",
                    "held",
                    "asked",
                    least=0.99,
                ),
            ),
        ),
        Benchmark(
            "load-percentiles",
            of_percentiles,
            tuple(
                Row(f"p{percent}, against hey", "ms", f"shoal.p{percent}", f"hey.p{percent}", 0.9, 1.1)
                for percent in PERCENTILES
            ),
        ),
        Benchmark(
            "load-memory",
            of_memory,
            (Row("memory for a million requests, against our limit", "MB", "peak", "limit", most=1),),
            is_default=False,
        ),
    ),
)
