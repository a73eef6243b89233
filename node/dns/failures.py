"""Counts the lookups that a node's name servers have not answered with an address, for the live page."""

from ..model.overview import FailedLookup

KEPT_MAX = 64


class FailedLookupLog:
    """Keeps the latest failure of each container, name and reason."""

    def __init__(self) -> None:
        self._numbers: dict[tuple[str, str, str], int] = {}
        self._count = 0

    def record(self, container: str, name: str, reason: str) -> None:
        """Record a failure. A full log forgets its oldest."""
        self._count += 1
        self._numbers.pop((container, name, reason), None)
        self._numbers[container, name, reason] = self._count
        if len(self._numbers) > KEPT_MAX:
            del self._numbers[next(iter(self._numbers))]

    def read(self) -> tuple[FailedLookup, ...]:
        """Return the failures, the oldest first."""
        return tuple(FailedLookup(*key, number) for key, number in self._numbers.items())
