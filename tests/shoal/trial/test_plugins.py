"""Shoal's plugins in a real pytest and Node.js: they time and select tests, and report requests."""

import ast
import asyncio
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import time
from pathlib import Path

import pytest

from shoal.trial.live.views import Views, plugins_folder_of_view
from shoal.trial.stage.plugins import inside, link
from shoal.trial.stage.plugins.link import temporary_plugin_link
from shoal.trial.stage.plugins.reports import parse_report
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

    def run_line(line, *only, place=REAL_FOLDERS, folder=None):
        with temporary_plugin_link(folder) as plugins:
            asyncio.run(plugins.begin_run(None, (), only))
            variables, began = asyncio.run(plugins.variables_of_command(None, "")), time.monotonic()
            subprocess.run(
                [*place.prefix, "sh", "-ec", line], cwd=tmp_path, env=os.environ | variables, check=True
            )
            return asyncio.run(plugins.end_run(None, began, has_passed=True))

    return run_line


@pytest.mark.slow
@pytest.mark.long
def test_each_phase_of_each_test_is_timed(run):
    one, two, _ = run(PYTEST).timeline.tests
    assert [(test.name, test.has_passed) for test in (one, two)] == [(ONE, True), (TWO, False)]
    assert 0 < one.began <= one.body_began - 0.05 <= one.body_ended - 0.05 <= one.ended - 0.1


@pytest.mark.slow
@pytest.mark.long
def test_a_script_goes_on_after_a_session_without_a_selected_test(run):
    timeline = run(f"{PYTEST} test_b.py; {PYTEST} test_a.py", ONE).timeline
    assert [test.name for test in timeline.tests] == [ONE]


@pytest.mark.slow
@pytest.mark.parametrize(
    "line", [f"PYTHONPATH=. {PYTEST}", f"{sys.executable} -c pass"], ids=["path", "other"]
)
@pytest.mark.long
def test_a_command_that_does_not_load_the_plugin_works_as_before(run, line):
    assert not run(line, ONE).timeline.tests


@pytest.mark.slow
@pytest.mark.long
def test_the_tests_of_xdist_run_one_after_the_other_and_can_be_selected(run):
    [test] = run(f"{PYTEST} -n 2", ONE).timeline.tests
    assert (test.name, test.began < test.body_began < test.ended) == (ONE, True)


APPLICATIONS = {
    "flask": """
from flask import Flask
from werkzeug.middleware.proxy_fix import ProxyFix
app = Flask(__name__)
app.testing, app.wsgi_app = True, ProxyFix(app.wsgi_app)
app.post("/notes/<int:number>")(lambda number: (str(10 // number), 201))
post = app.test_client().post
""",
    "starlette": """
import asyncio
from starlette.applications import Starlette
from starlette.responses import Response
from starlette.routing import Mount, Route
from starlette.background import BackgroundTask
async def add(request):
    later = BackgroundTask(asyncio.sleep, 0.2)
    return Response(str(10 // request.path_params["number"]), 201, background=later)
app = Starlette(routes=[Mount("/notes", Starlette(routes=[Route("/{number:int}", add, methods=["POST"])]))])
async def send(message): pass
def post(path): asyncio.run(app({"type": "http", "method": "POST", "path": path, "headers": []}, None, send))
""",
    "django": """
import django, django.conf, django.http, django.test, django.urls
django.conf.settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
django.setup()
def add(request, number): return django.http.HttpResponse(str(10 // number), status=201)
urlpatterns = [django.urls.path("notes/<int:number>", add)]
post = django.test.Client().post
""",
}
APPLICATIONS["async django"] = (
    APPLICATIONS["django"]
    + """
from asgiref.sync import async_to_sync
@async_to_sync
async def post(path): await django.test.AsyncClient().post(path)
"""
)
REQUESTS = """
import pytest
from unittest import mock
def test_requests():
    with mock.patch("builtins.open", side_effect=AssertionError):
        post("/notes/1")
    with pytest.raises(ZeroDivisionError):
        post("/notes/0")
"""


def answers_in(report):
    return [(request.method, request.target, request.status) for request in report.requests]


@pytest.mark.slow
@pytest.mark.parametrize("framework", APPLICATIONS)
@pytest.mark.long
def test_the_requests_of_a_test_client_are_reported(run, tmp_path, framework):
    (tmp_path / "test_web.py").write_text(APPLICATIONS[framework] + REQUESTS)
    report = run(f"{PYTEST} test_web.py")
    assert answers_in(report) == [("POST", "/notes/1?", 201), ("POST", "/notes/0?", 500)]
    [test], first = report.timeline.tests, report.requests[0]
    assert framework != "starlette" or report.requests[1].began - first.ended >= 0.2  # its background task
    assert (first.size, test.body_began < first.began < first.ended < test.body_ended) == (2, True)


