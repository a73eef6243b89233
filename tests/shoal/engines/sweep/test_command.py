"""`--repeat` and `vary` give a row for each run, and a command that plays it again."""

import json
import os
import xml.etree.ElementTree as ElementTree
from pathlib import Path

import click
import pytest

import shoal
from shoal.engines.progress import Progress
from shoal.engines.sweep import simulator_player
from shoal.engines.sweep.plan import PlannedRun, SweepRequest
from shoal.engines.sweep.progress import SweepProgress
from shoal.node.errors import Failed
from shoal.scenario.files.grid import Grid
from shoal.scenario.files.load import ScenarioError
from tests.shoal.engines.sweep.sweeps import SCENARIO, TABLES, rows, run

pytestmark = pytest.mark.usefixtures("played")
FAILS_WITH_DELAY = SCENARIO.replace('"${every}"}', '"${every}", latency: {p50: 5ms}}')


def test_each_point_is_played_once_before_any_twice_and_measures_its_own_values():
    done = run("sim eval.yaml --repeat 2 --keep results")
    assert done.return_value == 0
    runs = rows()
    assert [(row["repeat"], row["seed"]) for row in runs] == [("1", "1")] * 4 + [("2", "2")] * 4
    assert len({(row["delay"], row["every"], row["repeat"]) for row in runs}) == 8
    for row in runs:
        assert float(row["p50_s"]) == pytest.approx(float(row["delay_s"]), abs=0.001)
        assert int(row["requests"]) == pytest.approx(1 / float(row["every_s"]), abs=1)
    assert len(rows("requests")) == sum(int(row["requests"]) for row in runs)
    assert Path("results/runs/delay=10ms,every=250ms/repeat-2/logs/web.log").exists()
    assert "[7/8] delay=10ms, every=100ms, repeat 2: passed, about " in done.stderr
    assert done.stdout.endswith("PASSED: eval.yaml (8 runs)\n")


def test_a_failure_does_not_stop_the_sweep_and_its_command_plays_the_same_run():
    Path("eval.yaml").write_text(FAILS_WITH_DELAY)
    done = run("sim eval.yaml --vary delay=10ms,0ms --vary every=250ms --seed 7 --json --junit j.xml")
    sweep = json.loads(done.stdout)
    assert done.return_value == 1
    assert [row["verdict"] for row in sweep["runs"]] == ["failed", "passed"]
    assert [len(suite.findall("*/failure")) for suite in ElementTree.parse("j.xml").getroot()] == [1, 0]
    again = sweep["failures"][0]["again"]
    assert again.endswith("sim eval.yaml --vary delay=10ms --vary every=250ms --seed 7")

    alone = run(f"{again[again.index('sim') :]} --keep alone")
    assert alone.return_value == 1
    assert again in alone.stdout
    assert float(rows(folder="alone")[0]["p99_s"]) == sweep["runs"][0]["p99_s"]


def test_a_scenario_from_a_pipe_is_still_played():
    reader, writer = os.pipe()
    os.write(writer, b"nodes: 1\ncontainers: {box: {on: node-1}}\n")
    os.close(writer)
    try:
        assert run(f"sim /dev/fd/{reader}").return_value == 0
    finally:
        os.close(reader)


def test_without_keep_it_prints_the_table_and_leaves_no_file():
    done = run("sim eval.yaml --vary every=250ms")
    assert "p95" in done.stdout
    assert "Add --keep FOLDER" in done.stdout
    assert [path.name for path in Path().iterdir()] == ["eval.yaml"]


@pytest.mark.parametrize(
    ("command", "words"),
    [
        ("sim eval.yaml --seeds 3", "--seeds does not work in a sweep.* --vary delay=0ms --vary every=100ms"),
        ("sim eval.yaml --repeat 2 --stop-at 0s", "--stop-at does not work in a sweep.*leave out --repeat"),
        ("play eval.yaml --budget 1m", "--budget does not work in a sweep"),
        ("sim eval.yaml --random-latencies", "leave out --random-latencies"),
        ("sim eval.yaml --vary dely=1ms", 'varies no "dely".*delay'),
        ("sim eval.yaml --vary delay", "write NAME=VALUE"),
        ("play eval.yaml --vary delay=0ms --vary every=1s --on tls://x", "add --repeat"),
    ],
)
def test_an_option_that_cannot_work_is_refused_by_name(command, words):
    with pytest.raises(click.UsageError, match=words):
        run(command)


