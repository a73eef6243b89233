"""The verdicts of `make bench` follow from the rounds, and a failure loses only its own rows."""

import os
from contextlib import nullcontext

import pytest

from tests.checks.markdown import sections
from tests.checks.test_tidy import ROOT, errors_in_text
from tests.tools.bench import __main__ as bench
from tests.tools.bench import page, rounds
from tests.tools.bench.figures import Benchmark, Measured, Row
from tests.tools.bench.sections import SECTIONS

HALF = Row("time", "s", most=0.5)


@pytest.mark.parametrize(
    ("checkout", "release", "verdict"),
    [
        ([1, 2, 4], [2, 5, 10], "ok"),  # the machine slows down, and each round keeps its ratio
        ([4, 4, 6], [10, 10, 10], "unclear"),
        ([6, 6, 4], [10, 10, 10], "unclear"),
        ([6, 6, 6], [10, 10, 10], "MISSED"),
        ([4, 4], [10, 10], "unclear"),
        ([0, 4, 4], [10, 10, 10], "not measured"),
        ([], [], "not measured"),
    ],
)
def test_a_row_is_ok_only_if_all_of_enough_rounds_meet_the_target(checkout, release, verdict):
    assert HALF.verdict(Measured({"checkout": checkout, "release": release})) == verdict


def test_a_row_shows_its_ratio_spread_and_values():
    measured = Measured({"checkout": [1000, 3000, 8000], "release": [1000, 1000, 2000]})
    shown = "rate", "3", "1 to 4", "at least 2", "unclear", "3,000 Hz", "1,000 Hz"
    assert Row("rate", "Hz", least=2).cells(measured) == shown


def test_the_names_and_options_of_earlier_releases_work(monkeypatch):
    monkeypatch.setattr("sys.argv", ["bench", "--brief", "datapath", *bench.ALIASES])
    chosen = bench.arguments()
    assert (chosen.rounds, chosen.only[:2], chosen.only.count("frames")) == (1, ["frames", "up"], 1)


def test_the_order_of_the_ways_alternates():
    count = iter(range(1, 7)).__next__
    assert rounds.in_turns({"a": count, "b": count}, 3).figures == {"a": [1, 4, 5], "b": [2, 3, 6]}


def test_a_way_that_fails_in_a_later_round_loses_only_its_rows():
    ways = {"checkout": lambda: 1, "release": lambda: 4, "broken": iter([1]).__next__}
    measured = rounds.in_turns(ways, 3)
    assert [row.verdict(measured) for row in (HALF, Row("", "", "broken", most=1))] == ["ok", "not measured"]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_a_benchmark_that_crashes_is_not_measured():
    crashing = Benchmark("crash", lambda: nullcontext({"checkout": lambda: os._exit(7)}), (HALF,))
    assert HALF.error(rounds.measure(crashing, 3)) == "its process exits with 7"


def test_a_run_without_figures_writes_the_same_headings_and_no_path(tmp_path):
    failed = Measured(errors={"": "cannot read '/tmp/a/b.log' [x](y)"})
    results = {benchmark.name: failed for section in SECTIONS for benchmark in section.benchmarks}
    text = page.page(SECTIONS, results, page.machine() | {"minutes": "1", "options": ""})
    (tmp_path / "page.md").write_text(text)
    assert list(sections(tmp_path / "page.md")) == list(sections(ROOT / "docs/reference/benchmarks.md"))
    assert list(errors_in_text("page.md", text)) == []
    assert "Verdicts: 0 ok, 0 MISSED, 0 unclear" in text
    assert "Not measured in `requests`: cannot read 'b.log' x(y)" in text
