"""The table, the plots and the report of a sweep, from runs whose figures are known."""

import base64
import csv
import re
import xml.etree.ElementTree as ET

import pytest

from shoal.report import sweep_page
from shoal.report.sweep_page import write_sweep_page
from shoal.report.sweep_table import sweep_lines
from shoal.report.tables import Label, TableFolder, tables_of
from tests.support.measured import fault, open_loop, result_of

T_OF_THREE_RUNS = 4.303


def outage(start, lasts, took_s, **fields):
    samples = open_loop(lambda at: (took_s, not start <= at < start + lasts), rate=100, lasts=6)
    return result_of(samples, [fault(start)], world="simulated", **fields)


@pytest.fixture(scope="module")
def tables(tmp_path_factory):
    """Faults at different times, a distorted run at 1s, and a run that never recovers at 2s."""
    tables = TableFolder(tmp_path_factory.mktemp("sweep"), {"timeout": ["1s", "2s"]})
    for repeat, start in enumerate((1.1, 1.5, 1.87), 1):
        for timeout, lasts in (("1s", 1.0), ("2s", 99 if repeat == 2 else 2.0)):
            tables.append(tables_of(outage(start, lasts, repeat / 1000), Label({"timeout": timeout}, repeat)))
    tables.append(tables_of(outage(1, 3, 0.5, distortions=("<late>",)), Label({"timeout": "1s"}, 4)))
    return tables


@pytest.fixture(scope="module")
def page(tables):
    write_sweep_page(tables, "Failover")
    return (tables.folder / "report.html").read_text()


def numbers_of(tables, name):
    with (tables.folder / "plots" / f"{name}.csv").open(newline="") as file:
        return [*csv.DictReader(file)]


@pytest.mark.long
def test_the_terminal_has_each_point_with_its_interval(tables):
    heads, first, second, *notes = sweep_lines(tables.read("runs"), tables.varied)
    assert heads.split() == ["timeout", "runs", "rate", "errors", "p50", "p95", "p99", "recovery"]
    assert first.split()[:2] == ["1s", "3"]
    assert f"2.00 ± {T_OF_THREE_RUNS / 3**0.5:.2f} ms" in first
    assert second.endswith("never in 1 of 3")
    assert notes[1:] == [
        "left out as distorted: 1 run, marked in runs.csv",
        "on virtual time: computing is not counted",
    ]


@pytest.mark.long
def test_no_mean_has_a_distorted_run_or_hides_one_that_never_recovered(tables, page):
    first, second = numbers_of(tables, "recovery_s")
    assert (float(first["mean_recovery_s"]), first["runs_with_value"]) == (pytest.approx(1, abs=0.02), "3")
    assert (second["mean_recovery_s"], second["runs_not_recovered"]) == ("", "1")
    assert "× 1 of 3" in page
    assert "&lt;late&gt;" in page


@pytest.mark.long
@pytest.mark.usefixtures("page")
def test_the_runs_line_up_at_the_true_start_of_their_faults(tables):
    rows = [row for row in numbers_of(tables, "rate_per_s-over-time") if row["timeout"] == "1s"]
    assert len(rows) > 20
    for row in rows:
        expected = 0 if 0 <= float(row["since_fault_s"]) < 1 else 100
        assert float(row["mean_rate_per_s"]) == pytest.approx(expected, abs=5)


@pytest.mark.long
def test_each_plot_can_be_saved_and_says_that_computing_is_not_counted(tables, page):
    links = re.findall(r'href="data:[^,]+,([^"]+)" download="([^"]+)"', page)
    saved = {name: base64.b64decode(data).decode() for data, name in links}
    assert saved == {file.name: file.read_text() for file in (tables.folder / "plots").iterdir()}
    assert len(saved) == 2 * 10
    for name, text in saved.items():
        shown = "".join(ET.fromstring(text).itertext()) if name.endswith(".svg") else text
        assert "computing is not counted" in shown
    assert not re.search(r'(src|href)="(?!data:|#)', page)


@pytest.mark.long
@pytest.mark.parametrize(
    ("values", "steps"),
    [(["0.1%", "1%", "10%"], (1, 1)), (["0", "1ms", "3ms"], (1, 2)), (["a$b$", "<i>", "3"], (1, 1))],
)
def test_an_axis_follows_the_quantities_and_a_limit_is_named(tmp_path, monkeypatch, values, steps):
    monkeypatch.setattr(sweep_page, "BY_VALUE_MAX", 1)
    tables = TableFolder(tmp_path, {"x": values})
    for number, value in enumerate(values):
        result = result_of([], names=(), figures={"speed": 10.0**number, "other": 1.0})
        tables.append(tables_of(result, Label({"x": value})))
    write_sweep_page(tables, "Speed")
    drawn = ET.parse(tmp_path / "plots" / "speed.svg").findall(".//{*}text")
    texts = {text.text: text for text in reversed(drawn)}  # the vertical axis, which comes later, has a 0 too
    first, second, third = (float(texts[value].get("x")) for value in values)
    assert (third - second) / (second - first) == pytest.approx(steps[1] / steps[0], rel=0.01)
    assert "One run, so no interval." in texts
    assert "leaves out 1 more plot" in (tmp_path / "report.html").read_text()
