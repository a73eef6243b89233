"""Measures the Compose cluster against its targets. Run it on an idle machine.

Each scene says what it has measured, or raises Failed.
"""

import re
import time
from statistics import median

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


SCENES = (starts_in_time, has_small_hosts)
