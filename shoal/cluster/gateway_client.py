"""Has the record of a cluster on other machines brought up to date, by its gateway (hosts/gateway.py)."""

import fcntl
import json
import os
import socket
import sys
from pathlib import Path

from shoal.cluster.processes import MARKER
from shoal.system.machine import timeouts

LOG = "supervisor.log"
_LISTENING = 3
"""The descriptor at which a gateway gets its command socket."""
_warned: set[Path] = set()


def refresh_record(command_socket: Path) -> None:
    """Wait for a fresh cluster.json beside the socket. Starts the gateway if none runs. Raises OSError."""
    with socket.socket(socket.AF_UNIX) as connection:
        with (command_socket.parent / LOG).open("ab") as log:
            fcntl.flock(log, fcntl.LOCK_EX)  # so that two commands start one gateway
            if connection.connect_ex(str(command_socket)):
                _start_gateway(command_socket)
                connection.connect(str(command_socket))
        timeouts.Deadline().wait_readable(connection.fileno())
        if not (text := connection.recv(1 << 16)):
            raise ConnectionResetError("the connection was closed")
    answer = json.loads(text)
    if "error" in answer:
        raise OSError(answer["error"])
    if answer["warning"] and command_socket not in _warned:
        _warned.add(command_socket)
        sys.stderr.write(f"{answer['warning']}\n")


def _start_gateway(command_socket: Path) -> None:
    directory = command_socket.parent
    command_socket.unlink(missing_ok=True)
    environment = {
        MARKER: str(directory),
        "SHOAL_HOME": str(directory.parent),
        "PYTHONPATH": os.pathsep.join(sys.path),
    }
    with socket.create_server(str(command_socket), family=socket.AF_UNIX) as listening:
        os.posix_spawn(
            sys.executable,
            [sys.executable, "-P", "-m", "shoal.cluster.hosts.gateway", directory.name, str(_LISTENING)],
            os.environ | environment,
            file_actions=[
                (os.POSIX_SPAWN_DUP2, listening.fileno(), _LISTENING),
                (os.POSIX_SPAWN_OPEN, 0, os.devnull, os.O_RDONLY, 0),
                (os.POSIX_SPAWN_OPEN, 1, directory / LOG, os.O_WRONLY | os.O_APPEND, 0),
                (os.POSIX_SPAWN_DUP2, 1, 2),
            ],
        )
