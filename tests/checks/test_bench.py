"""The verdicts of `make bench` follow from the rounds, and a failure loses only its own rows."""

import itertools
import multiprocessing
import os
import re
from collections import Counter
from contextlib import nullcontext
from dataclasses import replace

import pytest

from tests.checks.markdown import sections
from tests.checks.test_tidy import ROOT, errors_in_text
from tests.support.waiting import TIMEOUT_S
from tests.tools.bench import __main__ as bench
from tests.tools.bench import page, rounds
from tests.tools.bench.figures import ROUNDS_MAX, ROUNDS_MIN, Benchmark, Measured, Row, median_interval
from tests.tools.bench.sections import SECTIONS

HALF = Row("time", "s", most=0.5)
HALVING = Benchmark("halving", nullcontext, (HALF,))


@pytest.mark.parametrize(
    ("checkout", "release", "verdict"),
    [
        ([1, 2, 4] * 2, [2, 5, 10] * 2, "ok"),  # the machine slows down, and each round keeps its ratio
        ([4] * 5, [10] * 5, "unclear"),
        ([4] * 8 + [60], [10] * 9, "unclear"),
        ([4] * 9 + [60], [10] * 10, "ok"),
        ([6] * 8 + [4], [10] * 9, "unclear"),
        ([6] * 9 + [4], [10] * 10, "MISSED"),
        ([6], [10], "MISSED"),
        ([0, 4, 4], [10, 10, 10], "not measured"),
        ([], [], "not measured"),
    ],
)
def test_a_row_is_ok_only_if_its_whole_interval_meets_the_target(checkout, release, verdict):
    assert HALF.verdict(Measured({"checkout": checkout, "release": release})) == verdict


@pytest.mark.parametrize(
    ("times", "budget_s", "played", "verdict"),
    [
        ([4], 300, ROUNDS_MIN, "ok"),
        ([6], 300, ROUNDS_MIN, "MISSED"),
        ([6] + [4] * 20, 300, 10, "ok"),
        ([4, 6], 300, ROUNDS_MAX, "unclear"),
        ([4], 0, ROUNDS_MIN, "ok"),
        ([4, 6], 0, ROUNDS_MIN, "unclear"),
    ],
)
def test_rounds_go_on_until_the_rows_are_decided_or_a_limit_is_reached(times, budget_s, played, verdict):
    ways = {"checkout": itertools.cycle(times).__next__, "release": lambda: 10}
    measured = rounds.in_turns(replace(HALVING, budget_s=budget_s), ways, None)
    assert (len(HALF.ratios(measured)), HALF.verdict(measured)) == (played, verdict)


def test_a_look_after_every_round_seldom_passes_a_row_that_just_misses_its_target():
    never_ok = {0: 1.0}  # the chance of each number of rounds that miss, if half of all rounds do
    for played in range(1, ROUNDS_MAX + 1):
        allowed = median_interval(list(range(played)))[0] if played >= ROUNDS_MIN else -1
        chances = Counter()
        for misses, chance in never_ok.items():
            chances.update({misses: chance / 2, misses + 1: chance / 2})
        never_ok = {misses: chance for misses, chance in chances.items() if misses > allowed}
    assert 1 - sum(never_ok.values()) < 0.06


def test_a_row_shows_its_ratio_interval_and_values():
    measured = Measured({"checkout": [1000, 3000, 8000], "release": [1000, 1000, 2000]})
    shown = "rate", "3", "1 to 4", "3", "at least 2", "unclear", "3,000 Hz", "1,000 Hz"
    assert Row("rate", "Hz", least=2).cells(measured) == shown


def test_long_names_the_benchmarks_that_take_hours(monkeypatch):
    monkeypatch.setattr("sys.argv", ["bench", "--brief", "frames", "long", "frames"])
    chosen = bench.arguments()
    assert (chosen.rounds, chosen.only) == (1, ["frames", *bench.LONG])


def test_the_order_of_the_ways_alternates():
    count = iter(range(1, 7)).__next__
    assert rounds.in_turns(HALVING, {"a": count, "b": count}, 3).figures == {"a": [1, 4, 5], "b": [2, 3, 6]}


