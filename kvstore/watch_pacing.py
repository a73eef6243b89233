"""Lets a watch take a flood of changes in a few large batches.

etcd sends a message for each revision to each watch that is up to date. With hundreds of clients on one
machine, these messages cost more than the changes in them. But a watch that begins in the past gets up to a
thousand revisions in one message. So a watch that has had too many revisions rests, and then begins anew.

It does not rest while its own client waits for a revision, such as that of a write.
"""

import asyncio
import contextlib
import math
from collections.abc import Callable, Sequence

from .store import KeyChangeEvent, WatchEventBatch

BURST_REVISIONS = 32
"""So many revisions in a row arrive without delay."""
REVISIONS_PER_REST = 4
"""After them, a watch rests if more than so many revisions come in the time of one rest."""


class WatchPacer:
    """Decides when the watches of one client rest. ``rest_s()`` is the length of a rest; 0: never."""

    def __init__(self, rest_s: Callable[[], float]) -> None:
        self._rest_s = rest_s
        self._allowance, self._counted_at = float(BURST_REVISIONS), -math.inf
        self._awaited = 0
        self._has_caller = asyncio.Event()

    def count_revisions(self, count: int) -> None:
        """Note that a message has brought so many revisions."""
        if rest_s := self._rest_s():
            now = asyncio.get_running_loop().time()
            earned = (now - self._counted_at) / rest_s * REVISIONS_PER_REST
            self._allowance = max(0.0, min(self._allowance + earned, BURST_REVISIONS) - count)
            self._counted_at = now

    @property
    def is_flooded(self) -> bool:
        """Whether revisions come too fast to take them one by one."""
        return self._allowance == 0

    def should_rest(self, delivered: int) -> bool:
        """Return whether a watch that has delivered all changes up to this revision rests now."""
        return self.is_flooded and delivered >= self._awaited

    def await_revision(self, revision: int) -> None:
        """Note that the client has learned of a revision, and may wait for it. That ends a rest."""
        self._awaited = revision
        self._has_caller.set()

    async def rest(self) -> None:
        """Wait for the time of a rest, or until the client needs a revision."""
        self._has_caller.clear()
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(self._rest_s()):
                await self._has_caller.wait()


def merge_batches(batches: Sequence[WatchEventBatch]) -> WatchEventBatch:
    """Join the batches of successive revisions. Of successive puts to one key, only the last is kept."""
    events: list[KeyChangeEvent] = []
    last_put: dict[str, int] = {}
    for batch in batches:
        for event in batch.events:
            earlier = last_put.pop(event.key, None)
            if event.item is None:
                events.append(event)
            elif earlier is None:
                last_put[event.key] = len(events)
                events.append(event)
            else:
                last_put[event.key] = earlier
                events[earlier] = event
    return WatchEventBatch(batches[-1].revision, tuple(events))
