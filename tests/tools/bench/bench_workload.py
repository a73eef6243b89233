"""A workload of redis-cli commands against a real Redis, as `shoal play` runs it."""

from __future__ import annotations

import os
import shutil
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from shoal.cluster.testbed.play import play
from shoal.scenario.files.load import parse
from tests.tools.bench.figures import ratio_row

TARGET = 100
CLIENTS, STARTS = 8, 400
SCENARIO = """
title: As fast as it goes
nodes: 2
networks: {app: {}}
containers:
  db: {on: node-1, network: app, image: host, command: [redis-server, --protected-mode, "no", --save, ""]}
  app: {on: node-2, network: app, image: host, command: [sleep, "1000"]}
traffic:
  - from: %(source)s
    model: set
    clients: %(clients)d
    every: 1ms
    add: [redis-cli, -h, %(host)s, sadd, s, "{value}"]
    read: [redis-cli, -h, %(host)s, smembers, s]
lasts: 5s
"""


def writes_per_second(source: str, host: str) -> float:
    """Confirmed writes of all clients in one container."""
    result = play(parse(SCENARIO % {"source": source, "host": host, "clients": CLIENTS}))
    result.verdict.require()
    (workload,) = result.workloads
    return workload.confirmed / (workload.ended - workload.began)


def starts_per_second(program: str) -> float:
    """How often this machine can start the program at all, without a container or a request."""
    begun = time.perf_counter()
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(lambda _: subprocess.check_output([program, "--version"]), range(STARTS)))
    return STARTS / (time.perf_counter() - begun)


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    program = shutil.which("redis-cli")
    assert program, "install the package redis-server"
    with tempfile.TemporaryDirectory(prefix="shoal-bench-") as home:
        os.environ["SHOAL_HOME"] = home
        rates = {
            "in the container of Redis": writes_per_second("db", "127.0.0.1"),
            "on another host": writes_per_second("app", "db"),
        }
    starts = starts_per_second(program)
    rows = [
        ratio_row(
            f"redis-cli sadd, {CLIENTS} clients {where}, compared with redis-cli --version",
            "ops/s",
            (rate, starts),
        )
        | {"target": f"at least {TARGET}", "ok": rate >= TARGET}
        for where, rate in rates.items()
    ]
    return {"title": "Workloads of commands", "rows": rows}
