"""Opens the port of the page. For `shoal up`, a tiny process waits there until a browser comes."""

from __future__ import annotations

import os
import secrets
import socket
import subprocess
import sys

from shoal.launch.cluster import Cluster, ClusterError
from shoal.launch.processes import MARKER

TOKEN_VARIABLE = "SHOAL_WEB_TOKEN"  # noqa: S105 - only its name. Other users can read arguments
_WAIT = """
import os, select, sys
if os.fork() == 0:
    select.select([0], [], [])
    os.execv(sys.executable, [sys.executable, "-P", "-m", "shoal.web", sys.argv[1]])
"""


def open_port(port: int = 0, address: str = "127.0.0.1") -> tuple[socket.socket, str, str]:
    """Return a listening socket, a new token, and the address of the page. Raises ClusterError."""
    try:
        listening = socket.create_server((address, port))
    except OSError as error:
        raise ClusterError(f"the page cannot have port {port}: {os.strerror(error.errno or 0)}") from None
    token = secrets.token_urlsafe(16)
    return listening, token, f"http://127.0.0.1:{listening.getsockname()[1]}/?token={token}"


def serve_later(cluster: Cluster) -> str:
    """Return the address of a page that lasts as long as the cluster. Raises ClusterError."""
    listening, token, url = open_port()
    with listening, (cluster.directory / "web.log").open("ab") as log:
        subprocess.run(  # noqa: S603 - our own program, and a checked name
            [sys.executable, "-S", "-P", "-c", _WAIT, cluster.name],
            stdin=listening.fileno(),
            stdout=log,
            stderr=log,
            env={**os.environ, MARKER: str(cluster.directory), TOKEN_VARIABLE: token},
            start_new_session=True,
            check=True,
        )
    return url
