"""Opens a listening unix socket that only its user can connect to."""

import errno
import os
import socket
import stat
import struct
from pathlib import Path

BACKLOG = 128
PATH_BYTES_MAX = 107
"""What fits in a socket address (unix(7)), its final zero excluded."""


def listen(path: Path) -> socket.socket:
    """Listen at ``path`` with mode 0600. Raises OSError, with a message that names the path.

    A socket file that nobody listens on is removed first; any other file stays.
    """
    if len(os.fsencode(path)) > PATH_BYTES_MAX:
        raise OSError(
            errno.ENAMETOOLONG,
            f"a socket's path has at most {PATH_BYTES_MAX} bytes: choose another",
            str(path),
        )
    _remove_stale_socket(path)
    listening = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    try:
        before = os.umask(0o177)  # this process has one thread: nothing else makes a file meanwhile
        try:
            listening.bind(str(path))
        finally:
            os.umask(before)
        listening.listen(BACKLOG)
        listening.setblocking(False)
    except OSError:
        listening.close()
        raise
    return listening


def _remove_stale_socket(path: Path) -> None:
    try:
        mode = path.lstat().st_mode
    except FileNotFoundError:
        return
    if not stat.S_ISSOCK(mode):
        raise OSError(
            errno.EEXIST, "a file that is no socket lies where the Engine API would listen", str(path)
        )
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as probe:
        probe.settimeout(1.0)
        try:
            probe.connect(str(path))
        except ConnectionRefusedError, FileNotFoundError:
            path.unlink(missing_ok=True)
            return
    raise OSError(errno.EADDRINUSE, "another host answers on this socket", str(path))


def peer_pid(connection: socket.socket) -> int:
    """Return the PID of the process that has connected to a unix socket (unix(7), SO_PEERCRED)."""
    credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, struct.calcsize("3i"))
    return int(struct.unpack("3i", credentials)[0])


def file_identity(path: Path) -> tuple[int, int] | None:
    """Return the device and inode of the file at a path, to recognise it later; None if there is none."""
    try:
        found = path.lstat()
    except FileNotFoundError:
        return None
    return found.st_dev, found.st_ino
