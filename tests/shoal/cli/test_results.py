"""Every command that tests something writes all its results, also after a signal or a failed write."""

import json
import os
import signal
import subprocess
import tempfile
from pathlib import Path

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from tests.shoal.course.maelstrom.runs import PROGRAMS
from tests.support.waiting import TIMEOUT_S

SCENARIO = """
title: One command
nodes: 1
containers: {box: {on: node-1}}
timeline: [{at: 0s, do: exec, container: box, command: ["%s"]}]
"""
FILES = "--junit run.xml --report run.html --keep kept"
ECHO = f"maelstrom test -w echo --bin {PROGRAMS}/echo.py --node-count 1 --time-limit 1"


@pytest.fixture(autouse=True)
def _in_folder_with_scenarios(monkeypatch):
    with tempfile.TemporaryDirectory(prefix="shoal-") as name:  # a short path, for sockets lie in it
        monkeypatch.chdir(name)
        monkeypatch.setenv("SHOAL_HOME", f"{name}/home")
        Path("fails.yaml").write_text(SCENARIO % "false")
        Path("passes.yaml").write_text(SCENARIO % "true")
        yield


def assert_files_say(word):
    assert json.loads(Path("kept/verdict.json").read_text())["verdict"] == word
    assert {"failed": "<failure", "undecided": "<error"}[word] in Path("run.xml").read_text()
    assert f'"verdict":"{word}"' in Path("run.html").read_text()


@pytest.mark.slow
@pytest.mark.parametrize(("number", "send"), [(signal.SIGINT, os.killpg), (signal.SIGTERM, os.kill)])
@pytest.mark.parametrize(
    "command",
    [
        pytest.param("sim fails.yaml", id="sim"),
        pytest.param(f"{ECHO} shout", id="maelstrom"),
        pytest.param("play fails.yaml", id="play", marks=[pytest.mark.long, pytest.mark.ignores_load]),
    ],
)
@pytest.mark.long
def test_a_search_keeps_its_failure_after_a_signal(command, number, send, jails):
    words = f"shoal {command} --budget 2m --keep-going --json {FILES}".split()
    pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.PIPE, "text": True}
    with subprocess.Popen(words, start_new_session=True, **pipes) as search:
        next(line for line in search.stderr if "has failed" in line)
        send(search.pid, number)
        try:
            output, errors = search.communicate(timeout=TIMEOUT_S)
        finally:
            search.kill()
    assert search.returncode == 130, errors
    assert "Traceback" not in errors
    assert json.loads(output)["search"]["failures"][0]["seeds"][0] == 0
    assert_files_say("failed")


@pytest.mark.parametrize(
    ("command", "interrupted", "word"),
    [
        ("sim passes.yaml", "shoal.engines.simulator.engine.SimulatorEngine.play_scenario", "undecided"),
        ("sim passes.yaml --seeds 9", "shoal.engines.simulator.engine.explore", "undecided"),
        (
            "sim fails.yaml",
            "shoal.engines.simulator.engine.SimulatorEngine.replay_to_confirm_failure",
            "failed",
        ),
        (
            "sim fails.yaml --shrink",
            "shoal.engines.simulator.engine.SimulatorEngine.shrink_scenario",
            "failed",
        ),
        ("play passes.yaml", "shoal.cluster.lifecycle.start", "undecided"),
        (ECHO, "shoal.cli.maelstrom_runs.play", "undecided"),
        (f"{ECHO} --seeds 9", "shoal.cli.maelstrom_runs.play_seeds", "undecided"),
        (f"{ECHO} --shrink shout", "shoal.course.maelstrom.seed_player.shrink", "failed"),
    ],
    ids=lambda text: text.rpartition(".")[2],
)
def test_an_interrupt_in_any_phase_gives_results_and_no_pass(monkeypatch, command, interrupted, word, jails):
    def interrupt(*arguments, **options):
        raise KeyboardInterrupt

    monkeypatch.setattr(interrupted, interrupt)
    done = CliRunner().invoke(shoal, f"{command} --json {FILES}".split())
    assert json.loads(done.stdout)["verdict"] == word
    assert_files_say(word)


@pytest.mark.parametrize(("file", "code"), [("passes.yaml", 2), ("fails.yaml", 1)])
def test_a_file_that_cannot_be_written_costs_no_other_result(file, code):
    Path("run.xml").symlink_to("absent/run.xml")
    done = CliRunner().invoke(shoal, f"sim {file} {FILES}".split(), standalone_mode=False)
    assert "run.xml cannot be written: No such file or directory" in done.stderr
    assert (done.return_value, Path("run.html").exists()) == (code, True)


@pytest.mark.parametrize("command", ["sim passes.yaml", "play passes.yaml", "try", "maelstrom test --bin x"])
def test_a_missing_folder_is_refused_before_the_run(command):
    done = CliRunner().invoke(shoal, f"{command} --junit absent/run.xml".split())
    assert (done.exit_code, "there is no folder absent" in done.stderr) == (2, True)
