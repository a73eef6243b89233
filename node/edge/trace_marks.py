"""Finds out whether the client of a connection belongs to a traced command (model/steps.py).

A client on a unix socket needs no help: the kernel names its process, whose environment has the mark. So any
version of the docker command, Compose and every library is recognized, whichever host it calls.
"""

import socket
from pathlib import Path

from ..model.steps import MARK, MARK_HEADER, MARK_VARIABLE
from .sockets.unix_socket import peer_pid


def mark_of_peer(connection: socket.socket) -> str:
    """Return the mark of the process that has connected to a unix socket; "" if it has none."""
    try:
        environment = Path(f"/proc/{peer_pid(connection)}/environ").read_bytes()
    except OSError:
        return ""
    for variable in environment.split(b"\0"):
        name, _, value = variable.decode(errors="replace").partition("=")
        if name == MARK_VARIABLE and MARK.fullmatch(value):
            return value
    return ""


def with_mark_header(start: bytes, mark: str) -> bytes:
    """Add the mark to the first request of a connection. A host applies it to the later ones too."""
    line, end, rest = start.partition(b"\r\n")
    return line + end + f"{MARK_HEADER}: {mark}\r\n".encode() + rest if end else start
