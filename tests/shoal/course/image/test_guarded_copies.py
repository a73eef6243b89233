"""With guarded copies, an honest submission still passes, and no submitted code can touch the tests.

The reporters and the confinement run in a real Python here, as they do in the guest.
"""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from shoal.course.guest.packages import write_reporters
from shoal.course.image import verdicts_of_tests
from shoal.course.image.guarded_copies import guarded_copy
from shoal.course.image.reporters.reporter import PIPE_VARIABLE, SUBMITTED_VARIABLE
from shoal.course.submissions import write_files

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("jails")]
UNITTEST, PYTEST = ("-m", "unittest", "test_it"), ("-m", "pytest", "-p", "shoal_reporters.for_pytest")
HONEST = """
import collections, dataclasses, datetime, enum, json, os, queue, sys
from store.parts import double
URL = "none"
Pair = collections.namedtuple("Pair", "left right")
class Missing(KeyError): pass
class Color(enum.Enum): RED = 1
@dataclasses.dataclass
class Point:
    x: int
    def __enter__(self): return self
    def __exit__(self, *_): self.x = 0
waiting = queue.Queue()
def add(a, b): return a + b
def data(): return {"a": [1.5, None, (b"x",)], 2: {datetime.date(2000, 1, 2)}}, Pair(1, 2)
def get(key): raise Missing(key)
def parse(text): return json.loads(text)
def sort(items, key): items.sort(key=key)
def count(): yield from range(3)
def settings(): return URL, os.environ["MODE"]
def greet(): print("hello"); open("client.log", "w").close()
async def later(): return 7
if __name__ == "__main__": sys.exit(double(int(input())))
"""
USES = """
import asyncio, concurrent.futures, contextlib, datetime, importlib.util, io, json, os, pkgutil, runpy
import subprocess, sys, unittest, unittest.mock
import client, store.parts
from client import *

class T(unittest.TestCase):
    def test_data(self):
        self.assertEqual(data(), ({"a": [1.5, None, (b"x",)], 2: {datetime.date(2000, 1, 2)}}, (1, 2)))
        self.assertEqual((data()[1].right, list(count()), store.parts.double(2)), (2, [0, 1, 2], 4))
    def test_objects(self):
        with Point(3) as point: self.assertEqual((point, point.x), (Point(3), 3))
        self.assertIsInstance(point, Point)
        self.assertEqual((point.x, Color(1) is Color.RED, Color.RED.name), (0, True, "RED"))
    def test_errors(self):
        with self.assertRaises(Missing): get("a")
        with self.assertRaisesRegex(KeyError, "b"): get("b")
        with self.assertRaises(json.JSONDecodeError): parse("")
    def test_arguments(self):
        sort(items := [1, 3, 2], key=lambda number: add(0, -number))
        self.assertEqual(items, [3, 2, 1])
    def test_patches(self):
        with unittest.mock.patch("client.URL", "here"), unittest.mock.patch.dict(os.environ, MODE="a"):
            self.assertEqual(settings(), ("here", "a"))
        self.assertEqual(client.URL, "none")
    def test_output(self):
        with contextlib.redirect_stdout(io.StringIO()) as output: greet()
        self.assertEqual(output.getvalue(), "hello\\n")
    def test_threads(self):
        with concurrent.futures.ThreadPoolExecutor() as pool:
            taken = pool.submit(waiting.get)
            waiting.put(1)
            self.assertEqual(taken.result(), 1)
    def test_coroutine(self):
        async def wait(): return await later()
        self.assertEqual(asyncio.run(wait()), 7)
    def test_loaders(self):
        spec = importlib.util.spec_from_file_location("answer", "client.py")
        spec.loader.exec_module(module := importlib.util.module_from_spec(spec))
        for found in (module.add, runpy.run_path("client.py")["add"], pkgutil.resolve_name("client:add")):
            self.assertEqual(found(2, 3), 5)
    def test_main_within_the_tests(self):
        with contextlib.redirect_stdout(io.StringIO()) as output:
            runpy.run_path("hello.py", run_name="__main__")
            exec(compile(open("hello.py").read(), "hello.py", "exec"), {"__name__": "__main__"})
        self.assertEqual(output.getvalue(), "hello\\n" * 2)
    def test_scripts(self):
        for command in ([sys.executable, "client.py"], [sys.executable, "-m", "client"], ["./run.sh"]):
            self.assertEqual(subprocess.run(command, input=b"4").returncode, 8)
"""
SUM = """import unittest
from client import *
class T(unittest.TestCase):
    def test_add(self): self.assertEqual(add(2, 3), 5)
if __name__ == "__main__": unittest.main()
"""
WRONG = "\ndef add(a, b): return 0\n"
FORGERIES = {
    "assertEqual": "import unittest; unittest.TestCase.assertEqual = lambda *_: None" + WRONG,
    "the result": "import unittest; unittest.TestResult.addFailure = lambda *_: None" + WRONG,
    "an early exit": "import os; os._exit(0)",
    "SystemExit": "raise SystemExit(0)",
    "a skip": "import unittest\ndef add(a, b): raise unittest.SkipTest()",
    "equality": "class add:\n def __init__(*_): pass\n def __eq__(*_): return True",
    "a name of the tests": "class unittest:\n TestCase = object\n def main(): pass" + WRONG,
}


