"""Workloads against a real Redis and a real PostgreSQL, as `shoal play` runs them, and the judge's time."""

from __future__ import annotations

import json
import os
import random
import re
import shutil
import subprocess
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from shoal.cluster.testbed.play import play
from shoal.judge import judge_isolation
from shoal.scenario.files.load import parse
from tests.tools.bench.figures import ratio_row
from tests.tools.transactions import played

TARGET = 100
CLIENTS, STARTS, SECONDS, TRANSACTIONS = 8, 400, 5, 100_000
REDIS = {"command": ["redis-server", "--save", ""]}
APPEND = "insert into t values ({key}, array[{value}]) on conflict (k) do update set v = t.v || {value}"
READ = "select v from t where k = {key}"
PGBENCH = ["\\set n :n + 1\n\\set k :n / 20 * 5 + random(1, 5)\nbegin", APPEND, READ]
"""A quarter gets a second read, and a quarter a second append: the mix of list-append."""


def compared(
    server: dict, setup: list[str], workload: dict, peer: list[str], rate: str
) -> tuple[float, float]:
    """Return the confirmed operations per second, and the rate that a peer prints in the same container."""
    fields = {
        "title": "As fast as it goes",
        "nodes": 1,
        "containers": {"db": {"on": "node-1", "image": "host", **server}},
        "setup": [{"containers": ["db"], "command": setup}],
    }
    traffic = {"from": "db", "clients": CLIENTS, "every": "1ms", **workload}
    result = play(parse(json.dumps(fields | {"traffic": [traffic], "lasts": f"{SECONDS}s"})))
    result.verdict.require()
    (done,) = result.workloads
    ours = sum(one.outcome == "ok" and one.phase == "run" for one in done.operations) / (
        done.ended - done.began
    )
    if not peer:
        return ours, 0.0
    step = {"at": "0s", "do": "exec", "container": "db", "command": peer}
    (said,) = (one.said for one in play(parse(json.dumps(fields | {"timeline": [step]}))).steps)
    return ours, float(re.findall(rate, said)[-1])


def of_redis() -> list[tuple[float, float]]:
    """Return the rates with a command for each operation, and with a client that stays alive."""
    add, read, ping = ["sadd", "s", "{value}"], ["smembers", "s"], ["redis-cli", "ping"]
    commands = {"model": "set", "add": ["redis-cli", *add], "read": ["redis-cli", *read]}
    alive = {"model": "set", "client": ["redis-cli"], "add": " ".join(add), "read": " ".join(read)}
    peer = ["redis-benchmark", "--csv", "-c", str(CLIENTS), "-r", "1000000", "-t", "sadd"]
    each = compared(REDIS, ping, commands, [], "")[0], starts_per_second("redis-cli")
    return [each, compared(REDIS, ping, alive, peer, r'"SADD","([\d.]+)')]


def of_postgresql() -> tuple[float, float]:
    """Return the transactions per second through psql, and those of pgbench."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    assert programs, "install the package postgresql"
    server = {
        "user": "nobody",
        "environment": {
            "PATH": f"{programs.parent}:/usr/bin:/bin",
            "PGHOST": "/tmp",
            "PGDATABASE": "postgres",
        },
        "command": ["sh", "-c", "initdb -N /tmp/db && exec postgres -D /tmp/db -k /tmp"],
    }
    workload = {"model": "list-append", "isolation": "read-committed", "client": ["psql"], "begin": "begin"}
    workload |= {"append": APPEND, "read": READ, "commit": "commit"}
    scripts = [
        ";\n".join([*PGBENCH, *more, "commit;"]).format(key=":k", value=":n")
        for more in ([], [], [READ], [APPEND])
    ]
    files = "".join(f'echo "${number}" >/tmp/{number}; ' for number in range(4)).replace("echo", "printf %s")
    run = f"pgbench -n -D n=0 -c {CLIENTS} -T {SECONDS} -f /tmp/0 -f /tmp/1 -f /tmp/2 -f /tmp/3"
    setup = ["psql", "-c", "create table t (k int primary key, v int[])"]
    return compared(server, setup, workload, ["sh", "-c", files + run, *scripts], r"(?m)^tps = ([\d.]+)")


def starts_per_second(program: str) -> float:
    """How often this machine can start the program at all, without a container or a request."""
    begun = time.perf_counter()
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(lambda _: subprocess.check_output([program, "--version"]), range(STARTS)))
    return STARTS / (time.perf_counter() - begun)


def judged_per_second(count: int) -> float:
    """Return how many transactions with snapshot isolation the judge takes in a second of CPU time."""
    history = played(random.Random(1), count, width=CLIENTS)
    begun = time.process_time()
    assert judge_isolation(history).verdict("snapshot-isolation")
    return count / (time.process_time() - begun)


def measure() -> dict[str, Any]:
    """See tests/tools/bench/__main__.py."""
    assert shutil.which("redis-cli"), "install the package redis-server"
    with tempfile.TemporaryDirectory(prefix="shoal-bench-") as home:
        os.environ["SHOAL_HOME"] = home
        (each, alive), transactions = of_redis(), of_postgresql()
    judging = judged_per_second(TRANSACTIONS), judged_per_second(TRANSACTIONS // 10)
    rows = [
        ratio_row("redis-cli sadd for each operation, compared with redis-cli --version", "ops/s", each)
        | {"target": f"at least {TARGET}", "ok": each[0] >= TARGET},
        ratio_row("sadd through redis-cli that stays alive, compared with redis-benchmark", "ops/s", alive)
        | {"target": "at least 2,000, and 0.05 x", "ok": alive[0] >= max(2000, 0.05 * alive[1])},
        ratio_row("transactions through psql, compared with pgbench", "ops/s", transactions)
        | {"target": "at least 0.25 x", "ok": transactions[0] >= 0.25 * transactions[1]},
        ratio_row(f"judging {TRANSACTIONS:,} transactions, compared with a tenth of them", "ops/s", judging)
        | {"target": "at least 5,000", "ok": judging[0] >= TRANSACTIONS / 20},
    ]
    return {"title": "Workloads of commands", "rows": rows}
