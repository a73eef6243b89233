"""The names of tests come from the JUnit files and the output of their runners."""

import sys

import pytest

from shoal.runs.local_command import run_local_command
from shoal.scenario.results.failed_tests import failed_tests
from shoal.scenario.schema.exec_step import ExecStep
from shoal.scenario.schema.values import Seconds
from shoal.trial.stage import junit_files
from shoal.trial.stage.junit_files import JUnitFiles
from shoal.trial.stage.runner_report import RunnerReport
from tests.support.session import need_command
from tests.support.waiting import TIMEOUT_S

REPORT = '<testsuite><testcase classname="a" name="x"/><testcase classname="b" name="x"/></testsuite>'
PYTEST = "import pytest\ndef test_a(): pass\ndef test_b(): assert 0\ndef test_c(): pytest.skip()"
NODE = "t = require('node:test'); t('test_a', () => {}); t('test_b', () => x); t('test_c', (c) => c.skip())"


@pytest.fixture(params=["local", "container"])
def watch(request, tmp_path):
    class Docker:
        async def execute(self, _name, command, **_):
            return await run_local_command(command, str(tmp_path), TIMEOUT_S)

    async def started(*command, path=""):
        step = ExecStep(at=Seconds(), command=command, local=request.param == "local", folder=str(tmp_path))
        await (files := JUnitFiles(Docker(), step, path)).start()
        return files

    return started


@pytest.mark.slow
@pytest.mark.long
@pytest.mark.parametrize("runner", ["pytest", "node"])
async def test_real_runners(watch, tmp_path, runner):
    (tmp_path / "test_it.py").write_text(PYTEST)
    (tmp_path / "it.test.js").write_text(NODE)
    command = ["env", "PYTEST_DISABLE_PLUGIN_AUTOLOAD=1", sys.executable, "-m", "pytest", "--junitxml=out"]
    if runner == "node":
        command = [need_command("node", "nodejs"), "--test", "--test-reporter=junit"]
        command += ["--test-reporter-destination", "out"]
    files = await watch(*command)
    await run_local_command(tuple(command), str(tmp_path), TIMEOUT_S)
    assert await files.read_new() == RunnerReport(("test_a",), ("test_b",), ("test_c",))


@pytest.mark.parametrize("path", ["", "my out", "my out/r.xml", "my*/*.xml"])
async def test_only_a_rewritten_report_counts(watch, tmp_path, path):
    (tmp_path / "my out").mkdir()
    (file := tmp_path / "my out/r.xml").write_text(REPORT + "\n")
    files = await watch("sh", "-c", "run >'my out/r.xml'; true", path=path)
    assert await files.read_new() is None
    file.write_text(REPORT)
    assert await files.read_new() == RunnerReport(passed=("a.x", "b.x"))
    assert await files.read_new() is None
    file.write_text(REPORT[:30])
    assert await files.read_new() is None
    assert "not valid XML" in files.problem
    file.write_text('<testsuite><testcase classname="a" name="x"><error/></testcase></testsuite>')
    assert await files.read_new() == RunnerReport(failed=("a.x",))


@pytest.mark.parametrize(
    ("content", "reason"),
    [("", "no such file"), ("<project/>", "not JUnit"), ("<!DOCTYPE a><a/>", "DOCTYPE"), (REPORT, "MiB")],
)
async def test_only_an_explicit_path_must_be_readable(watch, tmp_path, monkeypatch, content, reason):
    monkeypatch.setattr(junit_files, "BYTES_MAX", 50)
    guessed, explicit = await watch("run", "r.xml"), await watch("run", path="r.xml")
    if content:
        (tmp_path / "r.xml").write_text(content)
    assert await guessed.read_new() is None
    with pytest.raises(ValueError, match=f"{reason}.*--test-report"):
        await explicit.read_new()


@pytest.mark.parametrize(
    "output",
    [
        "FAIL j/a.test.js (5.3 s)\n  \u25cf Console\n  \u25cf shop \u203a pays\n",
        " FAIL  j/a.test.js (5.3 s)\n    \u2715 pays (97 ms)\n",
        "  shop\n    1) pays\n\n  1 failing\n\n  1) shop\n       cart\n         pays:\n     Error:\n",
        "  \u2718  1 [chromium] \u203a a.spec.js:1:95 \u203a shop \u203a pays (retry #1) (231ms)\n",
        "  1) a.spec.js:1:95 \u203a pays \u2500\u2500\n",
    ],
    ids=["Jest", "Jest in color", "Mocha", "Playwright", "Playwright in CI"],
)
def test_the_output_of_javascript_runners_names_the_test(output):
    named = failed_tests(output)
    assert list(named) == list(failed_tests(named["pays"])) == ["pays"]


async def test_an_equal_report_counts_again_and_a_test_has_its_worst_outcome(watch, tmp_path):
    cases = '<testcase name="x"><failure/></testcase><testcase name="x"/><testcase name="y" status="notrun"/>'
    files, file = await watch("run", "--junitxml", "out"), tmp_path / "out"
    for _ in range(2):
        before = file.stat().st_ctime_ns if file.exists() else 0
        while not file.exists() or file.stat().st_ctime_ns == before:
            file.write_text(f"<testsuite>{cases}</testsuite>")
        assert await files.read_new() == RunnerReport(failed=("x",), skipped=("y",))