def test_a_way_that_fails_in_a_later_round_loses_only_its_rows():
    ways = {"checkout": lambda: 1, "release": lambda: 4, "broken": iter([1]).__next__}
    measured = rounds.in_turns(HALVING, ways, None)
    assert [row.verdict(measured) for row in (HALF, Row("", "", "broken", most=1))] == ["ok", "not measured"]


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_a_benchmark_that_crashes_is_not_measured():
    crashing = Benchmark("crash", lambda: nullcontext({"checkout": lambda: os._exit(7)}), (HALF,))
    assert HALF.error(rounds.measure(crashing, 3)) == "its process exits with 7"


@pytest.mark.slow
@pytest.mark.filterwarnings("ignore:.*use of fork:DeprecationWarning")
def test_ways_that_share_a_core_run_at_the_same_time_and_fail_alone():
    both_run = multiprocessing.get_context("fork").Barrier(2)

    def meet():
        both_run.wait(TIMEOUT_S)
        (core,) = os.sched_getaffinity(0)
        return core + 1

    ways = {"checkout": meet, "release": meet, "broken": lambda: 1 / 0, "crashing": lambda: os._exit(7)}
    measured = rounds.in_turns(replace(HALVING, shares_core=True), ways, 3)
    assert HALF.ratios(measured) == [1, 1, 1]
    assert measured.errors == {"broken": "division by zero", "crashing": "its process exits with 7"}


def test_a_cost_without_a_baseline_takes_one_round():
    cost = Row("time", "s", baseline="")
    measured = rounds.in_turns(Benchmark("cost", nullcontext, (cost,)), {"checkout": lambda: 5}, None)
    assert cost.cells(measured) == ("time", "", "", "1", "", "", "5 s", "")


def test_a_run_without_figures_writes_the_same_headings_and_no_path(tmp_path):
    failed = Measured(errors={"": "cannot read '/tmp/a/b.log' [x](y)"})
    results = {benchmark.name: failed for section in SECTIONS for benchmark in section.benchmarks}
    text = page.page(SECTIONS, results, page.machine() | {"commits": "a"})
    (tmp_path / "page.md").write_text(text)
    assert list(sections(tmp_path / "page.md")) == list(sections(ROOT / "docs/reference/benchmarks.md"))
    assert list(errors_in_text("page.md", text)) == []
    assert "Verdicts: 0 ok, 0 MISSED, 0 unclear" in text
    assert "Not measured in `requests`: cannot read 'b.log' x(y)" in text


def test_a_resumed_run_measures_only_what_is_missing_and_names_each_commit(tmp_path, monkeypatch):
    def run(commit, result, *words):
        measured = []
        monkeypatch.setattr(bench, "measure", lambda benchmark, _: measured.append(benchmark.name) or result)
        monkeypatch.setattr(bench.versions, "last_source_commit", lambda: commit)
        monkeypatch.setattr("sys.argv", ["bench", *words])
        bench.main()
        return measured

    monkeypatch.setattr(os, "environ", dict(os.environ))
    monkeypatch.setattr(bench, "RESULTS", tmp_path / "latest.json")
    monkeypatch.setattr(bench, "DOCUMENT", tmp_path / "page.md")
    run("first", Measured({"checkout": [123], "release": [456]}), "grading")
    run("broken", Measured(errors={"": "no docker"}), "--resume", "up")
    assert set(run("last", Measured(), "--resume", "--docs")) == set(bench.DEFAULT) - {"grading"}
    assert "the source of first and last." in " ".join(bench.DOCUMENT.read_text().split())
    assert "| 123 CPU s | `grading` |" in bench.DOCUMENT.read_text()
    assert "456" not in bench.DOCUMENT.read_text(), "the manual does not compare with the release"


def test_the_links_of_the_generated_page_lead_somewhere():
    text = page.HEAD + "".join(section.method for section in SECTIONS)
    for file, anchor in re.findall(r"\]\(([^)#:]*)#?([\w-]*)\)", text):
        headings = sections(bench.DOCUMENT.parent / (file or bench.DOCUMENT.name))
        assert not anchor or anchor in headings, f"{file} has no #{anchor}"
