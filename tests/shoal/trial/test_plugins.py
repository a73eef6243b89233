"""Shoal's plugin in a real pytest: it times and selects tests, and changes nothing else."""

import ast
import asyncio
import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest
from shoal.trial.stage.pytest_link import parse_timeline, temporary_pytest_link

from shoal.trial.live.views import Views
from shoal.trial.stage import inside_pytest, pytest_link
from shoal.trial.stage.stage import REAL_FOLDERS

TESTS = """
import os, time, pytest

@pytest.fixture
def slow():
    time.sleep(0.05)
    yield
    time.sleep(0.05)

def test_one(slow):
    assert "SHOAL_TRY_TESTS" not in os.environ or os.environ["PYTHONPATH"] == "."

@pytest.mark.parametrize("word", ["a b"])
def test_two(word):
    pytest.skip()
"""
ONE, TWO = "test_a.py::test_one", "test_a.py::test_two[a b]"
PYTEST = f"{sys.executable} -m pytest -q -p no:shoal"


@pytest.fixture
def run(tmp_path, monkeypatch):
    (tmp_path / "test_a.py").write_text(TESTS)
    (tmp_path / "test_b.py").write_text("def test_three(): pass")
    monkeypatch.delenv("PYTEST_DISABLE_PLUGIN_AUTOLOAD", raising=False)

    def run_line(line, *only, place=REAL_FOLDERS):
        with temporary_pytest_link(place.root) as link:
            asyncio.run(link.begin_run(None, (), only))
            variables, began = asyncio.run(link.variables_of_command(None, "")), time.monotonic()
            subprocess.run(
                [*place.prefix, "sh", "-ec", line], cwd=tmp_path, env=os.environ | variables, check=True
            )
            return asyncio.run(link.end_run(None, (), began))

    return run_line


@pytest.mark.slow
def test_each_phase_of_each_test_is_timed(run):
    one, two, _ = run(PYTEST).tests
    assert [(test.name, test.has_passed) for test in (one, two)] == [(ONE, True), (TWO, False)]
    assert 0 < one.began <= one.body_began - 0.05 <= one.body_ended - 0.05 <= one.ended - 0.1


@pytest.mark.slow
def test_a_script_goes_on_after_a_session_without_a_selected_test(run):
    timeline = run(f"{PYTEST} test_b.py; {PYTEST} test_a.py", ONE)
    assert [test.name for test in timeline.tests] == [ONE]


@pytest.mark.slow
@pytest.mark.parametrize(
    "line", [f"PYTHONPATH=. {PYTEST}", f"{sys.executable} -c pass"], ids=["path", "other"]
)
def test_a_command_that_does_not_load_the_plugin_works_as_before(run, line):
    assert not run(line, ONE).tests


def test_a_container_keeps_its_own_path_and_gets_nothing_between_runs():
    with temporary_pytest_link() as link:
        assert link.container_variables(["PYTHONPATH=/app"]) == {}
        asyncio.run(link.begin_run(None, (), ()))
        assert link.container_variables(["PYTHONPATH=/app"])["PYTHONPATH"].startswith("/app:/")
        assert link.container_variables(["A"])["PYTHONPATH"].startswith("/")


def test_sessions_side_by_side_and_broken_lines_give_no_timeline():
    test = {"name": "a", "began": 1, "body_began": 1, "body_ended": 2, "ended": 2, "has_passed": True}
    line = json.dumps({"began": 0, "ended": 3, "tests": [test]}).encode()
    counts = [len(parse_timeline(lines, 0).tests) for lines in ([line], [line, line], [line, line[:9]])]
    assert counts == [1, 0, 0]


def test_the_plugin_suits_an_old_python_and_has_the_names_of_the_link():
    source = Path(inside_pytest.__file__).read_text()
    ast.parse(source, feature_version=(3, 6))
    assert "__future__" not in source
    assert (inside_pytest.VARIABLE, inside_pytest.TIMES_FILE) == (
        pytest_link.VARIABLE,
        pytest_link.TIMES_FILE,
    )


@pytest.mark.slow
@pytest.mark.usefixtures("crun")
def test_the_plugin_works_in_the_view_of_a_further_copy(run, tmp_path, tmp_path_factory):
    views, clusters = Views(tmp_path, tmp_path), tmp_path_factory.mktemp("clusters")
    views.take_snapshot(clusters / "first")
    with views.open_view(clusters / "second", []) as (place, _):
        assert [test.name for test in run(PYTEST, ONE, place=place).tests] == [ONE]