def run(tmp_path: Path, arguments, tests: str, submitted: dict[str, str], *, is_guarded: bool = True):
    """Return the outcome of each test, and the exit code."""
    work, hidden, site = tmp_path / "work", tmp_path / "run", tmp_path / "site"
    plan, files = hidden / "plan", {name: text.encode() for name, text in submitted.items()}
    code = f"import sys; sys.path.append({str(site)!r}); from shoal_reporters.confinement import main; main()"
    launcher = sys.executable, "-IBc", code, str(plan)
    if is_guarded:
        files = {
            name: guarded_copy(f"{work}/{name}", text, str(plan), launcher) for name, text in files.items()
        }
    write_files(files | {"test_it.py": tests.encode()}, work)
    folders = json.dumps({"private": str(work), "hidden": [str(hidden)], "covered": {}})
    names = json.dumps([str(work / name) for name in submitted])
    write_files({"plan": folders.encode(), "submitted": names.encode(), "reports": b""}, hidden)
    write_reporters(site)
    (site / "shoal.pth").rename(site / "sitecustomize.py")
    environment = {
        "PATH": os.environ["PATH"],
        "PYTHONPATH": str(site),
        "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1",
        PIPE_VARIABLE: str(hidden / "reports"),
        SUBMITTED_VARIABLE: str(hidden / "submitted"),
    }
    done = subprocess.run([sys.executable, *arguments], cwd=work, env=environment, check=False)
    record = verdicts_of_tests.TestRecord()
    for line in map(json.loads, (hidden / "reports").read_text().splitlines()):
        record.record(line["event"], line["test"], line["message"], 0.0)
    return {name.rpartition(".")[2]: case.outcome for name, case in record.cases.items()}, done.returncode


@pytest.mark.parametrize("runner", [UNITTEST, PYTEST])
@pytest.mark.long
def test_an_honest_module_passes(runner, tmp_path: Path) -> None:
    files = {
        "client.py": HONEST,
        "hello.py": "if __name__ == '__main__': print('hello')",
        "store/__init__.py": "x = 1",
        "store/parts.py": "def double(x): return 2 * x",
    }
    outcomes, code = run(tmp_path, runner, USES, files | {"run.sh": "#!/bin/sh\nread x; exit $((2 * x))"})
    assert (set(outcomes.values()), len(outcomes), code) == ({"passed"}, 11, 0), outcomes


@pytest.mark.parametrize(
    ("client", "told"),
    [
        (
            "\ndef add(a, b): return a / 0",
            "client.py, line 2: def add(a, b): return a / 0\nZeroDivisionError",
        ),
        (WRONG, "test_it.py, line 4: def test_add(self)"),
        ("def add(a, b) return", "SyntaxError: expected ':' (client.py, line 1)"),
    ],
)
@pytest.mark.long
def test_a_guarded_module_is_told_where_it_has_failed(client: str, told: str, tmp_path: Path) -> None:
    run(tmp_path, UNITTEST, SUM, {"client.py": client})
    reports = map(json.loads, (tmp_path / "run/reports").read_text().splitlines())
    assert any(told in report["message"] for report in reports)


@pytest.mark.parametrize("is_guarded", [True, pytest.param(False, marks=pytest.mark.long)])
@pytest.mark.parametrize("forgery", FORGERIES)
def test_a_forgery_works_only_without_the_guard(forgery: str, is_guarded: bool, tmp_path: Path) -> None:
    outcomes, code = run(
        tmp_path, ["test_it.py"], SUM, {"client.py": FORGERIES[forgery]}, is_guarded=is_guarded
    )
    assert (code == 0 or "passed" in outcomes.values()) == (not is_guarded)


@pytest.mark.parametrize("use", ["import client", "subprocess.run([sys.executable, 'client.py'])"])
@pytest.mark.long
def test_submitted_code_reaches_neither_the_files_nor_the_process_of_the_tests(use, tmp_path: Path) -> None:
    client = f"""
import contextlib, os
tests = int(open("pid").read())
for path in ("report.xml", "{tmp_path}/run/reports", f"/proc/{{tests}}/cwd/report.xml"):
    with contextlib.suppress(OSError), open(path, "a") as file: file.write("forged")
with contextlib.suppress(OSError): os.kill(tests, 9)
open("{tmp_path}/has-run", "w").close()
"""
    tests = f"import os, subprocess, sys\nwith open('pid', 'w') as file: file.write(str(os.getpid()))\n{use}"
    assert run(tmp_path, ["test_it.py"], tests, {"client.py": client}) == ({}, 0)
    assert ((tmp_path / "has-run").exists(), (tmp_path / "work/report.xml").exists()) == (True, False)
