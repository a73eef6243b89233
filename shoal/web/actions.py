"""Runs a `shoal` command when the user clicks a button on the live page, exactly as the page displays it."""

import asyncio
import itertools
import os
import re
import subprocess
import sys

from shoal.cluster.processes import MARKER
from shoal.cluster.record import Cluster, ClusterError
from shoal.node.model.steps import MARK_VARIABLE

RUNNING_MAX = 32
_NAME, _FOR = r"\w[\w.-]{0,62}", r"--for [0-9]{1,3}s"
PERMITTED = re.compile(
    rf"chaos partition {_NAME}( {_NAME})? {_FOR}"
    rf"|chaos (delay [0-9]{{1,4}}ms|loss [0-9]{{1,3}}%) --on {_NAME}( --peer {_NAME})? {_FOR}"
    rf"|(kill|pause) {_NAME} {_FOR}"
    rf"|(chaos heal|resume|restart) {_NAME}"
    r"|wait [0-9]{1,2}s",
    re.ASCII,
)
"""The allowlist of commands. Every fault must have a duration."""


class PageCommandRunner:
    """Runs the `shoal` commands that the live page's buttons request.

    Each runs as a detached process, so `shoal kill --for 10s` restarts its host even if the web server exits.
    """

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._running: list[subprocess.Popen[str]] = []

    async def run(self, command: str, mark: str = "") -> str:
        """Run an allowed `shoal` command with the mark of a trace; return its output. Raises ClusterError."""
        if not PERMITTED.fullmatch(command):
            raise ClusterError("the page cannot run this command: type it in a terminal")
        self._running = [process for process in self._running if process.poll() is None]
        if len(self._running) >= RUNNING_MAX:
            raise ClusterError(f"{RUNNING_MAX} commands still run: wait for their end")
        return await asyncio.to_thread(_read_output, self._start_process(command, mark))

    def _start_process(self, command: str, mark: str) -> subprocess.Popen[str]:
        process = subprocess.Popen(  # noqa: S603 - no shell, and the arguments are checked
            [sys.executable, "-P", "-m", "shoal", *command.split(), "--name", self._cluster.name],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            # With MARKER, `shoal down` kills it.
            env={**os.environ, MARKER: str(self._cluster.directory), MARK_VARIABLE: mark},
            start_new_session=True,
        )
        self._running.append(process)
        return process


def _read_output(process: subprocess.Popen[str]) -> str:
    """Read the output of a `shoal` command, stopping at the "Next:" line that suggests a follow-up command.

    Reading to EOF could take long, because `shoal kill --for` and `shoal pause --for` keep running after that
    line.
    """
    assert process.stdout is not None
    with process.stdout as output:
        return " ".join(
            map(str.strip, itertools.takewhile(lambda line: not line.startswith("Next:"), output))
        )
