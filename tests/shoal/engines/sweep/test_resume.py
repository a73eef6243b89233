"""The same command resumes a sweep, and no other command changes its folder."""

import json
import os
import random
import signal
import subprocess
import sys
from pathlib import Path

import click
import pytest

from shoal.cluster.locks import try_command_lock
from shoal.scenario.results.result import Result
from tests.shoal.engines.sweep.sweeps import SCENARIO, TABLES, contents, rows, run, tables_in
from tests.support.waiting import TIMEOUT_S

SWEEP = "sim eval.yaml --vary every=250ms --keep results"
LIVE = SWEEP.replace("sim", "play")


def test_a_higher_repeat_plays_only_what_is_missing(played):
    run(SWEEP)
    first = Path("results/runs.csv").read_text()
    Path("eval.yaml").write_text(f"# a comment changes no run\n{SCENARIO}")
    assert run(f"{SWEEP} --repeat 2").return_value == 0
    assert run(SWEEP).return_value == 0
    assert played == [1, 1, 2, 2]
    assert Path("results/runs.csv").read_text().startswith(first)
    assert len(rows()) == 4


def test_a_kill_at_any_byte_of_a_run_leaves_no_trace_after_the_resume(played):
    run(f"{SWEEP} --vary delay=10ms --repeat 1")
    before = {table: Path(f"results/{table}.csv").stat().st_size for table in TABLES}
    run(f"{SWEEP} --vary delay=10ms --repeat 2")
    whole, order, rng = tables_in("results"), [*TABLES[1:], "runs"], random.Random(1)
    for place, torn in enumerate(order):
        file = Path(f"results/{torn}.csv")
        os.truncate(file, rng.randrange(before[torn] + 1, file.stat().st_size))
        for unwritten in order[place + 1 :]:
            os.truncate(f"results/{unwritten}.csv", before[unwritten])
        assert run(f"{SWEEP} --vary delay=10ms --repeat 2").return_value == 0
        assert tables_in("results") == whole
    assert played == [1, 2, 2, 2, 2, 2]


@pytest.fixture
def _empty_live_runs(monkeypatch, without_plots):
    def play(scenario, _cluster, *, seed, **_):
        return Result(title=scenario.title, world="live", seed=seed)

    monkeypatch.setattr("shoal.engines.sweep.live_player.play", play)


def _edit(name, old, new):
    return lambda: Path(name).write_text(Path(name).read_text().replace(old, new))


@pytest.mark.parametrize(
    ("change", "options", "words"),
    [
        (_edit("eval.yaml", "lasts: 1s", "lasts: 2s"), "", "eval.yaml has changed"),
        (_edit("site/index.html", "old", "new"), "", "another version of site/index.html"),
        (_edit("results/runs.csv", "10ms", "0.01"), "", "runs.csv is not as Shoal wrote it"),
        (_edit("results/runs.csv", "false", "FALSE"), "", "runs.csv is not as Shoal wrote it"),
        (_edit("results/runs.csv", "passed", "fine"), "", "runs.csv is not as Shoal wrote it"),
        (_edit("results/seconds.csv", ",", ";"), "", "seconds.csv is not as Shoal wrote it"),
        (_edit("results/shoal-sweep.json", 'version":1', 'version":2'), "", "from a newer Shoal"),
        (Path("results/shoal-sweep.json").unlink, "", "has no sweep to resume"),
        (None, f"--python {sys.executable}", "another --python"),
        (None, "--seed 5", "begins with the seed 1"),
        (None, "--vary delay=20ms", "other values of --vary"),
    ],
)
@pytest.mark.usefixtures("_empty_live_runs")
def test_another_sweep_is_refused_and_changes_nothing(change, options, words):
    Path("site").mkdir()
    Path("site/index.html").write_text("old")
    Path("eval.yaml").write_text(SCENARIO.replace("image: nginx", "image: nginx, files: site"))
    command = f"{LIVE} --vary delay=10ms"
    assert run(f"{command} --repeat 1").return_value == 0
    if change:
        change()
    before = contents("results")
    done = run(f"{command} --repeat 2 {options}")
    assert (done.return_value, contents("results")) == (2, before)
    assert words in done.stderr


@pytest.mark.usefixtures("_empty_live_runs")
def test_another_engine_is_refused():
    run(LIVE)
    assert "the sweep in results was played live" in run(SWEEP).stderr


@pytest.mark.usefixtures("_empty_live_runs")
def test_the_results_may_lie_in_a_mounted_folder():
    Path("eval.yaml").write_text(SCENARIO.replace("image: nginx", "image: nginx, files: ."))
    Path("j.xml").write_text("of an earlier run")
    for repeat in (1, 2):
        assert run(f"{LIVE} --vary delay=10ms --repeat {repeat} --junit j.xml").return_value == 0
        Path("plot.py").touch()


def test_neither_a_second_sweep_nor_a_single_run_can_write_to_the_folder(played):
    run(f"{SWEEP} --vary delay=10ms --repeat 1")
    with try_command_lock(Path("results")):
        assert "another sweep is writing" in run(f"{SWEEP} --vary delay=10ms --repeat 2").stderr
    with pytest.raises(click.BadParameter, match="is not empty"):
        run(f"{SWEEP} --vary delay=10ms")
    assert played == [1]


@pytest.mark.slow
@pytest.mark.long
def test_ctrl_c_keeps_the_finished_runs_and_the_resume_gives_the_rows_of_one_go(played):
    words = f"shoal {SWEEP} --repeat 5000 --json".split()
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(words, start_new_session=True, **pipes) as sweep:
        next(line for line in sweep.stderr if line.startswith("[2/"))
        os.killpg(sweep.pid, signal.SIGINT)
        try:
            output, errors = sweep.communicate(timeout=TIMEOUT_S)
        finally:
            sweep.kill()
    assert sweep.returncode == 130, errors
    assert "Traceback" not in errors
    assert json.loads(output)["verdict"] == "undecided"
    assert {row["verdict"] for row in rows()} == {"passed"}
    assert "<svg" in Path("results/report.html").read_text()

    repeat = int(rows()[-1]["repeat"]) + 1
    assert run(f"{SWEEP} --repeat {repeat}").return_value == 0
    run(f"{SWEEP}-at-once --repeat {repeat}")
    assert tables_in("results") == tables_in("results-at-once")


@pytest.mark.slow
@pytest.mark.long
def test_a_script_with_threads_needs_no_guard_of_its_main_module():
    Path("script.py").write_text(
        "import threading, shoal\n"
        "threading.Thread(target=threading.Event().wait, daemon=True).start()\n"
        "print(len(shoal.sweep('eval.yaml', vary={'every': '250ms'}).runs))\n"
    )
    done = subprocess.run(
        [sys.executable, "script.py"], capture_output=True, text=True, timeout=TIMEOUT_S, check=True
    )
    assert done.stdout == "2\n"
    assert done.stderr.count("passed") == 2
