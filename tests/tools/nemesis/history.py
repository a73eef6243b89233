"""Records what users and nemeses do, and the problems that are found."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass, field

GRACE_S = 3.0
"""After a node is back, earlier requests to it can still fail for this time."""


@dataclass(slots=True)
class History:
    """The actions of one stress test. ``now`` returns the time of the testbed."""

    now: Callable[[], float]
    emit: Callable[[str], object] = lambda line: None
    counts: Counter[str] = field(default_factory=Counter)
    found: list[str] = field(default_factory=list)
    memory: list[str] = field(default_factory=list)
    """The lines of the report on a live cluster's memory."""

    def add(self, who: str, what: str) -> None:
        """Record an action and its result."""
        self.counts[who.partition("-")[0]] += 1
        self.emit(f"{self.now():9.3f} {who} {what}")

    def find(self, what: str) -> None:
        """Record a problem."""
        self.found.append(f"{self.now():.3f} s: {what}")
        self.emit(f"{self.now():9.3f} FOUND {what}")


@dataclass(slots=True)
class Absences:
    """Knows when each node was killed or frozen. Then it does not have to answer."""

    now: Callable[[], float]
    away: dict[str, None] = field(default_factory=dict)
    _ended: dict[str, float] = field(default_factory=dict)

    def begin(self, node: str) -> None:
        """A node is about to be killed or frozen."""
        self.away[node] = None

    def end(self, node: str) -> None:
        """A node answers again."""
        del self.away[node]
        self._ended[node] = self.now()

    def touch(self, node: str, since: float) -> bool:
        """Return whether a node was away at any time since then, or just before."""
        return node in self.away or self._ended.get(node, -GRACE_S) + GRACE_S > since
