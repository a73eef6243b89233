"""Waits until the user's folders and their private copies are in step (shoal/cluster/folder_sync).

A program that writes a file and then sends a message expects the receiver to find that file.
"""

import contextlib
import socket
from collections.abc import Callable

from shoal.system.machine import timeouts

SYNC_SOCKET = "sync.sock"
"""Lies in the directory of a cluster while an experiment has private copies."""
WAIT_S = 30.0


def wait_for_folder_sync(path: str) -> None:
    """Return once all earlier changes of files have been passed on; at once if nobody listens at ``path``."""
    if not path:
        return
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(WAIT_S * timeouts.timeout_scale_factor())
        connection.connect(path)
        connection.recv(1)


def call_with_folders_in_step[Result](path: str, call: Callable[[], Result]) -> Result:
    """Make a call that finds all files written before it, and whose own files are there when it returns."""
    wait_for_folder_sync(path)
    result = call()
    wait_for_folder_sync(path)
    return result
