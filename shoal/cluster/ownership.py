"""Gives one command at a time the right to start, stop or delete the cluster of a name."""

import itertools
import os
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from shoal.cluster.locks import try_command_lock
from shoal.cluster.record import ClusterTimedOut, cluster_directory_path, make_private_directory
from shoal.system.machine import timeouts


@contextmanager
def claim_cluster_name(name: str) -> Iterator[None]:
    """Wait until no other command changes the cluster, and keep others out meanwhile. Raises ClusterError.

    The cluster's directory is created if it is missing, and is removed afterwards if it is empty.
    """
    deadline = timeouts.Deadline(2 * timeouts.HANG_S, what=f'another command on cluster "{name}"')
    while not deadline.is_over():
        directory = cluster_directory_path(name)  # it changes if the other command deletes the cluster
        make_private_directory(directory.parent)
        with suppress(FileNotFoundError):  # the other command has just deleted it
            make_private_directory(directory)
        with try_command_lock(directory) as is_locked:
            if is_locked:
                try:
                    yield
                finally:
                    with suppress(OSError):
                        directory.rmdir()
                return
        time.sleep(timeouts.STEP_S)
    raise ClusterTimedOut(f'another command is still starting or stopping cluster "{name}": let it finish')


def reserve_temporary_cluster_name(purpose: str) -> str:
    """Reserve a unique name for a temporary cluster by creating its directory, and return the name.

    The name is PURPOSE-PID, with a number appended if that is taken.
    """
    name, numbers = f"{purpose}-{os.getpid()}", itertools.count(2)
    while True:
        directory = cluster_directory_path(name)
        make_private_directory(directory.parent)
        try:
            directory.mkdir(mode=0o700)
        except FileExistsError:
            name = f"{purpose}-{os.getpid()}-{next(numbers)}"
        else:
            return name
