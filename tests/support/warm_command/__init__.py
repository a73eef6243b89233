"""Offers a `shoal` command that has its modules imported already.

The imports of a command take about 0.7 s, often more than its work, and tests type hundreds of commands. So
client.py hands each command to server.py, which forks a process for it. The client starts the installed
script instead if a fork would differ from a new process: in its user, namespaces, limits or terminal.
A test of the process itself, such as of its imports or its parent, runs the installed script.
"""

import contextlib
import os
import shlex
import socket
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping
from pathlib import Path

HERE = Path(__file__).parent
SCRIPT = Path(sys.executable).with_name("shoal")
VARIABLE = "SHOAL_TEST_COMMAND"


def warm_shoal() -> str:
    """Return the path of the command. Outside a session of pytest, that is the installed script."""
    return os.environ.get(VARIABLE, str(SCRIPT))


def with_warm_shoal(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the environment with the command at the start of its PATH."""
    return {**environment, "PATH": f"{Path(warm_shoal()).parent}:{environment['PATH']}"}


def write_client(file: Path, address: str, script: Path) -> None:
    """Write a command that has the server at an address run a Python script."""
    client = shlex.join([sys.executable, "-IS", str(HERE / "client.py"), address, str(script)])
    # Shoal's advice depends on whether PATH leads to the script that runs.
    own_folder = "" if script == SCRIPT else f"PATH={shlex.quote(str(script.parent))}:$PATH "
    file.write_text(f'#!/bin/sh\n{own_folder}exec {client} "$@"\n')
    file.chmod(0o755)


@contextlib.contextmanager
def serve_warm_command() -> Iterator[None]:
    """Run the server for this process and its children."""
    with tempfile.TemporaryDirectory(prefix="shoal-") as name, socket.socket(socket.AF_UNIX) as listener:
        folder = Path(name)
        listener.bind(address := str(folder / "socket"))
        listener.listen()
        write_client(folder / "shoal", address, SCRIPT)
        command = [sys.executable, str(HERE / "server.py"), str(listener.fileno())]
        with subprocess.Popen(command, stdin=subprocess.PIPE, pass_fds=[listener.fileno()]) as server:
            listener.close()
            os.environ[VARIABLE] = str(folder / "shoal")
            try:
                yield
            finally:
                server.communicate(b"end")  # closing would not do: forks of this process have the pipe, too
