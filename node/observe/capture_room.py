"""Shares the buffer of a capture among segments, so that a busy network leaves room for the others."""

from collections import Counter
from collections.abc import Iterable

from ..datapath.hop import ObservationPoint

SHARES = 6
"""So many segments can fill their shares of a shared buffer at once."""


class CaptureRoom:
    """Counts the hops in a buffer. A segment may have ``share`` of them, as may an unshared buffer."""

    def __init__(self, share: int, *, is_shared: bool) -> None:
        self.size = share * SHARES if is_shared else share
        self._share, self._free = share, self.size
        self._used: Counter[str] = Counter()
        self.overflowed: set[str] = set()
        """The segments for which there was no room."""

    def reserve(self, segment: str) -> bool:
        """Take the room for one hop. Return False if there is none."""
        if self._free and (used := self._used[segment]) < self._share:
            self._used[segment] = used + 1
            self._free -= 1
            return True
        self.overflowed.add(segment if len(self.overflowed) < self._share else "")
        return False

    def release(self, points: Iterable[ObservationPoint]) -> None:
        """Give back the room of hops that have been read."""
        self._used -= Counter([point.segment for point in points])
        self._free = self.size - self._used.total()

    def take_overflowed(self) -> tuple[str, ...]:
        """Return the segments that have overflowed since the last call."""
        segments, self.overflowed = self.overflowed, set()
        return tuple(sorted(segments))
