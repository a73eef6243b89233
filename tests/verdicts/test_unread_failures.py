"""A failed workload that nobody reads fails its test or its script, whoever holds the result."""

import subprocess
import sys

import pytest

import shoal
from tests.support.waiting import TIMEOUT_S

pytest_plugins = ["pytester"]

LOSES = """
import sys, shoal

def lose(swarm):
    swarm.run("db")
    load = swarm.workload("set", ["db"], add=["true", "{value}"], read=["true"], settle=1)
    swarm.sleep(1)
    return load.finish()

def run(seed=0):
    with shoal.simulated(nodes=1, seed=seed) as swarm:
        return lose(swarm)
"""
CLEANS_UP = """
import atexit, os
atexit.register(lambda pid: print("handler", pid == os.getpid()), os.getpid())
os.unclosed = open("unclosed", "w")
os.unclosed.write("flushed")
"""
SCRIPTS = [("result = run(); sys.exit(0)", 1), ("run(); raise SystemExit(7)", 7)]
MORE_SCRIPTS = [
    ("run()", 1),
    ("assert run().lost", 0),
    ("import gc; gc.disable(); cycle = [run()]; cycle.append(cycle); gc.freeze()", 1),
    ("with shoal.simulated(nodes=1) as swarm: lose(swarm); sys.exit()", 1),
    ("block = shoal.simulated(nodes=1); lose(block.__enter__())", 1),
    ("from shoal import simulated; import threading; threading.Timer(0.1, run).start()", 1),
    ("import unittest\nclass T(unittest.TestCase):\n def test(self): run()\nunittest.main()", 1),
    ("import multiprocessing as m\ndef f(): run()\nwith m.get_context('fork').Pool(1) as p: p.apply(f)", 1),
]


@pytest.mark.slow
@pytest.mark.parametrize(("script", "code"), [*SCRIPTS, *MORE_SCRIPTS])
@pytest.mark.long
def test_an_unread_failure_sets_the_exit_code_after_a_normal_shutdown(script, code, tmp_path):
    command = [sys.executable, "-c", CLEANS_UP + LOSES + script]
    done = subprocess.run(
        command, cwd=tmp_path, capture_output=True, text=True, timeout=TIMEOUT_S, check=False
    )
    assert (done.returncode, "were lost" in done.stderr) == (code, code != 0), done.stderr
    assert done.stdout == "handler True\n"
    assert (tmp_path / "unclosed").read_text() == "flushed"


CATCHES = """
def drop(swarm): lose(swarm)
def drop_and_finish(swarm): lose(swarm); swarm.finish()
def cycle(swarm): held = [lose(swarm)]; held.append(held)
def keep(swarm): sys.kept = lose(swarm)
for use in (drop, drop_and_finish, cycle, keep):
    try:
        with shoal.simulated(nodes=1) as swarm: use(swarm)
    except AssertionError as error: print(use.__name__, "were lost" in str(error))
"""


@pytest.mark.long
@pytest.mark.slow
@pytest.mark.parametrize(("last_line", "code"), [("del sys.kept", 1), ("sys.kept.lost", 0)])
def test_a_block_raises_for_a_dropped_result_and_the_script_can_catch_that(last_line, code):
    command = [sys.executable, "-c", LOSES + CATCHES + last_line]
    done = subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert done.stdout.splitlines() == ["drop True", "drop_and_finish True", "cycle True"]
    assert (done.returncode, done.stderr.count("were lost")) == (code, code)


TESTS = """
import pytest
at_import = run()

@pytest.fixture
def result(): return run()

@pytest.fixture(scope="module")
def shared(): return run()

@pytest.fixture
def late():
    yield
    run()

def test_fixture(swarm): kept = lose(swarm)
def test_block(swarm_seed): sys.kept = run(swarm_seed)
def test_read_after_block(): assert run().lost
def test_undecided(): run(); raise shoal.Undecided("why")
def test_skipped(): run(); pytest.skip()
def test_unread(result): pass
def test_read(result): assert not result.verdict
def test_late(late): pass
def test_shared_first(shared): pass
def test_shared_second(shared): assert shared.lost and at_import.lost
"""


@pytest.mark.slow
@pytest.mark.long
def test_an_unread_failure_fails_its_own_test_and_no_other(pytester):
    pytester.makepyfile(LOSES + TESTS)
    done = pytester.runpytest_subprocess("-p", "no:asyncio", "--shoal-seeds", "0-1")
    summary = [line.split() for line in done.outlines if line.startswith(("FAILED ", "ERROR "))]
    assert {(words[0], words[1].partition("::test_")[2]) for words in summary} == {
        *(("FAILED", f"{name}[seed-{seed}]") for name in ("fixture", "block") for seed in (0, 1)),
        ("FAILED", "undecided"),
        *(("ERROR", name) for name in ("skipped", "unread", "late")),
    }
    assert "were lost" not in done.stderr.str()


def test_a_successful_exit_inside_the_block_does_not_skip_the_verdict():
    def script():
        with shoal.simulated(nodes=1) as swarm:
            swarm.run("db")
            swarm.workload("set", ["db"], add=["true", "{value}"], read=["true"], settle=1)
            sys.exit(0)

    with pytest.raises((shoal.Undecided, SystemExit), match="is not judged"):
        script()
    with pytest.raises(SystemExit), shoal.simulated(nodes=1):
        sys.exit(0)
