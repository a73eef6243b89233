"""Waits until the user's folders and their private copies are in step (shoal/cluster/folder_sync).

A program that writes a file and then sends a message expects the receiver to find that file.
"""

from __future__ import annotations

import contextlib
import socket

SYNC_SOCKET = "sync.sock"
"""Lies in the directory of a cluster while an experiment has private copies."""
WAIT_S = 30.0


def wait_for_folder_sync(path: str) -> None:
    """Return once all earlier changes of files have been passed on; at once if nobody listens at ``path``."""
    if not path:
        return
    with contextlib.suppress(OSError), socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(WAIT_S)
        connection.connect(path)
        connection.recv(1)
