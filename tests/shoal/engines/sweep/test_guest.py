"""Points in the guest kernel share their snapshots, and still give the runs that they give alone."""

from pathlib import Path

import pytest

from tests.shoal.engines.sweep.sweeps import rows, run

COMPOSE = """
services:
  web: {image: nginx}
  probe: {image: alpine, command: [sh, -c, "echo ${greeting}; sleep 1000"]}
"""
SCENARIO = """
vary: {delay: [10ms, 30ms], greeting: [hello, moin]}
nodes: 1
compose: ./compose.yaml
traffic: [{from: probe, to: web, kind: fetch, every: 250ms}]
timeline: [{at: 0s, do: delay, delay: "${delay}", containers: [web], direction: incoming, for: 1s}]
lasts: 1s
"""


@pytest.mark.slow
@pytest.mark.release
@pytest.mark.usefixtures("guest_kernel", "without_plots")
def test_a_project_gets_each_value_and_a_row_replays_exactly():
    Path("compose.yaml").write_text(COMPOSE)
    Path("eval.yaml").write_text(SCENARIO)
    assert run("sim eval.yaml --keep results").return_value == 0
    runs = rows()
    assert [row["greeting"] for row in runs] == ["hello", "hello", "moin", "moin"]
    assert float(runs[3]["p50_s"]) > float(runs[2]["p50_s"]) + 0.019
    assert "moin" in Path("results/runs/delay=30ms,greeting=moin/repeat-1/logs/probe.log").read_text()

    assert run("sim eval.yaml --vary delay=30ms --vary greeting=moin --seed 1 --keep alone").return_value == 0
    assert rows(folder="alone") == runs[3:]
