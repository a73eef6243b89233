"""What starts users' programs says why it does not begin, and leaves nothing behind."""

import os
import select
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from shoal.engines.simulator.kernel.fork_server import ExecRequest, ForkServer
from shoal.node.errors import Failed
from tests.support.waiting import wait_until

BUSY = """
import shoal

with shoal.simulated(nodes=1) as swarm:
    swarm.run("busy", "python", "-c", "while True: pass", image="python")
    swarm.sleep(1)
"""
WITHOUT_PROGRAMS = 3
"""The processes of a fork server."""


@pytest.mark.parametrize("python", ["/nowhere/python", "/bin/false"])
def test_what_is_no_python_is_told(python: str) -> None:
    before = _descriptors_and_folders()
    with pytest.raises(Failed, match=f"{python} does not start"):
        ForkServer(python)
    assert _descriptors_and_folders() == before


def _descriptors_and_folders() -> tuple[int, list[Path]]:
    """What this process has open, and its folders in memory."""
    return len(os.listdir("/proc/self/fd")), sorted(Path("/dev/shm").glob(f"shoal-sim-{os.getpid():07}-*"))


@pytest.mark.parametrize("is_answered", [False, True], ids=["before the response", "with it unread"])
def test_an_interrupted_start_prints_no_traceback(jails, monkeypatch, capfd, is_answered):
    def interrupted(link, *_):
        if is_answered:
            select.select([link], [], [], 30)
        raise KeyboardInterrupt

    request = ExecRequest(command=["/nowhere"], environment={}, directory="/", numbers=[], jail={})
    server = ForkServer()
    monkeypatch.setattr(socket, "recv_fds", interrupted)
    try:
        with pytest.raises(KeyboardInterrupt):
            server.start(request, 30)
    finally:
        server.close()
    assert capfd.readouterr().err == ""


@pytest.mark.long
def test_no_program_outlives_a_simulation_that_is_killed(jails: None) -> None:
    with subprocess.Popen([sys.executable, "-c", BUSY]) as simulation:

        def processes() -> int:
            return sum(f"/shoal-sim-{simulation.pid:07}-" in words for words in _command_lines())

        try:
            wait_until(lambda: processes() > WITHOUT_PROGRAMS, why="the program does not start")
        finally:
            simulation.kill()
        wait_until(lambda: not processes(), why="processes are left")


def _command_lines() -> Iterator[str]:
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):  # it has ended
            yield (process / "cmdline").read_text(errors="replace")
