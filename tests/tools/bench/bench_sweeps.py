"""What a run of a live sweep costs beyond its timeline."""

import statistics
import subprocess
import sys
import tempfile
import time
from contextlib import nullcontext
from functools import partial
from itertools import pairwise
from pathlib import Path

from tests.tools.bench.figures import Benchmark, Figures, Row, Section

TIMELINE_S, ALLOWED_S = 2, 3
SCENARIO = f"""
networks: {{app: {{driver: overlay}}}}
containers:
  web: {{on: node-2, network: app, image: nginx}}
  spare: {{on: node-3, network: app, image: nginx}}
  client: {{on: node-1, network: app}}
traffic: [{{from: client, to: web, kind: fetch, rate: 100/s}}]
lasts: {TIMELINE_S}s
"""
VARIED_FAULT = """
vary: {delay: [0ms, 50ms, 100ms, 150ms]}
nodes: 3
timeline: [{at: 500ms, do: delay, delay: "${delay}", containers: [web], for: 1s}]
"""
VARIED_LINK = """
vary: {round_trip: [50ms, 100ms, 150ms, 200ms]}
sites: {near: 1, far: 2}
links: [{round_trip: "${round_trip}"}]
"""


def extra_s(varied: str) -> float:
    """Return the median time from the end of one run to the end of the next, without the timeline."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "eval.yaml").write_text(varied + SCENARIO)
        command = [sys.executable, "-m", "shoal", "play", "eval.yaml", "--keep", "results"]
        pipes = {"stdout": subprocess.DEVNULL, "stderr": subprocess.PIPE, "text": True}
        with subprocess.Popen(command, cwd=folder, **pipes) as sweep:
            lines = [(time.perf_counter(), line) for line in sweep.stderr]
    assert sweep.returncode == 0, "".join(line for _, line in lines)
    ends = [at for at, line in lines if line.startswith("[")]
    return statistics.median(later - earlier for earlier, later in pairwise(ends)) - TIMELINE_S


def _measure(varied: str) -> Figures:
    return {"extra": extra_s(varied), "allowed": ALLOWED_S}


SECTION = Section(
    "Sweeps",
    f"""
`shoal play --keep` plays four points on three hosts, each with two web servers and 100 requests a second.
The figure is the time from the end of one run to the end of the next, without the timeline of {TIMELINE_S} s.
""",
    (
        Benchmark(
            "sweep",
            lambda: nullcontext(
                {"fault": partial(_measure, VARIED_FAULT), "link": partial(_measure, VARIED_LINK)}
            ),
            (
                Row(
                    "a live run beyond its timeline, against 3 s", "s", "fault.extra", "fault.allowed", most=1
                ),
                Row("the same with a varied link", "s", "link.extra", "link.allowed", most=1),
            ),
        ),
    ),
)
