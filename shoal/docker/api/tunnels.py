"""Opens TCP connections from inside a container, through the unix socket of its node."""

import http.client
import json
import socket
from http import HTTPStatus
from pathlib import Path
from urllib.parse import quote

from shoal.testbed.interface import Unsupported

REQUEST = (
    "POST /containers/{}/shoal-tunnel?host={}&port={} HTTP/1.1\r\nHost: localhost\r\n"
    "Connection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 0\r\n\r\n"
)
HEAD_BYTES_MAX = 4096


def connect_tunnel(socket_path: Path, container: str, tunnel: socket.socket, host: str, port: int) -> None:
    """Connect the new unix socket ``tunnel`` to a server. This blocks. Raises OSError and Unsupported."""
    try:
        tunnel.connect(str(socket_path))
    except OSError:
        raise ConnectionError(f"the host of {container} is down") from None
    tunnel.sendall(REQUEST.format(quote(container), quote(host), port).encode())
    # The server's greeting can follow the headers at once, and must stay in the socket.
    head, end, _ = tunnel.recv(HEAD_BYTES_MAX, socket.MSG_PEEK).partition(b"\r\n\r\n")
    if end and head.startswith(b"HTTP/1.1 101 "):
        tunnel.recv(len(head + end))
        return
    try:
        with http.client.HTTPResponse(tunnel) as response:
            response.begin()
            message = json.load(response)["message"]
    except http.client.HTTPException, ValueError:
        raise ConnectionError(f"the host of {container} has closed the connection") from None
    if response.status == HTTPStatus.NOT_IMPLEMENTED:
        raise Unsupported(f"{container}: {message}")
    raise ConnectionError(message)
