"""Starts the process that forks the keepers of a cluster's nodes (node/keeper/fork_server.py)."""

import socket
import subprocess
from pathlib import Path

from shoal.node.edge.keeper_client.start import keeper_environment, python_command
from shoal.node.keeper.fork_server import PROGRAM, SOCKET


def start_keeper_server(directory: Path) -> int:
    """Start the fork server of the cluster in ``directory``, and return its PID. Raises OSError.

    It is a new interpreter, so that no keeper inherits the supervisor's memory with the cluster's keys.
    """
    (directory / SOCKET).unlink(missing_ok=True)  # of the cluster's last run
    command = python_command(PROGRAM, str(directory))
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as listening:
        listening.bind(str(directory / SOCKET))
        listening.listen(socket.SOMAXCONN)
        server = subprocess.Popen(command, stdin=listening.fileno(), env=keeper_environment())  # noqa: S603
    server.returncode = 0  # the supervisor waits for it, so Popen must not
    return server.pid
