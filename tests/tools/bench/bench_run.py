"""`docker run` of real and stub programs: one by one, and many containers at once on one node."""

from __future__ import annotations

import os
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from shoal.cluster.engine_client import Engine
from shoal.cluster.layout import ClusterOptions
from shoal.cluster.lifecycle import start, stop
from tests.tools.bench.figures import ratio_row

COUNT = 20
TARGET_REAL, TARGET_DETACHED = 3.0, 2.5
HOST_COUNT = 200
HOST_TARGET_S = 10
AT_ONCE = 8
"""Requests under way."""


def timed_ms(*arguments: str) -> float:
    """Run a command of docker; how many milliseconds that took."""
    docker = shutil.which("docker")
    assert docker is not None, "install the package docker-cli"
    begun = time.perf_counter()
    subprocess.run([docker, *arguments], check=True, capture_output=True)
    return (time.perf_counter() - begun) * 1000


def in_turns(*ways: Callable[[], float]) -> list[float]:
    """The median of each way, measured in turns."""
    rounds = [[way() for way in ways] for _ in range(COUNT)]
    return [statistics.median(times) for times in zip(*rounds, strict=True)]


def detached_ms(name: str) -> float:
    """Start a simulated container."""
    return timed_ms("run", "-d", "--runtime", "simulated", "--name", name, "alpine", "sleep", "1000")


def whole_ms(runtime: str) -> float:
    """Start a container, wait for its end and remove it."""
    return timed_ms("run", "--rm", "--runtime", runtime, "alpine", "true")


def fill_s(engine: Engine) -> float:
    """Create and start many real containers; how many seconds that took."""

    def run(number: int) -> None:
        identity = engine.create("alpine", ["sleep", "100000"], network="bridge", name=f"c{number}")
        engine.call("POST", f"/containers/{identity}/start", timeout_s=60)

    begun = time.perf_counter()
    with ThreadPoolExecutor(AT_ONCE) as pool:
        list(pool.map(run, range(HOST_COUNT)))
    took = time.perf_counter() - begun
    running = [one for one in engine.call("GET", "/containers/json") if one["Names"][0].startswith("/c")]
    assert len(running) == HOST_COUNT, f"only {len(running)} containers run"
    return took


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    os.environ["SHOAL_HOME"] = tempfile.mkdtemp(prefix="shoal-bench-")
    up = start(ClusterOptions(name="bench", nodes=1, block=93), lambda _: None)
    path = up.nodes[0].config.socket_path
    os.environ["DOCKER_HOST"] = f"unix://{path}"
    names = iter(f"alone-{number}" for number in range(COUNT))
    try:
        whole_ms("crun")  # the first one makes the image
        real, simulated = in_turns(lambda: whole_ms("crun"), lambda: whole_ms("simulated"))
        alone, version = in_turns(lambda: detached_ms(next(names)), lambda: timed_ms("version"))
        with ThreadPoolExecutor(COUNT) as pool:
            together = max(pool.map(detached_ms, (f"together-{number}" for number in range(COUNT))))
        many_s = fill_s(Engine(path))
    finally:
        stop("bench")
    rows = [
        ratio_row(
            "docker run --rm of a real program (median), compared with a stub program",
            "ms",
            (real, simulated),
            most=TARGET_REAL,
        ),
        {
            "what": f"{HOST_COUNT} real containers started on one node",
            "value": many_s,
            "unit": "s",
            "target": f"at most {HOST_TARGET_S}",
            "ok": many_s <= HOST_TARGET_S,
        },
        ratio_row(
            "docker run -d of a stub program (median), compared with docker version",
            "ms",
            (alone, version),
            most=TARGET_DETACHED,
        ),
        {"what": f"the slowest of {COUNT} at once", "value": together, "unit": "ms"},
    ]
    return {"title": "Starting containers", "rows": rows}
