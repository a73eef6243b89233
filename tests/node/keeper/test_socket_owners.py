"""Whose process is at each end of a connection."""

import os
import socket
import subprocess
import sys

import pytest

from shoal.node.keeper.socket_owners import find_owners

CALL = """
import socket, sys
with socket.create_connection((sys.argv[1], int(sys.argv[2]))):
    sys.stdin.read()
"""


@pytest.mark.parametrize(
    ("family", "listens_at", "called"),
    [
        (socket.AF_INET, "127.0.0.1", "127.0.0.1"),
        (socket.AF_INET6, "::1", "::1"),
        (socket.AF_INET6, "::ffff:127.0.0.1", "127.0.0.1"),
    ],
)
def test_a_grandchild_is_an_outside_caller_and_only_a_foreign_server_is_a_service(family, listens_at, called):
    try:
        server = socket.create_server((listens_at, 0), family=family, dualstack_ipv6="ffff" in listens_at)
    except OSError, ValueError:
        pytest.skip("this machine has no IPv6")
    port = server.getsockname()[1]
    command = "sh", "-c", '"$@"; true', "sh", sys.executable, "-S", "-c", CALL, called, str(port)
    with server, subprocess.Popen(command, stdin=subprocess.PIPE) as shell, server.accept()[0] as accepted:
        ends = accepted.getpeername()[1], called, port
        assert find_owners([shell.pid], *ends) == (True, True)
        assert find_owners([os.getpid()], *ends) == (True, False)
        assert not find_owners([], *ends)[0]
