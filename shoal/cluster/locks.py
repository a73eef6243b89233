"""The two file locks of a cluster. Unlike a PID, a lock is visible from other PID namespaces.

While the cluster runs, its supervisor and each node hold a shared lock of fcntl(2). A child does not inherit
such a lock, so a helper process that is left over does not keep a dead cluster alive. A command that starts,
stops or deletes the cluster holds a lock of flock(2) on its directory.
"""

import fcntl
import os
import struct
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

LOCK = "running.lock"
_FLOCK = struct.Struct("hhqqi4x")
"""struct flock: type, whence, start, length and PID."""


def lock_cluster_directory(directory: Path) -> None:
    """Mark the directory of a cluster as in use, until this process ends. Raises OSError."""
    fcntl.lockf(os.open(directory / LOCK, os.O_RDWR | os.O_CREAT, 0o600), fcntl.LOCK_SH)


def is_cluster_directory_locked(directory: Path) -> bool:
    """Return whether the supervisor or a node has locked the cluster's directory.

    A process that holds the lock must not call this function, because that would release its lock.
    """
    try:
        with (directory / LOCK).open("rb") as file:
            conflict = fcntl.fcntl(file, fcntl.F_GETLK, _FLOCK.pack(fcntl.F_WRLCK, os.SEEK_SET, 0, 0, 0))
    except OSError:
        return False
    return bool(_FLOCK.unpack(conflict)[0] != fcntl.F_UNLCK)


@contextmanager
def try_command_lock(directory: Path) -> Iterator[bool]:
    """Try to lock a cluster's directory against other commands, and yield whether that worked.

    It fails if another command holds the lock, or has just deleted the directory. Raises OSError.
    """
    with ExitStack() as opened:
        is_locked = False
        with suppress(BlockingIOError, FileNotFoundError):
            descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY)
            opened.callback(os.close, descriptor)
            fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            opened.callback(fcntl.flock, descriptor, fcntl.LOCK_UN)  # a fork may have copied the descriptor
            is_locked = os.path.samestat(os.fstat(descriptor), directory.stat())
        yield is_locked
