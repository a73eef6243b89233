"""The live page computes the figures that Python computes, and saves them for other programs."""

import csv
import io
import random
from xml.etree import ElementTree as ET

import pytest

from shoal.scenario.results.fault_effects import FaultEffect
from shoal.scenario.results.samples import Sample
from tests.shoal.web.browser import EVIL
from tests.shoal.web.scripts import evaluate
from tests.support.measured import result_of

pytestmark = pytest.mark.slow

FIGURES = """
const [points, faults, measured] = given, { from, until } = measured[0];
const periods = withFigures(periodsOf(from, until, faults), [], points, measured);
return [periods.map((period) => period.calls), secondsOf(points, measured)];
"""
SHEET = """
const [points, faults, closed] = given, axis = new TimeScale(0, 100, faults);
const view = { axis, source: "a ↔ b", timing: "real", notes: [] };
const steps = Array.from({ length: 100 }, (_, from) =>
  ({ from, until: from + 1, rates: [from < 10 ? 40 : 2e6, 0], drops: 0 }));
const periods = withFigures(periodsOf(0, 100, faults), steps, points, [{ from: 0, until: 100 }]);
const { heads, rows } = periodSheet(view, { ways: ["there"], wayColumns: ["there"] }, periods, [], closed);
return rows.map(({ cells }) => Object.fromEntries(heads.map((head, n) => [head, cells[n]])));
"""
SAVED = """
const [points, source] = given, axis = new TimeScale(0, 20, [{ from: 5, until: 9, number: 1, text: source }]);
const view = { axis, source, timing: "virtual", notes: ["Computing is not counted."] };
const steps = [{ from: 0, until: 1, rates: [8000, 2e6], drops: 3 }];
const seconds = secondsOf(points, [{ from: 0, until: 20 }]);
const curves = [...loadCurves(view, steps, ["a → b", "b → a"]), ...callCurves(view, seconds)];
return [...curves.map((plot) => [plot.picture(), csvOf(plot.rows())]),
  [dotsPicture(view, points, new Set()), csvOf(dotRows(view, points))]];
"""


def point(at, took_s, ok=True):
    return at, took_s, "ok" if ok else "failed", "client", "GET", ""


def as_in_the_page(figures):
    return {
        "requests": figures.requests,
        "errors": figures.failed,
        "rate_per_s": pytest.approx(figures.rate_per_s, abs=1e-5),
        **{name: getattr(figures, name) for name in ("p50_s", "p95_s", "p99_s")},
    }


@pytest.mark.parametrize("seed", range(3))
def test_the_page_computes_what_python_computes(node_js, seed):
    """Times are binary fractions, so that many calls begin or end exactly at an edge."""
    rng, samples = random.Random(seed), []
    for tick in range(60 * 16):
        took_s = rng.choice((rng.randrange(1, 200) / 512, rng.randrange(1, 30) / 16, 0.25))
        samples.append(Sample(traffic=0, at=tick / 16, took_s=took_s, ok=rng.random() < 0.8))
    spans = [(at + rng.randrange(8) / 4, at + 4 + rng.randrange(8) / 4) for at in range(5, 55, 10)]
    faults = [
        FaultEffect(step=step, what="cut", at=at, ended=ended, unit="packet", matched=1, hits=1)
        for step, (at, ended) in enumerate(spans)
    ]
    result = result_of(samples, faults=tuple(faults))
    ((*_, requests),), (traffic,) = result.sources(), result.traffic
    given = (
        [point(sample.at, sample.took_s, sample.ok) for sample in samples],
        [{"from": at, "until": ended} for at, ended in spans],
        [dict(zip(("from", "until"), requests.span, strict=True))],
    )
    periods, seconds = evaluate(node_js, "figures periods", FIGURES, given)
    expected = [
        traffic.faults[0].before,
        *(each for one in traffic.faults for each in (one.during, one.after)),
    ]
    assert periods == [*map(as_in_the_page, expected)]
    for second, interval in zip(seconds[:60], [*requests.intervals()][:60], strict=True):
        assert second == {
            **as_in_the_page(interval.sent),
            "from": interval.start,
            "until": interval.start + 1,
        }


def test_a_table_has_every_period_one_unit_in_a_column_and_each_call_where_it_belongs(node_js):
    faults = [
        {"from": at, "until": at + 5, "number": n, "text": "cut"} for n, at in enumerate(range(10, 90, 10), 1)
    ]
    faults += [
        {"from": 82, "until": 83, "number": 9, "text": "kill"},
        {"from": 95, "until": 95.1, "number": 10, "text": "blip"},
    ]
    points = [point(9.9, 3, ok=False), point(15, 0.0004), point(81.9, 0.2, ok=False)]
    rows = evaluate(node_js, "scale periods sheets", SHEET, (points, faults))
    assert len(rows) == 21
    assert [(row["Faults"], row["Failed"], row["Median"]) for row in rows if row["Calls"] != "0"] == [
        ("1 cut", "1", "3000 ms"),
        ("none", "0", "0.4 ms"),
        ("8 cut; 9 kill", "1", "200 ms"),
    ]
    assert [row["there"] for row in (*rows[:2], rows[-2])] == ["0.00004 Mbit/s", "2 Mbit/s", "–"]


def test_a_period_with_a_closed_port_does_not_say_that_no_call_failed(node_js):
    kill = {"from": 5, "until": 9, "number": 1, "text": "kill"}
    given = [point(1, 0.1), point(5.1, 0.1), point(20, 0.1)], [kill], [{"from": 6, "until": 8}]
    rows = evaluate(node_js, "scale periods sheets", SHEET, given)
    assert [row["Failed"] for row in rows] == ["0", "port closed", "0"]


def test_the_ticks_of_a_log_scale_stand_at_their_values(node_js):
    program = "const { y, ticks } = logScale(0.002, 1, 138); return ticks.map((tick) => [tick, y(tick)]);"
    assert evaluate(node_js, "scale", program) == [[0.001, 129], [0.01, 89], [0.1, 49], [1, 9]]


def test_saved_plots_are_whole_and_their_numbers_are_safe(node_js):
    source = f'=1+1, "{EVIL}"\x01'
    points = [point(tick / 10, 0.01 if tick < 100 else 2, ok=tick < 190) for tick in range(200)]
    saved = evaluate(node_js, "scale figures curves dots csv", SAVED, (points, source))
    wanted = [
        {"a → b", "2 Mbit/s"},
        {"dropped", "3 /s"},
        {"p99", "10 ms"},
        {"answered"},
        {"10 failed", "2 s"},
    ]
    for (picture, _), words in zip(saved, wanted, strict=True):
        root = ET.fromstring(picture)
        texts = {text.text for text in root.iterfind(".//{http://www.w3.org/2000/svg}text")}
        assert texts >= {"Time (s)", "10 s", "Computing is not counted.", *words}
        assert any(text.startswith("Fault 1, 5.0 s to 9.0 s") and EVIL in text for text in texts if text)
        assert "var(" not in picture
        assert '"--' not in picture
    throughput, _, percentiles, rate, dots = ([*csv.DictReader(io.StringIO(text))] for _, text in saved)
    assert [(row["direction"], row["throughput_bit_per_s"]) for row in throughput] == [
        ("a -> b", "8000"),
        ("b -> a", "2000000"),
    ]
    assert [percentiles[second]["p99_s"] for second in (0, 19)] == ["0.01", "2"]
    assert (rate[0]["rate_per_s"], rate[19]["errors"], len(dots)) == ("10", "10", 200)
    assert {row["source"] for row in (*throughput, *dots)} == {f"'{source[:-1]}"}
