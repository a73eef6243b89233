"""Measures the Compose cluster against its targets. Run it on an idle machine.

Each scene says what it has measured, or raises Failed.
"""

from __future__ import annotations

import re
import time
from statistics import median

from tests.tools.compose import machines
from tests.tools.compose.cluster import UP
from tests.tools.compose.terminal import Console, Terminal
from tests.tools.compose.upgrade import check_out_release

ROUNDS = 3
START_RATIO_MAX, HOST_MIB_MAX = 1.5, 150
SETTLE_S = 10


def starts_in_time(console: Console) -> str:
    terminal, release = console.outside, check_out_release(console)
    terminal.run(f"{release}; docker compose build")
    rounds = [(_seconds_to_start(terminal, release), _seconds_to_start(terminal, ":")) for _ in range(ROUNDS)]
    old, new = (median(times) for times in zip(*rounds, strict=True))
    result = f"healthy after {new:.1f} s, and the stubs of 0.5.0 after {old:.1f} s: {new / old:.2f} times"
    console.expect(new <= START_RATIO_MAX * old, f"it takes at most {START_RATIO_MAX} times as long", result)
    return result


def _seconds_to_start(terminal: Terminal, go_there: str) -> float:
    begun = time.monotonic()
    try:
        terminal.run(f"{go_there}; {UP}")
        return time.monotonic() - begun
    finally:
        terminal.run(f"{go_there}; docker compose down --volumes --timeout 0")


def has_small_hosts(console: Console) -> str:
    console.outside.run(UP)
    new = _largest_host_mib(console)
    console.run("for n in 1 2 3; do on $n run --rm alpine true; done")
    used = _largest_host_mib(console)
    result = f"the largest idle host has {new:.0f} MiB, and {used:.0f} MiB after it has run a container"
    console.expect(max(new, used) <= HOST_MIB_MAX, f"a host has at most {HOST_MIB_MAX} MiB", result)
    return result


def _largest_host_mib(console: Console) -> float:
    time.sleep(SETTLE_S)
    stats = "docker stats --no-stream --format '{{.MemUsage}}' $(docker compose ps -q node)"
    said = console.outside.shows(stats, r"\A([\d.]+MiB .*\n){3}\Z")
    return max(map(float, re.findall(r"(?m)^[\d.]+", said)))


def carries_requests(console: Console) -> str:
    here = _requests_a_second(console)
    console.outside.run("docker compose down --volumes")
    with machines.local_cluster() as terminal:
        local = _requests_a_second(terminal)
    return f"Redis between two hosts: {here:,.0f} requests a second, and {local:,.0f} with shoal up"


def _requests_a_second(terminal: Terminal) -> float:
    terminal.run("on 1 network create -d overlay --attachable app; on 1 run -d --name db --network app redis")
    client = "on 2 run --rm --network app host"  # the image redis has no redis-benchmark
    terminal.soon(f"{client} redis-cli -h db ping", "PONG")
    outputs = [terminal.run(f"{client} redis-benchmark -h db -t set -n 100000 --csv") for _ in range(ROUNDS)]
    return median(float(re.findall(r'"SET","([\d.]+)"', said)[0]) for said in outputs)


SCENES = (starts_in_time, has_small_hosts, carries_requests)
