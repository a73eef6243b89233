"""Opens the TCP port of the live page, and starts its web server on demand.

After `shoal up`, only a tiny process waits on the port. It execs the server when the first browser connects.
"""

import errno
import os
import re
import secrets
import socket
import subprocess
import sys

from shoal.cluster.processes import MARKER
from shoal.cluster.record import Cluster, ClusterError

TOKEN_VARIABLE = "SHOAL_WEB_TOKEN"  # noqa: S105 - only its name. Other users could read argv
PORTS_VARIABLE = "SHOAL_WEB_PORTS"
"""The variable with the port range that pages choose from. In a container, these are the published ports."""
PORTS_MAX = 1000
_WAIT = """
import os, select, sys
if os.fork() == 0:
    select.select([0], [], [])
    os.execv(sys.executable, [sys.executable, "-P", "-m", "shoal.web", sys.argv[1]])
"""


def open_live_page_socket(port: int = 0, address: str = "127.0.0.1") -> tuple[socket.socket, str, str]:
    """Return a listening socket, a new access token, and the page's URL. Raises ClusterError."""
    listening = _listen(address, range(0) if port else port_range_from_env(PORTS_VARIABLE), port)
    token = secrets.token_urlsafe(16)
    return listening, token, f"http://127.0.0.1:{listening.getsockname()[1]}/?token={token}"


def _listen(address: str, choices: range, port: int) -> socket.socket:
    """Return a socket that listens on the first free port in ``choices``.

    If ``choices`` is empty, listen on ``port`` instead. Raises ClusterError.
    """
    for candidate in choices or (port,):
        try:
            return socket.create_server((address, candidate))
        except OSError as error:
            if not choices or error.errno != errno.EADDRINUSE:
                reason = os.strerror(error.errno or 0)
                raise ClusterError(f"the page cannot have port {candidate}: {reason}") from None
    raise ClusterError(
        f"the page has no free port in {PORTS_VARIABLE}={os.environ[PORTS_VARIABLE]}: "
        "end another page or cluster, or name more ports"
    )


def port_range_from_env(variable: str) -> range:
    """Parse a port or port range, such as "8080" or "8080-8089", from an environment variable.

    Return an empty range if the variable is unset. Raises ClusterError if it is invalid.
    """
    if not (text := os.environ.get(variable, "")):
        return range(0)
    if found := re.fullmatch(r"([0-9]{1,5})(?:-([0-9]{1,5}))?", text):
        ports = range(int(found[1]), int(found[2] or found[1]) + 1)
        if 0 < len(ports) <= PORTS_MAX and ports[0] >= 1 and ports[-1] <= 65535:
            return ports
    raise ClusterError(
        f'{variable}: expected a port, or a range of at most {PORTS_MAX} such as 8080-8089, got "{text}"'
    )


def serve_live_page_on_demand(cluster: Cluster) -> str:
    """Arrange for the live page's server to start when a browser first connects, and return the page's URL.

    The server stops with the cluster. Raises ClusterError.
    """
    listening, token, url = open_live_page_socket()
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
