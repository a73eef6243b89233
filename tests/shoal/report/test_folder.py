"""`--keep` leaves the logs, the history, the verdict and the report of a run in a folder."""

import json

import pytest
from click.testing import CliRunner

from shoal.cli.commands import play, sim
from shoal.report.folder import write_run_folder
from shoal.scenario.files.load import parse
from shoal.scenario.results.result import Line, Result
from shoal.system.masking.private_folder import PrivateFolder
from shoal.testbed.transcript import ContainerLogGap, ContainerOutput

pytestmark = pytest.mark.slow

SCENARIO = """
title: Kept
nodes: 2
containers:
  writer:
    on: node-2
    image: alpine
    command:
      - sh
      - -c
      - |
        echo '{"begin": 1, "function": "write", "argument": 7}'
        echo '{"end": 1}'
        echo PANIC; sleep 1000
timeline: [{at: 2s, do: kill, node: node-2}]
judge: [{printed: PANIC, at_most: 0}, {model: register}]
"""


@pytest.mark.parametrize(
    ("command", "more"),
    [
        (sim, []),
        pytest.param(sim, ["--seeds", "1"], marks=pytest.mark.long),
        pytest.param(play, [], marks=pytest.mark.long),
    ],
)
def test_the_folder_has_the_log_of_a_dead_host(command, more, tmp_path, tmp_path_factory, monkeypatch):
    monkeypatch.setenv("SHOAL_HOME", str(tmp_path_factory.mktemp("lab")))
    (file := tmp_path / "it.yaml").write_text(SCENARIO)
    folder = tmp_path / "runs" / "first"
    ran = CliRunner().invoke(command.command, [str(file), "--keep", str(folder), *more])
    assert f"are in {folder}" in ran.output
    assert (folder / "logs" / "writer.log").read_text().endswith("s  PANIC\n")
    assert json.loads((folder / "verdict.json").read_text())["verdict"] == "failed"
    assert "FAILED: Kept" in (folder / "verdict.txt").read_text()
    assert "node-2 loses its power" in (folder / "events.log").read_text()
    (operation,) = map(json.loads, (folder / "history.jsonl").read_text().splitlines())
    assert (operation["function"], operation["argument"], operation["outcome"]) == ("write", 7, "ok")
    assert "PANIC" in (folder / "report.html").read_text()


@pytest.mark.parametrize(("name", "said"), [(".", "is not empty"), ("it.yaml/run", "cannot be used")])
def test_a_wrong_folder_is_refused_before_the_run(name, said, tmp_path):
    (file := tmp_path / "it.yaml").write_text(SCENARIO)
    ran = CliRunner().invoke(sim.command, [str(file), "--keep", str(tmp_path / name)])
    assert (ran.exit_code, said in ran.output) == (2, True)
    assert list(tmp_path.iterdir()) == [file]


def test_a_log_with_a_gap_says_so(tmp_path):
    printed = ContainerOutput(
        lines=(Line(at=1, who="../db", what="hello"),), gaps=(ContainerLogGap("../db", "it was too long"),)
    )
    write_run_folder(
        tmp_path,
        parse(SCENARIO),
        Result(title="Kept", world="live", seed=0),
        printed,
        "again",
        private=PrivateFolder(tmp_path),
    )
    (log,) = (tmp_path / "logs").iterdir()
    for file in (log, tmp_path / "verdict.txt"):
        assert "the log of ../db is incomplete: it was too long" in file.read_text()


def test_no_kept_file_has_a_raw_control_character(tmp_path):
    text = "\x1b]0;title\a\x9b2J"
    lines = (Line(at=1, who="db", what=text),)
    result = Result(title=text, world="live", seed=0, story=lines)
    write_run_folder(
        tmp_path, parse(SCENARIO), result, ContainerOutput(lines=lines), text, private=PrivateFolder(tmp_path)
    )
    for name in ("verdict.txt", "verdict.json", "events.log", "logs/db.log"):
        assert "\\u001b]0;title\\u0007\\u009b2J" in (tmp_path / name).read_text(), name
    assert json.loads((tmp_path / "verdict.json").read_text())["title"] == text
