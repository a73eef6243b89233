"""A few outliers do not flatten the plot of durations, and it tells clients apart."""

import random

import pytest

from tests.shoal.web.scripts import evaluate

pytestmark = [pytest.mark.slow, pytest.mark.long]

PLOT = """
const plot = new Latency(given, (at) => at / 20, 190);
return [plot.levels(1000).map((level) => level.text), plot.ticks.map((tick) => tick[1])];
"""
LABELS = """
const plot = new Latency(given, (at) => at / 20, 130);
return [plot.labels(600, () => 50), plot.layers(600).flatMap((layer) => layer.places)];
"""


def texts_of(node_js: str, levels: dict[str, tuple[float, float]]) -> list[list[str]]:
    """Each client has one duration for ten seconds, and then another. One call times out."""
    points = [
        (half / 2, durations[half >= 20], "ok", client, "put", "")
        for client, durations in levels.items()
        for half in range(40)
    ]
    return evaluate(node_js, "latency", PLOT, [*points, (10, 30, "failed", "eu", "put", "")])


def test_each_client_has_its_levels_when_the_leader_moves(node_js: str) -> None:
    levels, ticks = texts_of(node_js, {"eu": (0.08, 0.34), "asia": (0.28, 0.14)})
    assert levels == ["asia: 280 ms", "asia: 140 ms", "eu: 80 ms", "eu: 340 ms"]
    assert ticks == ["longer", "100 ms", "200 ms", "300 ms"]


def test_equal_clients_share_their_levels(node_js: str) -> None:
    assert texts_of(node_js, {"eu": (0.08, 0.34), "us": (0.08, 0.34)})[0] == ["80 ms", "340 ms"]


@pytest.mark.parametrize(("fault_at", "edges"), [(15, [0, 15, 20]), (100, [0, 90, 100, 105])])
def test_the_seconds_before_a_fault_have_their_own_row_after_a_long_calm(node_js, fault_at, edges) -> None:
    program = "return periodsOf(0, 200, [given]).map((period) => period.from);"
    assert evaluate(node_js, "periods", program, {"from": fault_at, "until": fault_at + 5}) == edges


def test_no_label_lies_on_a_dot(node_js) -> None:
    rng = random.Random(0)
    durations = [0.01 if tick < 300 else rng.uniform(0.008, 0.1) for tick in range(1000)]
    points = [(tick / 50, took, "ok", "eu", "put", "") for tick, took in enumerate(durations)]
    points += [(tick / 50, 0.012, "failed", "eu", "put", "") for tick in range(100, 200)]
    labels, places = evaluate(node_js, "latency", LABELS, points)
    assert [label["text"] for label in labels] == ["10 ms"]
    assert not [(x, y) for x, y in places if abs(x - labels[0]["x"]) < 25 and -12 < y - labels[0]["y"] < 2]
