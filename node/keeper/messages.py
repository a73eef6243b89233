"""Carries messages and file descriptors between a node and its keeper, on a SOCK_SEQPACKET socket.

A message is a JSON object in one packet. If it is too long for that, it is passed in a memfd.
"""

import json
import os
import socket
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, Concatenate

from shoal.system.linux import syscalls

PACKET_BYTES_MAX = 65_536
FILES_MAX = 64
"""File descriptors that one message may carry."""
_IN_FILE = b"file"


@dataclass(slots=True)
class ReplySender[T]:
    """The handle with which a keeper's request handler sends its response to the node, at once or later.

    ``T`` is the type of the request's result.
    """

    transmit: Callable[[dict[str, Any], Sequence[int]], None]
    """Sends a raw message with "result" or "error", and closes the file descriptors that go with it."""
    received_fds: list[int]
    """The file descriptors that came with the request. They are closed when its handler returns."""

    def send(self, result: T, fds: Sequence[int] = ()) -> None:
        """Send a request's result to the node, with the file descriptors ``fds``, which are then closed."""
        self.transmit({"result": result}, fds)


type Request[T, **P] = Callable[Concatenate[Any, ReplySender[T], P], None]
"""A method in requests.py or layer_requests.py. Clients pass it, so that mypy checks arguments and result."""


def error_response(error: Exception) -> dict[str, Any]:
    """Return the error response for an exception."""
    words = getattr(error, "strerror", None) or str(error) or repr(error)
    name = getattr(error, "filename", None)
    return {"error": f"{words}: {name}" if name else words, "errno": getattr(error, "errno", None)}


def send(connection: socket.socket, message: dict[str, Any], opened: Sequence[int]) -> None:
    """Send a message and copies of the file descriptors ``opened``. Raises OSError."""
    data = json.dumps(message).encode()
    if len(data) <= PACKET_BYTES_MAX:
        socket.send_fds(connection, [data], opened)
        return
    with os.fdopen(syscalls.memfd_create("message"), "wb") as file:
        file.write(data)
        file.flush()
        socket.send_fds(connection, [_IN_FILE], [file.fileno(), *opened])


def receive(connection: socket.socket) -> tuple[dict[str, Any] | None, list[int]]:
    """Receive a message and its file descriptors; the message is None at EOF. Raises OSError."""
    data, opened, _, _ = socket.recv_fds(connection, PACKET_BYTES_MAX, FILES_MAX + 1)
    if data == _IN_FILE:
        with os.fdopen(opened.pop(0), "rb") as file:
            file.seek(0)
            data = file.read()
    return (json.loads(data) if data else None), opened
