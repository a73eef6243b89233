"""The code that runs in the user's own interpreters works with the oldest that the manual promises.

They are conda-forge's builds, which stay in the cache. Ruff checks the syntax of that code (pyproject.toml).
"""

import asyncio
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from shoal.course.maelstrom.containers import carrier
from shoal.node.builtin_images.interpreter import probe_interpreter
from shoal.trial.stage.plugins import inside
from shoal.trial.stage.plugins.link import temporary_plugin_link
from tests.support import conda
from tests.support.session import need_command
from tests.support.sources import ROOT

pytestmark = [pytest.mark.long, pytest.mark.timeout(600)]

UNITTEST = """
import unittest

class Test(unittest.TestCase):
    def test_one(self): pass
    def test_two(self): pass
"""
NODE_TESTS = """
const http = require("http");
const server = http.createServer((request, response) => response.end("ok")).listen(0, "127.0.0.1", () => {
  const url = `http://127.0.0.1:${server.address().port}/notes`;
  http.get(url, answer => answer.resume().on("end", () => server.close()));
});
"""
PROGRAM = """
import asyncio, concurrent.futures, os, random, select, socket, sqlite3, ssl, threading, time, uuid

def serve(listener):
    with listener.accept()[0] as connection:
        select.select([connection], [], [])
        time.sleep(1)
        connection.sendall(connection.recv(9).upper())

async def ask():
    reader, writer = await asyncio.open_connection("localhost", 80)
    writer.write(b"word")
    return await reader.read()

server = threading.Thread(target=serve, args=[socket.create_server(("", 80))])
server.start()
answer = asyncio.run(ask())
server.join()
with open("/tmp/file", "wb") as file:
    file.write(answer)
    os.fsync(file.fileno())
ssl.create_default_context()
year = sqlite3.connect("/tmp/db").execute("select strftime('%Y', 'now')").fetchone()[0]
with concurrent.futures.ThreadPoolExecutor() as pool:
    print("read", pool.submit(open("/tmp/file").read).result(), "in", year, random.random(), uuid.uuid4())
"""
SCENARIO = """
title: A program with threads, sockets and files
nodes: 1
containers:
  app: {on: node-1, image: python, files: ., command: [python, program.py]}
lasts: 3s
judge: [{printed: read WORD in 2026, at_least: 1, containers: [app]}]
"""


def program_of(package: str, name: str = "python") -> Path:
    need_command("micromamba", "micromamba")
    return conda.environment(package) / "bin" / name


def report_of(folder: Path, *command: str | Path):
    """Run a test command as `shoal try` does, and return what the plugins have reported."""
    with temporary_plugin_link() as plugins:
        asyncio.run(plugins.begin_run(None, (), ()))
        variables, began = asyncio.run(plugins.variables_of_command(None, "")), time.monotonic()
        subprocess.run(command, cwd=folder, env=os.environ | variables, check=True)
        return asyncio.run(plugins.end_run(None, began, has_passed=True))


def test_the_plugins_see_the_tests_of_python_3_6(tmp_path: Path) -> None:
    python = program_of("python=3.6")
    (tmp_path / "test_it.py").write_text(UNITTEST)
    tests = report_of(tmp_path, python, "-m", "unittest").timeline.tests
    assert [test.has_passed for test in tests] == [True, True]
    compile_each = "import sys\nfor name in sys.argv[1:]: compile(open(name, 'rb').read(), name, 'exec')"
    subprocess.run([python, "-c", compile_each, *Path(inside.__file__).parent.glob("*.py")], check=True)


def test_the_plugin_sees_the_requests_in_node_js_10(tmp_path: Path) -> None:
    (tmp_path / "tests.js").write_text(NODE_TESTS)
    assert len(report_of(tmp_path, program_of("nodejs=10", "node"), "tests.js").requests) == 1


def test_the_image_python_takes_python_3_6() -> None:
    assert probe_interpreter(program_of("python=3.6")).version == "3.6"


def test_the_carrier_loads_in_python_3_9() -> None:
    load = "import runpy, sys; runpy.run_path(sys.argv[1])"
    subprocess.run([program_of("python=3.9"), "-I", "-B", "-c", load, carrier.__file__], check=True)


@pytest.mark.usefixtures("namespaces")
@pytest.mark.parametrize("version", ["3.9", "3.13"])  # threads have other internals from 3.13 on
@pytest.mark.parametrize("example", ["", "own-program/partition.yaml"], ids=["library", "example"])
def test_the_simulator_runs_programs_with(version: str, example: str, tmp_path: Path) -> None:
    (tmp_path / "program.py").write_text(PROGRAM)
    (tmp_path / "it.yaml").write_text(SCENARIO)
    scenario = ROOT / "examples" / example if example else tmp_path / "it.yaml"
    command = [sys.executable, "-m", "shoal", "sim", scenario, "--python", program_of(f"python={version}")]
    done = subprocess.run([*command, "--seed", "1"], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