@pytest.mark.parametrize(
    ("options", "words"),
    [
        ("--repeat 25001", "at most 100,000 runs, and this one has 100,004"),
        ("--vary every=1s,soon", "every=soon"),
    ],
)
def test_a_wrong_sweep_is_refused_before_its_first_run(options, words, played):
    done = run(f"sim eval.yaml {options} --keep results")
    assert (done.return_value, played, Path("results").exists()) == (2, [], False)
    assert words in done.stderr


def test_a_crash_of_shoal_costs_one_row_and_a_resume_fills_it(monkeypatch, played):
    real = simulator_player.play
    with monkeypatch.context() as patch:
        patch.setattr(
            simulator_player,
            "play",
            lambda scenario, seed, **more: real(scenario, seed, **more) if seed != 2 else 1 / 0,
        )
        done = run("sim eval.yaml --vary every=250ms --vary delay=10ms --repeat 3 --keep results")
    assert done.return_value == 3
    assert [row["verdict"] for row in rows()] == ["passed", "undecided", "passed"]
    assert "give the same command again" in done.stdout
    assert "Traceback" in Path("results/runs/delay=10ms,every=250ms/repeat-2/crash.txt").read_text()

    assert (
        run("sim eval.yaml --vary every=250ms --vary delay=10ms --repeat 3 --keep results").return_value == 0
    )
    assert played == [1, 2, 3, 2]


def test_a_run_that_kills_its_worker_does_not_lose_the_others(monkeypatch):
    def play_seeds(play, jobs):
        for job in jobs:
            if job.blank.seed == 2:
                raise Failed("a process was killed")
            yield play(job)

    monkeypatch.setattr(simulator_player, "play_seeds", play_seeds)
    run("sim eval.yaml --vary every=250ms --vary delay=10ms --repeat 3 --keep results")
    assert [row["distortion"] for row in rows()] == ["", "a process was killed", ""]


def test_a_search_keeps_the_measurements_of_every_seed_beside_its_reported_run(monkeypatch):
    monkeypatch.setattr(
        "shoal.engines.simulator.explore.play_seeds", lambda play, seeds, *_: map(play, seeds)
    )
    assert (
        run("sim eval.yaml --vary every=250ms --vary delay=0ms --seeds 4-5 --keep results").return_value == 0
    )
    assert [row["seed"] for row in rows()] == ["4", "5"]
    assert {row["seed"] for row in rows("requests")} == {"4", "5"}
    assert json.loads(Path("results/seeds/4/verdict.json").read_text())["samples"]
    assert json.loads(Path("results/verdict.json").read_text())["seed"] == 5


def test_python_gets_the_rows_of_the_files_from_a_sweep_and_from_a_run():
    point = {"delay": "10ms", "every": "250ms"}
    sweep = shoal.sweep("eval.yaml", repeat=2, vary=point)
    assert sweep.passed
    assert [row["seed"] for row in sweep.runs] == [1, 2]
    alone = shoal.tables(shoal.play("eval.yaml", seed=1, vary=point))
    for table in TABLES:
        of_sweep, of_run = ([*getattr(tables, table)] for tables in (sweep, alone))
        assert of_run
        assert all(row.items() <= same.items() for row, same in zip(of_run, of_sweep, strict=False))
    requests = shoal.sweep("eval.yaml", vary=point).requests  # they outlive the object that gave them
    assert len([*requests]) == alone.runs[0]["requests"]
    with pytest.raises(ScenarioError, match=r"shoal\.sweep\(\)"):
        shoal.play("eval.yaml")


def test_a_name_that_needs_a_new_cluster_changes_as_rarely_as_can_be():
    request = SweepRequest(file=Path(), grid=Grid({"loss": ("0", "1"), "hosts": ("3", "5")}), repeat=2)
    assert "".join(run.point["hosts"] for run in request.runs({"hosts"})) == "33555533"


def test_the_time_left_follows_from_the_runs_of_this_command():
    lines, times = [], iter([0, 60, 120])
    progress = SweepProgress(Progress(lines.append, lines.append), 10, 100, lambda: next(times))
    for _ in range(2):
        progress.show_run(PlannedRun({"loss": "5%"}, 1, 1), {"verdict": "passed"})
    assert lines[-1] == "[12/110] loss=5%, repeat 1: passed, about 1 h 38 min left"
