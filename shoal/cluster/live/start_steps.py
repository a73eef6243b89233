"""Runs a step of a cluster's start in a child process: a supervisor that has used gRPC cannot fork."""

import os
import signal
import sys
from collections.abc import Callable

from shoal.cluster.live.etcd_binary import EtcdFailed
from shoal.cluster.processes import fork
from shoal.cluster.record import ClusterError
from shoal.kvstore.errors import StoreError
from shoal.node.errors import NodeError
from shoal.node.state.codec import UndecodableRecord


def run_step_in_child(step: Callable[[], None], prepare_child: Callable[[], None], failure: str) -> None:
    """Run ``prepare_child`` and ``step`` in a forked child, and wait for it.

    If the step fails, print the cause, and raise a ClusterError with the message ``failure``.
    """

    def run() -> int:
        signal.set_wakeup_fd(-1)
        prepare_child()
        try:
            step()
        except (StoreError, NodeError, EtcdFailed, UndecodableRecord, OSError) as error:
            print(error, file=sys.stderr)
            return 1
        return 0

    if os.waitpid(fork(run), 0)[1]:
        raise ClusterError(failure)
