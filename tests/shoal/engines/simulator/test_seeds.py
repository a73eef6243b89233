"""Many seeds are played at a time, and their outcomes come in order."""

import json
import os
import signal
import subprocess
import sys
from functools import partial
from pathlib import Path

import pytest

from shoal.engines.search.pools.process_pool import play_seeds
from shoal.node.errors import Failed


@pytest.mark.long
def test_outcomes_come_in_the_order_of_the_seeds(tmp_path: Path) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    assert list(play_seeds(partial(_play, str(pipe)), range(4), processes=2)) == [0, 1, 2, 3]


def test_a_killed_process_is_told() -> None:
    with pytest.raises(Failed, match="a process that plays seeds was killed"):
        list(play_seeds(signal.raise_signal, [signal.SIGKILL] * 2, processes=1))


SCRIPT = """
import json, os, signal, sys, threading, time
from pathlib import Path

from shoal.node.errors import Failed
from shoal.engines.search.pools.process_pool import play_seeds
from shoal.engines.simulator.kernel.fork_server import get_or_start_fork_server

is_parent = False


def play(seed):
    server = get_or_start_fork_server(sys.executable)
    folder = server.path_seen_by_server(server.new_folder().parents[1])
    return is_parent, folder


def get_sigterm(seed):
    os.kill(os.getpid(), signal.SIGTERM)
    time.sleep(30)


def sigterm_ends_a_worker():
    try:
        list(play_seeds(get_sigterm, range(1), 1))
    except Failed:
        return True
    return False


if __name__ == "__main__":
    is_parent = True
    signal.signal(signal.SIGTERM, lambda *_: None)
    if sys.argv[1] == "threads":
        threading.Thread(target=threading.Event().wait, daemon=True).start()
    print(json.dumps([play(0), *play_seeds(play, range(1), 1), play(0), sigterm_ends_a_worker()]))
"""


@pytest.mark.long
@pytest.mark.parametrize("parent", ["alone", "threads"])
def test_a_worker_has_its_own_fork_server_and_removes_it(parent: str, tmp_path: Path) -> None:
    (tmp_path / "script.py").write_text(SCRIPT)
    command = [sys.executable, "-W", "error", tmp_path / "script.py", parent]
    done = subprocess.run(command, capture_output=True, text=True, timeout=120, check=False)
    assert done.stderr == ""
    before, (is_forked, folder), after, can_be_ended = json.loads(done.stdout)
    assert is_forked == (parent == "alone")
    assert can_be_ended
    assert before[1] == after[1] != folder
    assert not os.path.exists(folder)
    assert not os.path.exists(before[1])


def _play(pipe: str, seed: int) -> int:
    """Seed 0 ends after the seeds 1 and 2."""
    if seed == 0:
        Path(pipe).read_text()
    if seed == 2:
        Path(pipe).write_text("go on")
    return seed
