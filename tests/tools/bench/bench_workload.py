"""Workloads against a real Redis and a real PostgreSQL, as `shoal play` runs them."""

import json
import re
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from functools import partial
from pathlib import Path

from shoal.engines.live.play import play
from shoal.scenario.files.load import parse
from tests.tools.bench.figures import Benchmark, Row, Section, Ways
from tests.tools.bench.networks import require

CLIENTS, STARTS, SECONDS = 8, 200, 2
REDIS = {"command": ["redis-server", "--save", ""]}
APPEND = "insert into t values ({key}, array[{value}]) on conflict (k) do update set v = t.v || {value}"
READ = "select v from t where k = {key}"
PGBENCH = ["\\set n :n + 1\n\\set k :n / 20 * 5 + random(1, 5)\nbegin", APPEND, READ]
"""A quarter gets a second read, and a quarter a second append: the mix of list-append."""


def scenario(server: dict, setup: list[str]) -> dict:
    """Return the fields of a scenario with only a server."""
    return {
        "title": "As fast as it goes",
        "nodes": 1,
        "containers": {"db": {"on": "node-1", "image": "host", **server}},
        "setup": [{"containers": ["db"], "command": setup}],
    }


def workload_rate(fields: dict, workload: dict) -> float:
    """Return the confirmed operations a second."""
    traffic = {"from": "db", "clients": CLIENTS, "every": "1ms", **workload}
    result = play(parse(json.dumps(fields | {"traffic": [traffic], "lasts": f"{SECONDS}s"})))
    result.verdict.require()
    (done,) = result.workloads
    return sum(operation.outcome == "ok" and operation.phase == "run" for operation in done.operations) / (
        done.ended - done.began
    )


def peer_rate(fields: dict, peer: list[str], rate: str) -> float:
    """Return the rate that a peer prints in the server's container."""
    step = {"at": "0s", "do": "exec", "container": "db", "command": peer}
    (said,) = (
        played_step.said for played_step in play(parse(json.dumps(fields | {"timeline": [step]}))).steps
    )
    return float(re.findall(rate, said)[-1])


def starts_per_second(program: str) -> float:
    """How often this machine can start the program at all, without a container or a request."""
    begun = time.perf_counter()
    with ThreadPoolExecutor(CLIENTS) as pool:
        list(pool.map(lambda _: subprocess.check_output([program, "--version"]), range(STARTS)))
    return STARTS / (time.perf_counter() - begun)


@contextmanager
def of_redis() -> Iterator[Ways]:
    """A command for each operation, and a client that stays alive."""
    require("redis-server")
    add, read, fields = ["sadd", "s", "{value}"], ["smembers", "s"], scenario(REDIS, ["redis-cli", "ping"])
    commands = {"model": "set", "add": ["redis-cli", *add], "read": ["redis-cli", *read]}
    alive = {"model": "set", "client": ["redis-cli"], "add": " ".join(add), "read": " ".join(read)}
    peer = ["redis-benchmark", "--csv", "-c", str(CLIENTS), "-n", "30000", "-r", "1000000", "-t", "sadd"]
    yield {
        "each": partial(workload_rate, fields, commands),
        "starts": partial(starts_per_second, "redis-cli"),
        "alive": partial(workload_rate, fields, alive),
        "peer": partial(peer_rate, fields, peer, r'"SADD","([\d.]+)'),
    }


@contextmanager
def of_postgresql() -> Iterator[Ways]:
    """Transactions through psql, and the same mix through pgbench."""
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
    fields, peer = scenario(server, setup), ["sh", "-c", files + run, *scripts]
    yield {
        "psql": partial(workload_rate, fields, workload),
        "peer": partial(peer_rate, fields, peer, r"(?m)^tps = ([\d.]+)"),
    }


SECTION = Section(
    "Workloads of commands",
    """
Eight clients of a [workload](experiments/workloads.md) send operations as fast as they can, in the
container of their server.
""",
    (
        Benchmark(
            "redis-workload",
            of_redis,
            (
                Row(
                    "a redis-cli for each operation, against starts of `redis-cli --version`",
                    *("a second", "each", "starts"),
                    least=100 / 285,
                ),
                Row(
                    "a redis-cli that stays alive, against redis-benchmark",
                    "a second",
                    "alive",
                    "peer",
                    least=0.05,
                ),
            ),
        ),
        Benchmark(
            "psql-workload",
            of_postgresql,
            (Row("transactions through psql, against pgbench", "a second", "psql", "peer", least=0.25),),
        ),
    ),
)
