"""Only a process that sleeps in its event loop counts as idle, so every other one is still pinged."""

import os
import signal
import subprocess
import sys
import time
from pathlib import Path
from types import SimpleNamespace

import pytest

from shoal.cluster.live.idle_nodes import IdleNodeCheck

NODE = "import select, time; loop = select.epoll(); loop.register(0); loop.poll(); print(); time.sleep(600)"


@pytest.mark.slow
@pytest.mark.parametrize("trouble", ["frozen", "blocked", "dead"])
def test_a_node_in_trouble_is_not_idle(trouble, monkeypatch):
    with subprocess.Popen(
        [sys.executable, "-Suc", NODE], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as node:
        try:
            cluster = SimpleNamespace(
                name="c", is_remote=False, node_by_name=lambda _: SimpleNamespace(process=node)
            )
            monkeypatch.setattr("shoal.cluster.live.idle_nodes.require_running_cluster", lambda _: cluster)
            is_idle, deadline = IdleNodeCheck(cluster), time.monotonic() + 20
            while not is_idle("node-1"):
                assert time.monotonic() < deadline, Path(f"/proc/{node.pid}/wchan").read_text()
                time.sleep(0.01)
            if trouble == "blocked":
                node.stdin.close()
                node.stdout.readline()
            else:
                node.send_signal(signal.SIGSTOP if trouble == "frozen" else signal.SIGKILL)
                os.waitid(os.P_PID, node.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)
            assert not is_idle("node-1")
        finally:
            node.kill()
