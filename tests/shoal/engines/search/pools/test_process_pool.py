"""What happens to the other seeds when a search stops at its first failure."""

import subprocess
import sys

import pytest

pytestmark = pytest.mark.slow
SEARCH = """
import os, signal, sys, time
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from shoal.engines.search.pools.process_pool import play_seeds

def wait_for(name):
    while not Path(name).exists():
        time.sleep(0.01)

def play(seed):
    Path(f"seed-{seed}").touch()
    if seed == 1:
        wait_for("closing")
        if sys.argv[1] == "interrupt":
            time.sleep(0.5)  # Python misses a signal that comes just before it blocks on a lock
            os.kill(os.getppid(), signal.SIGINT)
            wait_for("never")

def notice_shutdown(frame, event, _):
    if frame.f_code is ProcessPoolExecutor.shutdown.__code__:
        Path("closing").touch()

signal.signal(signal.SIGINT, signal.default_int_handler)
results = play_seeds(play, range(9), processes=1)
next(results)
wait_for("seed-1")
sys.settrace(notice_shutdown)
results.close()
"""


@pytest.mark.parametrize("ending", ["finish", "interrupt"])
@pytest.mark.long
def test_no_further_seed_begins_and_an_interrupt_ends_the_current_seed(ending, tmp_path):
    command = sys.executable, "-c", SEARCH, ending
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (done.returncode == 0) == (ending == "finish"), done.stderr
    assert sorted(file.name for file in tmp_path.glob("seed-*")) == ["seed-0", "seed-1"]
