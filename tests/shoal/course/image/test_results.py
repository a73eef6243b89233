"""The teacher's tests give the same points with unittest and pytest, and no submission stands in for them.

The reporters run in a real Python here, as they do in the guest.
"""

import json
import signal
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from shoal.course.checks.dead_containers import find_deaths
from shoal.course.guest.packages import write_reporters
from shoal.course.image import verdicts_of_tests
from shoal.course.image.folder_files import files_that_take_over
from shoal.course.image.reporters.reporter import PIPE_VARIABLE, SUBMITTED_VARIABLE, describe_error
from shoal.course.image.teacher_command import _deaths_around
from shoal.node.model.output_events import Ended, Named, Started
from shoal.testbed.transcript import ContainerOutputCollector

pytestmark = pytest.mark.slow
TESTS = """
import json, os, signal, time, unittest

class Store(unittest.TestCase):
    def test_right(self): self.assertEqual(json.dumps(1), "1")
    def test_right_too(self): pass
    def test_wrong(self): self.assertEqual(1 + 1, 3)
    def test_error(self): {}["PORT"]
    def test_one_part_wrong(self):
        for number in (1, 2):
            with self.subTest(number): self.assertEqual(number, 2)
    @unittest.skip("no reason to")
    def test_skipped(self): pass
    @unittest.expectedFailure
    def test_known_weakness(self): self.fail()
    def test_odd_answer(self): self.fail("\\ud800")
    def test_hangs(self):
        while True:
            try:
                os.kill(os.getpid(), signal.SIGUSR1)
                time.sleep(1)
            except Exception:
                pass

class Unready(unittest.TestCase):
    @classmethod
    def setUpClass(cls): raise OSError("no replica answers")
    def test_never_begins(self): pass

class Untidy(unittest.TestCase):
    def tearDown(self): raise OSError("no such container")
    def test_leaves_nothing(self): pass

class Zlast(unittest.TestCase):
    def test_a_ends_the_runner(self): os._exit(0)
    def test_comes_too_late(self): pass

if __name__ == "__main__":
    unittest.main()
"""
EXPECTED = {
    "test_right": ("passed", ""),
    "Store.test_right": ("passed", ""),
    "test_kv.py::Store::test_right_too": ("passed", ""),
    "test_known_weakness": ("passed", ""),
    "test_wrong": ("failed", "test_kv.py, line 7: def test_wrong(self): self.assertEqual(1 + 1, 3)"),
    "test_error": ("failed", "KeyError: 'PORT'"),
    "test_one_part_wrong": ("failed", ""),
    "test_odd_answer": ("failed", "\\ud800"),
    "test_hangs": ("failed", "has not ended in time"),
    "test_never_begins": ("failed", "no replica answers"),
    "test_leaves_nothing": ("failed", "no such container"),
    "Store": ("failed", ""),
    "test_skipped": ("undecided", "no reason to"),
    "test_a_ends_the_runner": ("undecided", "has not run to its end"),
    "test_comes_too_late": ("undecided", "has not run to its end"),
    "Zlast": ("undecided", "has not run to its end"),
    "test_righ": ("undecided", 'reported no test "test_righ"'),
}
RUNNERS = {
    "unittest": ("-m", "unittest", "test_kv"),
    "a script": ("test_kv.py",),
    "pytest": ("-m", "pytest", "-p", "shoal_reporters.for_pytest", "test_kv.py"),
}


def run(folder: Path, arguments, tests: str, submitted: dict[str, str]):
    """Return the reported tests, and the exit code."""
    (work := folder / "work").mkdir()
    for name, text in {"test_kv.py": tests, **submitted}.items():
        (work / name).write_text(text)
    write_reporters(folder)
    (folder / "shoal.pth").rename(folder / "sitecustomize.py")
    (folder / "submitted").write_text(json.dumps([str(work / name) for name in submitted]))
    (reports := folder / "reports").touch()
    environment = {
        "PYTHONPATH": str(folder),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        "PYTHONDONTWRITEBYTECODE": "1",
        PIPE_VARIABLE: str(reports),
        SUBMITTED_VARIABLE: str(folder / "submitted"),
    }
    done = subprocess.run([sys.executable, *arguments], cwd=work, env=environment, capture_output=True)
    assert done.returncode != -signal.SIGUSR1
    record = verdicts_of_tests.TestRecord()
    for line in map(msgspec.json.decode, reports.read_text().splitlines()):
        record.record(line["event"], line["test"], line["message"], 0.0)
    return list(record.cases.values()), done.returncode


def result_of(key: str, cases) -> tuple[str, str]:
    verdict = verdicts_of_tests.verdict_for_test(key, cases, "")
    return verdict.word, " ".join([*(finding.sentence for finding in verdict.findings), *verdict.undecided])


@pytest.mark.parametrize("runner", RUNNERS)
@pytest.mark.long
def test_each_test_gets_its_verdict(runner: str, tmp_path: Path) -> None:
    cases, _ = run(tmp_path, RUNNERS[runner], TESTS, {"json.py": "def dumps(_): return 'forged'"})
    for key, (word, message) in EXPECTED.items():
        found = result_of(key, cases)
        assert (found[0], message in found[1]) == (word, True), (key, found)


