"""A seed that fails is played again, and a run that does not repeat is reported with its first difference."""

import json

import pytest

import shoal
from shoal.course.grading import GradingJob, grade
from shoal.course.loading.load import LabFile
from shoal.engines.simulator.play import play
from shoal.judge.verdict import Line
from shoal.report.difference import first_difference
from shoal.scenario.files.load import parse
from tests.verdicts.test_front_ends import ECHO, LAB
from tests.verdicts.ways import CUT, PAIR, run_pytest, typed

pytestmark = pytest.mark.slow

# No shim can replace what a program takes from the C library itself.
ESCAPES = "from ctypes import *; b = c_uint64(); CDLL(None).getrandom(byref(b), 8, 0); luck = str(b.value)"
FOLLOWS = "import os; luck = os.urandom(8).hex()"
DIFFERS = "The same seed gave another run"
both = pytest.mark.parametrize(
    ("luck", "differs"), [(ESCAPES, True), (FOLLOWS, False)], ids=["escapes", "follows"]
)


@both
@pytest.mark.long
def test_a_scenario(luck, differs, tmp_path, jails):
    (tmp_path / "app").mkdir()
    (tmp_path / "app/main.py").write_text(f"{luck}\nprint('same')\nprint('luck', luck)\nprint('PANIC')")
    (file := tmp_path / "it.yaml").write_text(
        "title: It\nnodes: 1\nlasts: 1s\njudge: [{printed: PANIC, at_most: 0}]\n"
        "containers: {app: {on: node-1, image: python, files: app, command: [python, main.py]}}"
    )
    word, text = typed("sim", file)
    assert 'app printed "PANIC"' in text
    assert (word, DIFFERS in text) == ("failed", differs)
    told = shoal.play(file).replay_differs.splitlines()[1:3]
    assert ["app  luck " in line for line in told] == [True, True] * differs


@both
def test_a_maelstrom_node(luck, differs, tmp_path):
    (program := tmp_path / "main.py").write_text(luck + ECHO.replace('asked["body"]["echo"]', "luck"))
    word, text = typed("maelstrom", "test", "-w", "echo", "--bin", program, "--time-limit", 1, "--json")
    assert (word, DIFFERS in json.loads(text)["replay_differs"]) == ("failed", differs)


@both
def test_a_grade(luck, differs):
    program = luck + ECHO.replace('asked["body"]["echo"]', "luck")
    found = grade(GradingJob(LabFile("own", LAB), "ada", (0,), {"main.py": program.encode()}))
    assert (found.verdict.word, DIFFERS in "".join(found.remarks)) == ("failed", differs)


@both
@pytest.mark.long
def test_a_test(luck, differs, tmp_path):
    source = FOLLOWS if differs else "luck = str(swarm.random.random())"  # the test itself has no shim
    test = f"def test_it(swarm): {source}; swarm.run('app', 'echo', luck); swarm.sleep(1); assert 0"
    word, output = run_pytest(tmp_path, test)
    assert (word, DIFFERS in output) == ("failed", differs)


def test_the_difference_is_shown_also_late_in_a_long_line_and_at_the_end():
    left_line, right_line = (Line(at=1.0, who="app", what="x" * 999 + end) for end in ("left", "right"))
    assert first_difference([left_line], [left_line]) == ""
    assert "xleft\n" in first_difference([left_line], [right_line])
    assert "second run: (it has ended)" in first_difference([left_line, left_line], [left_line])


def test_a_longer_deployment_does_not_make_its_earlier_lines_differ():
    def deployment(took_s, choice):
        return [Line(at=-took_s, who="db", what="starting"), Line(at=-0.5, who="db", what=choice)]

    assert "db  heads\n" in first_difference(deployment(2.0, "heads"), deployment(2.1, "tails"))
    assert "-2.100000 s" in first_difference(deployment(2.0, "heads"), deployment(2.1, "heads"))


def test_what_a_seed_plays_does_not_depend_on_the_description_of_a_step(monkeypatch):
    scenario = parse(f"title: It\nnodes: 2\n{PAIR}{CUT}")
    (before,) = play(scenario, 5).result.steps
    monkeypatch.setattr("shoal.scenario.schema.descriptions.span", lambda _: "a while")
    (after,) = play(scenario, 5).result.steps
    assert after.what != before.what
    assert after.began == before.began > 0
