"""Switches the calling thread to another network namespace for the duration of a block."""

import contextlib
import os
from collections.abc import Iterator

from shoal.system.linux import syscalls

CURRENT = "/proc/thread-self/ns/net"


@contextlib.contextmanager
def inside_netns(descriptor: int) -> Iterator[None]:
    """Run the block in the network namespace of this file descriptor. Raises OSError."""
    with _restoring_netns():
        syscalls.setns(descriptor, syscalls.CLONE_NEWNET)
        yield


def create_netns() -> int:
    """Create a network namespace, and return a file descriptor that keeps it alive. Raises OSError."""
    with _restoring_netns():
        syscalls.unshare(syscalls.CLONE_NEWNET)
        return os.open(CURRENT, os.O_RDONLY)


@contextlib.contextmanager
def _restoring_netns() -> Iterator[None]:
    with open(CURRENT, "rb", buffering=0) as previous:
        try:
            yield
        finally:
            syscalls.setns(previous.fileno(), syscalls.CLONE_NEWNET)
