"""Asks the kernel whether a node is waiting for work. That costs far less CPU time than asking the node."""

from __future__ import annotations

from collections.abc import Callable

from shoal.cluster.record import ClusterError, NodeEntry

EPOLL_WAIT = b"ep_poll", b"do_epoll_wait"
"""The kernel's function in which an event loop sleeps; it depends on inlining (proc_pid_wchan(5))."""


class IdleNodeCheck:
    """Tells whether a node's event loop is asleep. ``entry`` returns a node's current NodeEntry."""

    def __init__(self, entry: Callable[[str], NodeEntry]) -> None:
        self._entry = entry
        self._idle_pids: dict[str, int] = {}

    def __call__(self, node: str) -> bool:
        """Return False if the node is working, starved, blocked, frozen or dead, or if that is unknown."""
        try:
            if (pid := self._idle_pids.pop(node, None)) is None:
                if (process := self._entry(node).process) is None:
                    return False
                pid = process.pid
            with open(f"/proc/{pid}/wchan", "rb", buffering=0) as file:
                if file.read(64).partition(b".")[0] in EPOLL_WAIT:  # compilers add suffixes
                    self._idle_pids[node] = pid
        except (OSError, ClusterError):
            return False
        return node in self._idle_pids
