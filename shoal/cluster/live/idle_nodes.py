"""Asks the kernel whether a node is waiting for work. That costs far less CPU time than asking the node."""

from shoal.cluster.record import Cluster, ClusterError, require_running_cluster

EPOLL_WAIT = b"ep_poll", b"do_epoll_wait"
"""The kernel's function in which an event loop sleeps; it depends on inlining (proc_pid_wchan(5))."""


class IdleNodeCheck:
    """Tells whether a node's event loop is asleep."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._idle_pids: dict[str, int] = {}

    def __call__(self, node: str) -> bool:
        """Return False if the node is working, starved, blocked, frozen or dead, or if that is unknown."""
        if self._cluster.is_remote:
            return False
        try:
            if (pid := self._idle_pids.pop(node, None)) is None:
                if (
                    process := require_running_cluster(self._cluster.name).node_by_name(node).process
                ) is None:
                    return False
                pid = process.pid
            with open(f"/proc/{pid}/wchan", "rb", buffering=0) as file:
                if file.read(64).partition(b".")[0] in EPOLL_WAIT:  # compilers add suffixes
                    self._idle_pids[node] = pid
        except OSError, ClusterError:
            return False
        return node in self._idle_pids
