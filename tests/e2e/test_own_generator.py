"""Real load generators as steps, and what they leave in the folder of --keep."""

import csv
import json
import math
import statistics
import tempfile
from pathlib import Path

import pytest

from tests.node.images.terminal import Terminal

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("crun")]

MATHIS = Path(__file__).parents[2] / "examples/measure/mathis.yaml"
PROJECT = """\
name: app
services:
  db: {image: "redis:built-in"}
  bench: {image: "redis:built-in", user: "1234", read_only: true, profiles: [load]}
  built: {build: ., command: [sh, -c, "cat /out/given >/out/new; seq 5000"]}
  mounted: {image: "alpine:built-in", volumes: ["./hers:/out"], command: [cp, /out/old, /out/copy]}
"""
DOCKERFILE = "FROM alpine:built-in\nRUN mkdir /out && echo image >/out/given\n"
SCENARIO = """\
title: It
nodes: 2
compose: ./compose.yaml
place: {bench: node-2}
idle: [bench]
containers:
  load: {on: node-2, image: host, network: app_default}
timeline:
  - {at: 0s, do: delay, delay: 20ms, containers: [db], for: 2s}
  - at: 0s
    do: exec
    container: load
    background: true
    command: [redis-benchmark, -h, db, -t, set, -c, "1", -n, "20", --csv]
    figures: {rate_per_s: '"SET","([\\d.]+)"'}
  - {at: 0s, do: exec, container: bench, prints: "1",
     command: [sh, -c, "seq 1300000 | tee /out/rows; echo oh >&2"]}
"""


@pytest.fixture
def sh():
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:
        yield Terminal(Path(name))


@pytest.mark.parametrize("command", ["play", pytest.param("sim", marks=pytest.mark.release)])
def test_a_project_keeps_its_output_and_its_files(sh, command, request):
    if command == "sim":
        request.getfixturevalue("guest_kernel")
    for name, text in {"compose.yaml": PROJECT, "Dockerfile": DOCKERFILE, "it.yaml": SCENARIO}.items():
        (sh.folder / name).write_text(text)
    said = sh(f"mkdir hers; echo hers >hers/old; shoal {command} it.yaml --keep run || test $? = 3")
    run = sh.folder / "run"
    rows = "".join(f"{number}\n" for number in range(1, 1_300_001))
    files = {str(file.relative_to(run)): file.read_text() for file in run.glob("out/*/*")}
    assert files.pop("out/bench/rows") == rows
    assert files == {"out/built/new": "image\n", "out/mounted/copy": "hers\n"}, said
    assert (run / "steps/2-bench.stdout").read_text() == rows
    assert (run / "steps/2-bench.stderr").read_text() == "oh\n"
    assert len((run / "logs/built.log").read_text().splitlines()) == 5000
    (printed,) = csv.DictReader((run / "steps/1-load.stdout").read_text().splitlines())
    verdict = json.loads((run / "verdict.json").read_text())
    assert verdict["figures"] == {"rate_per_s": float(printed["rps"])}
    assert [step["problem"] for step in verdict["steps"]] == ["", "", ""]


@pytest.mark.release
def test_throughput_falls_with_the_square_root_of_loss(sh, guest_kernel):
    assert len(MATHIS.read_text().splitlines()) <= 30
    sh(f"shoal sim {MATHIS} --guest --repeat 3 --keep results")
    rows = [*csv.DictReader((sh.folder / "results/runs.csv").read_text().splitlines())]
    losses, rates = ([float(row[name]) for row in rows] for name in ("loss_ratio", "throughput_Mbit_per_s"))
    fit = statistics.linear_regression([*map(math.log, losses)], [*map(math.log, rates)])
    assert max(losses) >= 16 * min(losses)
    assert fit.slope == pytest.approx(-0.5, abs=0.1)
