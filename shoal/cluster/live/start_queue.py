"""Lets the nodes of a large cluster start a few at a time.

Hundreds of nodes that start together compete for the cores and for the same addresses, and their calls time
out. So the next node starts when an earlier one has joined the swarm, or has died.

The nodes of a cluster's start share a pipe, which is closed when all have joined. Until then, no node waits
for the others with a timeout, and the leader moves no task away from a node whose turn has not come.
"""

import os
from collections import deque
from collections.abc import Iterable, Iterator

from shoal.cluster.record import NodeEntry

AT_ONCE = max(8, 2 * (os.process_cpu_count() or 1))


class NodeStartQueue:
    """The nodes that wait for their start, and the names of those that have not joined yet."""

    def __init__(self) -> None:
        self._waiting: deque[NodeEntry] = deque()
        self._joining: set[str] = set()
        self.all_joined: int | None = None
        """The end of the pipe that nodes read. It is None once the cluster has started."""
        self._writer: int | None = None

    def __len__(self) -> int:
        return len(self._waiting)

    def open_pipe(self) -> None:
        """Create the pipe for the nodes that are added next."""
        self.all_joined, self._writer = os.pipe()

    def add(self, entries: Iterable[NodeEntry]) -> None:
        """Put nodes at the end of the queue."""
        self._waiting.extend(entries)

    def take_due(self) -> Iterator[NodeEntry]:
        """Yield the nodes that may start now."""
        while self._waiting and len(self._joining) < AT_ONCE:
            entry = self._waiting.popleft()
            if entry.process is None:  # else `shoal restart` has started it
                self._joining.add(entry.config.name)
                yield entry
        if not self._waiting and not self._joining and self.all_joined is not None:
            self.close_writer()
            os.close(self.all_joined)
            self.all_joined = None

    def end_turn(self, entry: NodeEntry) -> None:
        """Note that a node has joined or died."""
        self._joining.discard(entry.config.name)

    def close_writer(self) -> None:
        """Close this process's writing end of the pipe. Each forked child must do so at once."""
        if self._writer is not None:
            os.close(self._writer)
            self._writer = None
