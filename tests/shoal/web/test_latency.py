"""A few outliers do not flatten the plot of durations, and it tells clients apart."""

import json
import subprocess

import pytest

from shoal.web.document import FOLDER

pytestmark = [pytest.mark.slow, pytest.mark.long]

PLOT = """
import { readFileSync } from "node:fs";
import { Latency } from "./latency.js";
const plot = new Latency(JSON.parse(readFileSync(0)), (at) => at / 20, 190);
const levels = plot.levels(1000).map((level) => level.text);
console.log(JSON.stringify([levels, plot.ticks.map((tick) => tick[1])]));
"""


def texts_of(node_js: str, levels: dict[str, tuple[float, float]]) -> list[list[str]]:
    """Each client has one duration for ten seconds, and then another. One call times out."""
    points = [
        (half / 2, durations[half >= 20], "ok", client, "put", "")
        for client, durations in levels.items()
        for half in range(40)
    ]
    given = json.dumps([*points, (10, 30, "failed", "eu", "put", "")])
    command = [node_js, "--input-type=module", "-e", PLOT]
    return json.loads(subprocess.check_output(command, input=given, cwd=FOLDER, text=True))


def test_each_client_has_its_levels_when_the_leader_moves(node_js: str) -> None:
    levels, ticks = texts_of(node_js, {"eu": (0.08, 0.34), "asia": (0.28, 0.14)})
    assert levels == ["asia: 280 ms", "asia: 140 ms", "eu: 80 ms", "eu: 340 ms"]
    assert ticks == ["longer", "100 ms", "200 ms", "300 ms"]


def test_equal_clients_share_their_levels(node_js: str) -> None:
    assert texts_of(node_js, {"eu": (0.08, 0.34), "us": (0.08, 0.34)})[0] == ["80 ms", "340 ms"]


@pytest.mark.parametrize(("fault_at", "edges"), [(15, [0, 15, 20]), (100, [0, 90, 100, 105])])
def test_the_seconds_before_a_fault_have_their_own_row_after_a_long_calm(node_js, fault_at, edges) -> None:
    program = f"""
    import {{ periodsOf }} from "./series.js";
    const fault = {{ from: {fault_at}, until: {fault_at + 5} }};
    console.log(periodsOf(0, 200, [fault], 0.5).map((period) => period.from));
    """
    command = [node_js, "--input-type=module", "-e", program]
    assert json.loads(subprocess.check_output(command, cwd=FOLDER, text=True)) == edges
