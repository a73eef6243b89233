"""Splits the CPU time of `shoal try` between Shoal, the tests and the containers' programs.

/proc cannot do that: a keeper's total for its ended children mixes crun with the health checks that crun has
started. So perf(1) records when each thread of the command gets and leaves a core, which needs no root.
"""

from __future__ import annotations

import re
import subprocess
from collections import Counter
from collections.abc import Iterable
from pathlib import Path

SHOAL, CRUN, TESTS, CONTAINERS = "shoal", "crun", "tests", "containers"
EVENT = re.compile(r"\s*(-?\d+)\s+([\d.]+): PERF_RECORD_(SWITCH IN|SWITCH OUT|FORK|EXIT|COMM exec|LOST)(.*)")


def recorder(file: Path) -> list[str]:
    """Return the words to put before a command, so that its use of the cores is recorded in ``file``."""
    options = "--quiet", "--switch-events", "--no-buildid", "--no-buildid-cache", "--no-bpf-event"
    return ["perf", "record", "--event=dummy:u", *options, f"--output={file}", "--"]


def read_cpu_s(file: Path) -> dict[str, float]:
    """Return the CPU time in a recording: Shoal's own with crun, the tests', and the containers'."""
    shown = [f"--show-{kind}-events" for kind in ("switch", "task", "lost")]
    command = ["perf", "script", f"--input={file}", "--fields=tid,time", *shown]
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True, errors="replace") as perf:
        spent = seconds_by_owner(perf.stdout)
    assert perf.returncode == 0, f"perf script exits with {perf.returncode}"
    assert {TESTS, CONTAINERS} <= spent.keys(), f"the tests or the containers were not recognized: {spent}"
    return {"own": spent[SHOAL] + spent[CRUN], TESTS: spent[TESTS], CONTAINERS: spent[CONTAINERS]}


def seconds_by_owner(lines: Iterable[str]) -> Counter[str]:
    """Add up the time on a core in the lines of `perf script`."""
    spent, owners, running_since = Counter(), {}, {}
    for event in filter(None, map(EVENT.match, lines)):
        thread, at, kind, rest = event.groups()
        assert kind != "LOST", "perf has lost events: run the benchmark on a quieter machine"
        owner = owners.get(thread, SHOAL)
        if thread in running_since:
            spent[owner] += float(at) - running_since.pop(thread)
        if kind not in ("SWITCH OUT", "EXIT"):
            running_since[thread] = float(at)
        if kind == "FORK":
            owners[re.match(r"\(\d+:(\d+)", rest)[1]] = owner
        elif kind == "COMM exec":
            owners[thread] = _owner_after_exec(owner, rest.removeprefix(": ").rpartition(":")[0])
    return spent


def _owner_after_exec(owner: str, program: str) -> str:
    if owner == SHOAL and program.isdigit():  # a keeper runs crun as /proc/PID/fd/NUMBER
        return CRUN
    if owner == SHOAL and program == "pytest":
        return TESTS
    return CONTAINERS if owner == CRUN else owner
