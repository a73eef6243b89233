"""Limits on latency that only an idle machine can keep. No test checks them."""

import json
import re
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from itertools import count
from pathlib import Path

from tests.shoal.web.browser import address_in, opened
from tests.tools.bench.figures import Benchmark, Figures, Row, Ways
from tests.tools.bench.networks import Cluster, output, require, start
from tests.tools.bench.versions import CHECKOUT

POWER_FAILURE_MS, PAGE_MS = 50, 1000
BEAT = "import time\nopen('/data/f', 'w').write('x')\nwhile 1: print('at', time.time()); time.sleep(0.005)"
CONTAINERS = {
    f"c{host}": {"on": f"node-{host}", "image": "python", "data": "/data", "command": ["python", "-uc", BEAT]}
    for host in (1, 2, 3)
}
ALL_LOSE_POWER = {
    "title": "All hosts lose their power",
    "containers": CONTAINERS,
    "may_stay_down": list(CONTAINERS),
    "setup": [{"containers": list(CONTAINERS), "command": ["test", "-s", "/data/f"]}],
    "timeline": [{"at": "1s", "do": "kill", "nodes": "all", "for": "1ms"}],
}
IS_DRAWN = "text => document.querySelector('[data-host=node-2]').textContent.includes(text)"


def power_failure() -> Figures:
    """Measure the time between the last sign of life of the first host and that of the last."""
    with tempfile.TemporaryDirectory() as folder:
        (file := Path(folder, "s.yaml")).write_text(json.dumps(ALL_LOSE_POWER))
        output(start(str(CHECKOUT.programs / "shoal"), "play", str(file), "--keep", f"{folder}/kept"))
        logs = [Path(folder, f"kept/logs/{name}.log").read_text() for name in CONTAINERS]
    last = [float(re.findall(r" at (\S+)", log)[-1]) for log in logs]
    return {"measured": 1000 * (max(last) - min(last)), "limit": POWER_FAILURE_MS}


@contextmanager
def live_page() -> Iterator[Ways]:
    """Measure the time from the end of `docker run` until the page shows the container."""
    require("docker", "chromium")
    swarm, numbers = Cluster(CHECKOUT), count()

    def appearance() -> Figures:
        name = f"new-{next(numbers)}"
        output(swarm.docker(2, "run", "-d", "--name", name, "alpine", "sleep", "1000"))
        begun = time.perf_counter()
        page.wait_for_function(IS_DRAWN, arg=f"{name} 172")  # a locator polls in steps of up to 0.5 s
        return {"measured": 1000 * (time.perf_counter() - begun), "limit": PAGE_MS}

    said = output(swarm.shoal("up", "-d", "--no-broker"))
    try:
        with opened(address_in(said)) as page:
            page.wait_for_selector("[data-host=node-2]")
            yield {"page": appearance}
    finally:
        output(swarm.shoal("down"))


def _within_limit(what: str, way: str) -> tuple[Row]:
    return (Row(what, "ms", f"{way}.measured", f"{way}.limit", most=1, is_on_page=False),)


BENCHMARKS = (
    Benchmark(
        "power-failure",
        lambda: nullcontext({"power": power_failure}),
        _within_limit("three hosts lose their power at once", "power"),
    ),
    Benchmark("live-page", live_page, _within_limit("a new container appears on the page", "page")),
)
