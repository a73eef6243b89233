"""The tasks of one service in one network, and whose turn it is (Linux: net/netfilter/ipvs/ip_vs_rr.c)."""

from __future__ import annotations

from bisect import bisect_right

from ...model.failpoint import Failpoint, no_fault


class BackEnds:
    """Holds the addresses of a service's tasks. One that stops keeps its conversations.

    While ``failpoint`` loses the news that tasks stop, they stay as they were.
    """

    def __init__(self, service: str, failpoint: Failpoint = no_fault) -> None:
        self.service = service
        """The service's name, for those who read the tables."""
        self._failpoint = failpoint
        self._delayed_updates: dict[bytes, bool] = {}
        """Tasks that stop (True) or are gone (False) without the balancer knowing it."""
        self._takes_new: dict[bytes, bool] = {}
        self._open: list[bytes] | None = None
        """Those that take new conversations, sorted; None after a change."""
        self._last = b""

    def __len__(self) -> int:
        """How many tasks there are, also those that stop."""
        return len(self._takes_new)

    def set(self, address: bytes, *, takes_new: bool) -> None:
        """Add a task, or say that it takes new conversations from now on, or none."""
        self._delayed_updates.pop(address, None)
        if not takes_new and self._takes_new.get(address) and self._failpoint().lost:
            self._delayed_updates[address] = True
            return
        self._takes_new[address] = takes_new
        self._open = None

    def remove(self, address: bytes) -> None:
        """A task is gone; without effect if it is not known."""
        self._delayed_updates.pop(address, None)
        if self._takes_new.get(address) and self._failpoint().lost:
            self._delayed_updates[address] = False
            return
        self._takes_new.pop(address, None)
        self._open = None

    def listing(self) -> list[tuple[bytes, bool]]:
        """Every address, and whether it takes new conversations, sorted."""
        self._apply_delayed_updates()
        return sorted(self._takes_new.items())

    def choose(self) -> bytes | None:
        """The task whose turn it is: the next address after the last one chosen; None if none takes any."""
        self._apply_delayed_updates()
        if self._open is None:
            self._open = sorted(address for address, takes_new in self._takes_new.items() if takes_new)
        if not self._open:
            return None
        self._last = self._open[bisect_right(self._open, self._last) % len(self._open)]
        return self._last

    def _apply_delayed_updates(self) -> None:
        """After a fault, take in the news that it held back."""
        if not self._delayed_updates or self._failpoint().lost:
            return
        delayed, self._delayed_updates = self._delayed_updates, {}
        for address, still_there in delayed.items():
            if still_there:
                self.set(address, takes_new=False)
            else:
                self.remove(address)
