"""`shoal maelstrom test --on` plays its seeds on the workers of a Dask cluster."""

import json
import shutil
import subprocess

import pytest
from click.testing import CliRunner

from shoal.cli.main import shoal
from shoal.course.maelstrom.dask_job import DaskJob
from shoal.course.maelstrom.programs.choose import choose
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.settings import Settings
from shoal.course.maelstrom.workloads.workload import Options
from shoal.testbed.interface import Unsupported
from tests.shoal.course.dask_cluster import dask_cluster
from tests.shoal.course.maelstrom.runs import PROGRAMS

ECHO = f"maelstrom test -w echo --bin {PROGRAMS}/echo.py --node-count 1 --time-limit 1"
SETTINGS = Settings("echo", Options(("n0",), concurrency=1, topology="line"), time_limit_s=1)


@pytest.fixture
def folder(tmp_path, monkeypatch):
    (tmp_path / "app").mkdir()
    for name in ("echo.py", "blocking.py"):
        shutil.copy(PROGRAMS / name, tmp_path / "app")
    monkeypatch.chdir(tmp_path / "app")
    return tmp_path / "app"


@pytest.mark.slow
@pytest.mark.long
def test_workers_find_what_this_machine_finds(folder, tmp_path, jails):
    def search(*more):
        words = (
            "shoal maelstrom test -w echo --bin echo.py --node-count 1 --time-limit 1 --seeds 4 --keep-going"
        )
        done = subprocess.run([*words.split(), "--json", *more, "shout"], capture_output=True, text=True)
        assert done.returncode == 1, done.stderr
        return [(each["seeds"], each["again"]) for each in json.loads(done.stdout)["search"]["failures"]]

    with dask_cluster(tmp_path) as (address, _):
        there = search("--on", address, "--insecure")
    assert there == search()
    assert there[0][0] == [0, 1, 2, 3]


@pytest.mark.parametrize(
    ("options", "message"),
    [
        ("--on tls://127.0.0.1:1", "add --seeds"),
        ("--seeds 2 --insecure", "add --on"),
        ("--seeds 2 --on tcp://127.0.0.1:1", "needs --insecure"),
        ("--seeds 1 --on tcp://127.0.0.1:1", "needs --insecure"),
        ("--seeds 2 --on tls://127.0.0.1:1 --clock real", "this test needs real time"),
    ],
)
def test_a_wrong_use_is_refused(options, message):
    done = CliRunner().invoke(shoal, f"{ECHO} {options}".split(), standalone_mode=False)
    assert message in f"{done.exception}{done.stderr}"
    assert getattr(done.exception, "exit_code", done.return_value) == 2


@pytest.mark.slow
@pytest.mark.parametrize("words", ["echo.py shout", "python3 echo.py shout"])
def test_a_worker_finds_the_program_from_another_folder(folder, monkeypatch, words, jails):
    program, *arguments = words.split()
    job = DaskJob.create(SETTINGS, words.split(), choose(program, arguments))
    (folder / "search.log").write_text("only code is compared")
    monkeypatch.chdir("/")
    result = job.play_seed(1)
    assert (result.has_requests, result.verdict.word) == (True, "failed")


def test_a_worker_builds_from_the_source(folder):
    built = ProgramInvocation("rust", "", ("/built/here/main", "-v"))
    assert DaskJob.create(SETTINGS, ["main.rs", "-v"], built).words == (str(folder / "main.rs"), "-v")


@pytest.mark.parametrize("name", ["blocking.py", "further.js"])
def test_a_worker_with_other_code_fails_no_seed(folder, name):
    job = DaskJob.create(SETTINGS, ["echo.py"], choose("echo.py", []))
    (folder / name).write_text("")
    with pytest.raises(Unsupported, match=f"has another version of {folder / name}"):
        job.play_seed(1)