UNITTEST = """
import time, unittest
class Notes(django.test.SimpleTestCase):
    def setUp(self): time.sleep(0.05)
    def test_add(self): post("/notes/1")
    def test_skip(self): self.skipTest("")
"""
ADD = "test_web::test_web.Notes.test_add"


@pytest.mark.parametrize("only", [(), (ADD,)])
@pytest.mark.long
def test_unittest_times_and_selects_its_tests_and_reports_their_requests(run, tmp_path, only):
    (tmp_path / "test_web.py").write_text(APPLICATIONS["django"] + UNITTEST)
    report = run(f"{sys.executable} -m unittest test_web", *only)
    tests, [request] = report.timeline.tests, report.requests
    assert [test.has_passed for test in tests] == ([True] if only else [True, False])
    assert (tests[0].name, tests[0].began + 0.05 <= tests[0].body_began < request.began) == (ADD, True)


FAILURES = """
import unittest
class Plain(unittest.TestCase):
    def test_assertion(self): self.assertEqual(1, 2)
    def test_error(self): 1 / 0
    def test_subtest(self):
        with self.subTest(1): self.assertTrue(0)
    def test_cause(self):
        try: self.assertIn(1, [])
        except AssertionError as error: raise KeyError from error
class Prepared(unittest.TestCase):
    def setUp(self): self.assertIsNone(1)
    def test_nothing(self): pass
class Cleaned(unittest.TestCase):
    def tearDown(self): self.assertIsNone(2)
    def test_nothing(self): self.addCleanup(lambda: self.fail())
class Async(unittest.IsolatedAsyncioTestCase):
    async def test_assertion(self): self.assertEqual(3, 4)
class OfDjango(django.test.SimpleTestCase):
    def test_view(self): post("/notes/0")
    def test_answer(self): self.assertContains(post("/notes/1"), "eleven", status_code=201)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    "runner",
    ["-m unittest test_web", "-m pytest -p no:shoal --tb=native test_web.py", "-m pytest -p no:shoal"],
)
@pytest.mark.long
def test_each_failure_names_the_same_lines_as_without_the_plugins(run, tmp_path, runner):
    (tmp_path / "test_web.py").write_text(APPLICATIONS["django"] + FAILURES)
    command = f"{sys.executable} {runner}"
    assert run(f"! {command} >with 2>&1; ! PYTHONPATH= {command} >without 2>&1 || :").timeline.tests
    shown, usual = (
        re.findall(r'test_web.py(?:", line |:)(\d+)', (tmp_path / name).read_text())
        for name in ("with", "without")
    )
    assert (shown, len(usual) >= 10) == (usual, True)


@pytest.mark.long
def test_a_case_can_be_pickled_as_the_parallel_runner_of_django_does_with_a_failed_subtest(run, tmp_path):
    case = "class One(django.test.SimpleTestCase):\n def test_it(self): pickle.loads(pickle.dumps(self))"
    (tmp_path / "test_web.py").write_text(f"{APPLICATIONS['django']}import pickle\n{case}")
    run(f"{sys.executable} -m unittest test_web")


@pytest.mark.slow
@pytest.mark.long
def test_the_log_has_no_query_but_tells_queries_apart(run, tmp_path):
    requests = "def test_it():\n for token in 'aba': post(f'/notes/1?token={token}-secret')"
    (tmp_path / "test_web.py").write_text(APPLICATIONS["flask"] + requests)
    first, other, again = (request.target for request in run(f"{PYTEST} test_web.py").requests)
    assert ("secret" in first, first == again, first == other) == (False, True, False)


def test_the_sitecustomize_of_the_user_still_runs(run, tmp_path):
    (tmp_path / "sitecustomize.py").write_text("import builtins; builtins.was_run = True")
    check = "import sys; assert was_run and 'unittest' not in sys.modules"
    run(f'PYTHONPATH=$PYTHONPATH:$PWD {sys.executable} -c "{check}"')


NODE_TESTS = """
const http = require("http");
const server = http.createServer((request, response) => {
  if (request.url === "/gone") return request.socket.destroy();
  if (request.url === "/stuck") process.exit();
  response.statusCode = 201;
  response.write("sa");
  response.end(Buffer.from("ved"));
});
server.listen(0, "127.0.0.1", () => {
  const { port } = server.address();
  const post = (path) => http.request({ port, host: "127.0.0.1", method: "POST", path });
  post("/notes?a=1").on("response", (answer) => answer.resume().on("end", () => {
    post("/gone").on("error", () => post("/stuck").end()).end();
  })).end();
});
require("fs").writeFileSync("perf-cache-12ab", "the order of Jest");
require("fs").writeFileSync("other", process.env.NODE_OPTIONS);
"""


@pytest.mark.skipif(
    not shutil.which("node"), reason="the command node is missing: install the package nodejs"
)
def test_the_requests_to_a_server_in_node_are_reported(run, tmp_path, monkeypatch):
    monkeypatch.setenv("NODE_OPTIONS", "--no-warnings")
    (tmp_path / "tests.js").write_text(NODE_TESTS)
    (folder := tmp_path / "with space").mkdir()
    began = time.monotonic()
    report = run("node tests.js", folder=folder)
    hidden = f"/notes?{hashlib.sha256(b'a=1').hexdigest()[:8]}"
    assert answers_in(report) == [("POST", hidden, 201), ("POST", "/gone", 0), ("POST", "/stuck", 0)]
    first = report.requests[0]
    assert (first.size, 0 < first.began < first.ended < time.monotonic() - began) == (5, True)
    assert (tmp_path / "other").read_text().startswith("--no-warnings --require")
    assert not (tmp_path / "perf-cache-12ab").exists()


def test_a_container_gets_only_the_plugins_that_it_has_and_nothing_between_runs():
    with temporary_plugin_link() as plugins:
        assert plugins.container_variables(["PYTHONPATH=/app"]) == {}
        asyncio.run(plugins.begin_run(None, (), ()))
        passed_on = asyncio.run(plugins.variables_of_command(None, ""))["NODE_OPTIONS"]
        variables = plugins.container_variables(["PYTHONPATH=/app", f"NODE_OPTIONS={passed_on}"])
        assert variables["PYTHONPATH"] == f"/app:{link.MOUNTED}"
        assert variables["NODE_OPTIONS"] == f"--require {link.MOUNTED}/shoal-try.cjs"
        assert plugins.container_variables([], "a-service-without-the-files") == {}


def test_compose_reads_the_project_without_the_variables_of_the_plugins(monkeypatch):
    monkeypatch.setenv("NODE_OPTIONS", "--no-warnings")
    monkeypatch.delenv("PYTHONPATH", raising=False)
    with temporary_plugin_link() as plugins:
        asyncio.run(plugins.begin_run(None, (), ()))
        variables = asyncio.run(plugins.variables_of_command(None, ""))
    assert link.without_plugins({**variables, "A": "b"}) == {"NODE_OPTIONS": "--no-warnings", "A": "b"}


def test_sessions_side_by_side_and_broken_lines_give_no_timeline():
    test = {"name": "a", "began": 1, "body_began": 1, "body_ended": 2, "ended": 2, "has_passed": True}
    line = json.dumps({"type": "session", "began": 0, "ended": 3, "tests": [test]}).encode()
    reports = [parse_report(lines, 0) for lines in ([line], [line, line], [line, line[:9]])]
    assert [len(report.timeline.tests) for report in reports] == [1, 0, 0]


@pytest.mark.parametrize(
    ("processes", "more", "count"), [("112", [], 3), ("121", [], 0), ("111", [b'{"type": "cut"}'], 0)]
)
def test_requests_of_processes_side_by_side_or_in_a_cut_log_do_not_count(processes, more, count):
    request = {"type": "request", "method": "GET", "target": "/", "status": 200, "size": 0, "digest": 0}
    lines = [
        json.dumps({**request, "process": int(process), "began": at, "ended": at + 0.5}).encode()
        for at, process in enumerate(processes)
    ]
    assert len(parse_report([*lines, *more], 0).requests) == count


@pytest.mark.parametrize(
    "file", sorted(Path(inside.__file__).parent.glob("*.py")), ids=lambda file: file.name
)
def test_the_plugins_suit_an_old_python(file):
    ast.parse(source := file.read_text(), feature_version=(3, 6))
    assert "__future__" not in source
    assert "from shoal" not in source


@pytest.mark.slow
@pytest.mark.usefixtures("crun")
@pytest.mark.long
def test_the_plugin_works_in_the_view_of_a_further_copy(run, tmp_path, tmp_path_factory):
    views, clusters = Views(tmp_path, tmp_path), tmp_path_factory.mktemp("clusters")
    views.take_snapshot(clusters / "first")
    shared = plugins_folder_of_view(clusters / "second")
    with views.open_view(clusters / "second", []) as (place, _):
        assert [test.name for test in run(PYTEST, ONE, place=place, folder=shared).timeline.tests] == [ONE]
