"""Shares the queues of the links between sites among the nodes and the delay line, through a mapped file.

A queue is a single number: the monotonic time at which it is empty. Nodes read and write it without a lock,
because a node that is frozen while it holds a lock would stop the others. If two nodes update a queue within
the same microsecond, one packet crosses the link for free.
"""

import fcntl
import mmap
import os
from pathlib import Path

from ..errors import Unavailable
from ..topology import SITES_MAX

FILE_NAME = "link-queues"
_BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
_HEADER_BYTES = 64
"""Room for the boot id. A multiple of 8, so that the times after it are aligned."""
_FILE_BYTES = _HEADER_BYTES + 8 * SITES_MAX * SITES_MAX


def open_link_queues(directory: Path) -> memoryview[float]:
    """Map the file in the directory that all hosts of a cluster share. Raises Unavailable."""
    path = directory / FILE_NAME
    try:
        header = _BOOT_ID.read_bytes().ljust(_HEADER_BYTES)
        with open(os.open(path, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW, 0o600), "r+b") as file:
            fcntl.flock(file, fcntl.LOCK_EX)
            content = file.read()
            if len(content) != _FILE_BYTES or not content.startswith(header):
                file.seek(0)  # the times of another boot mean nothing
                file.write(header.ljust(_FILE_BYTES, b"\0"))
                file.truncate()
            mapped = mmap.mmap(file.fileno(), _FILE_BYTES, trackfd=False)
            fcntl.flock(file, fcntl.LOCK_UN)  # the mapping keeps the file open
    except OSError as error:
        raise Unavailable(
            f"the hosts share their links through {path}, which cannot be used: {error.strerror}; "
            "put the host's directory into a directory that the host may write to"
        ) from error
    return memoryview(mapped)[_HEADER_BYTES:].cast("d")
