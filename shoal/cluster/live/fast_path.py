"""Starts the fast path's process (node/edge/fast_path), and notifies it when a node is frozen."""

import asyncio
import os
import signal
import socket
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from shoal.cluster import processes
from shoal.node.edge.fast_path.client import FastPathConnection
from shoal.node.edge.fast_path.process import SOCKET, listen, serve
from shoal.node.keeper import messages
from shoal.system.machine import timeouts

ANSWER_S = 2.0


def start_fast_path_process(directory: Path, in_child: Callable[[], None]) -> int:
    """Fork the process that runs a cluster's fast path, and return its PID.

    ``in_child`` is a setup callback that runs in the new process right after the fork.
    """
    listening = listen(directory)

    def serve_in_child() -> None:
        signal.set_wakeup_fd(-1)
        in_child()
        serve(directory, listening)

    pid = processes.fork(serve_in_child)
    listening.close()
    return pid


def describe_fast_path_limits(folder: Path) -> str:
    """Describe why the fast path does not fully work on this machine; return "" if it does.

    To find out, a fast path process is started in the empty directory ``folder``, and killed again.
    """
    pid = start_fast_path_process(folder, lambda: None)
    try:
        connection = asyncio.run(FastPathConnection.open(folder, "doctor"))
        connection.close()
    except OSError as error:
        return str(error)
    finally:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)
    return connection.limit


def set_node_frozen(cluster: Path, node: str, *, is_frozen: bool) -> None:
    """Tell the fast path's process that a node is frozen or resumed.

    The fast path must be off for a frozen node, or the kernel would still answer pings to its containers.
    """
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as connection, suppress(OSError):
        connection.settimeout(ANSWER_S * timeouts.timeout_scale_factor())
        connection.connect(str(cluster / SOCKET))
        messages.send(connection, {"freeze": node, "on": is_frozen}, ())
        timeouts.Deadline(ANSWER_S).wait_readable(connection.fileno())
        messages.receive(connection)