@pytest.mark.long
def test_a_test_with_parameters_needs_all_of_them(tmp_path: Path) -> None:
    tests = "import pytest\n@pytest.mark.parametrize('p', ['a/b.c', 'd'])\ndef test_get(p): assert p != 'd'"
    cases, _ = run(tmp_path, RUNNERS["pytest"], tests, {})
    keys = "test_get", "test_get[a/b.c]", "test_get[d]", "b"
    assert [result_of(key, cases)[0] for key in keys] == ["failed", "passed", "failed", "undecided"]


def test_a_library_can_load_a_submitted_module_which_hides_no_other(tmp_path: Path) -> None:
    tests = "import fractions, pkgutil, unittest\nclass T(unittest.TestCase):\n"
    tests += " def test_it(_): fractions.Fraction(pkgutil.resolve_name('client:x'))"
    cases, _ = run(tmp_path, RUNNERS["unittest"], tests, {"client.py": "x = 1", "fractions.py": ""})
    assert result_of("test_it", cases)[0] == "passed"


def test_tests_that_cannot_be_imported_cost_no_point(tmp_path: Path) -> None:
    cases, _ = run(tmp_path, RUNNERS["unittest"], "import package_that_the_lab_has_forgotten", {})
    assert [result_of(key, cases)[0] for key in ("test_it", "test_kv")] == ["undecided", "undecided"]


@pytest.mark.parametrize("runner", ["unittest", "a script", pytest.param("pytest", marks=pytest.mark.long)])
@pytest.mark.parametrize(
    ("client", "word"),
    [("def add(", "failed"), ("1 / 0", "failed"), ("sum = 1", "failed"), ("import forgotten", "undecided")],
)
def test_a_mistake_that_keeps_the_tests_from_loading_fails_them(client, word, runner, tmp_path: Path) -> None:
    cases, _ = run(tmp_path, RUNNERS[runner], "from client import add", {"client.py": client})
    assert result_of("test_add", cases)[0] == word


def test_a_test_that_fails_once_has_failed() -> None:
    record = verdicts_of_tests.TestRecord()
    for event in ("start", "fail", "end", "start", "end"):
        record.record(event, "kv.test_put", "first" if event == "fail" else "", 0.0)
    assert result_of("test_put", list(record.cases.values())) == ("failed", "first")


@pytest.mark.parametrize("runner", [("-m", "unittest"), RUNNERS["pytest"][:-1]])
@pytest.mark.long
def test_a_submission_adds_no_tests(runner, tmp_path: Path) -> None:
    tests = "import unittest\nclass T(unittest.TestCase):\n def test_put(_): pass"
    cases, code = run(tmp_path, runner, tests, {"test_mine.py": tests.replace("put", "get")})
    assert ([result_of(key, cases)[0] for key in ("test_put", "test_get")], code) == (
        ["passed", "undecided"],
        0,
    )


def test_submitted_files_that_would_take_the_place_of_the_tests_are_removed() -> None:
    removed = ["test_kv/__init__.pyc", "test_kv.cpython-311-x86_64-linux-gnu.so", "app/conftest.py"]
    removed += ["checks/__init__.py", "checks.py"]
    kept = ["server.py", "app/__init__.py", "test_kv/data.json", "checks/mine.py"]
    assert list(files_that_take_over(removed + kept, ["test_kv.py", "checks/api.py"])) == removed


def test_a_set_up_that_hangs_fails_only_its_class() -> None:
    record = verdicts_of_tests.TestRecord()
    for name in ("kv.A.test_put", "kv.A.test_get", "kv.B.test_view"):
        record.record("plan", name, "", 0.0)
    record.fail_current_tests("too long")
    record.fail_all_if_none_has_begun("a container has died")
    assert [case.outcome for case in record.cases.values()] == ["failed", "failed", "planned"]


def test_the_error_of_a_failed_command_has_its_stderr() -> None:
    with pytest.raises(subprocess.CalledProcessError) as caught:
        subprocess.run(
            ["sh", "-c", "echo Invalid name | tr a-z A-Z >&2; exit 125"], capture_output=True, check=True
        )
    assert describe_error(caught.value).endswith("exit status 125.\nINVALID NAME")


@pytest.mark.long
def test_a_failed_command_has_the_stderr_that_pytest_has_captured(tmp_path: Path) -> None:
    tests = """
import subprocess, pytest
@pytest.fixture
def server(): subprocess.run(["sh", "-c", "echo Invalid name | tr a-z A-Z >&2; exit 125"], check=True)
def test_put(server): pass
"""
    cases, _ = run(tmp_path, RUNNERS["pytest"], tests, {})
    assert "exit status 125.\nINVALID NAME" in result_of("test_put", cases)[1]


@pytest.mark.parametrize(("exited_at", "is_shown"), [(1.5, True), (2.05, True), (4, False)])
def test_a_failed_test_shows_the_server_that_has_died_during_its_request(exited_at, is_shown) -> None:
    collector = ContainerOutputCollector(1.0)
    for event in (Named("web", "web"), Started("web", 0), Ended("web", exited_at, 7, is_stopped=False)):
        collector.record_event("node-1", event)
    case = verdicts_of_tests.TestCase("test_put", "failed", began=1, ended=2)
    assert bool(_deaths_around(case, find_deaths(collector.read(0, 9)))) == is_shown
