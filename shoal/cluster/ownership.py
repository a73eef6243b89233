"""Marks a cluster as running with a file lock. Unlike a PID, a lock is visible from other PID namespaces.

The supervisor and each node hold a shared lock of fcntl(2). A child does not inherit such a lock, so a helper
process that is left over does not keep a dead cluster alive.
"""

from __future__ import annotations

import fcntl
import itertools
import os
from pathlib import Path

from shoal.cluster.record import cluster_directory_path, home, make_private_directory

LOCK = "running.lock"


def lock_cluster_directory(directory: Path) -> None:
    """Mark the directory of a cluster as in use, until this process ends. Raises OSError."""
    fcntl.lockf(os.open(directory / LOCK, os.O_RDWR | os.O_CREAT, 0o600), fcntl.LOCK_SH)


def is_cluster_directory_locked(directory: Path) -> bool:
    """Return whether a process has locked the cluster's directory.

    A process that holds the lock must not call this function, because that would release its lock.
    """
    try:
        with (directory / LOCK).open("r+b") as file:
            fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        return isinstance(error, BlockingIOError)
    return False


def reserve_temporary_cluster_name(purpose: str) -> str:
    """Reserve a unique name for a temporary cluster by creating its directory, and return the name.

    The name is PURPOSE-PID, with a number appended if that is taken.
    """
    make_private_directory(home())
    name, numbers = f"{purpose}-{os.getpid()}", itertools.count(2)
    while True:
        try:
            cluster_directory_path(name).mkdir(mode=0o700)
        except FileExistsError:
            name = f"{purpose}-{os.getpid()}-{next(numbers)}"
        else:
            return name
