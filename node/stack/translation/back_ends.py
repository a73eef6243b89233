"""Round-robin scheduling over a service's tasks in one network (Linux: net/netfilter/ipvs/ip_vs_rr.c)."""

from bisect import bisect_right

from ...model.failpoint import Failpoint, no_fault


class BalancerBackendPool:
    """The addresses of a service's tasks, among which a balancer chooses in round-robin order.

    A draining task keeps its connections, but gets no new ones. Through the hook ``failpoint``, an injected
    fault can postpone the draining or removal of tasks, which leaves the balancer with stale entries.
    """

    def __init__(self, service: str, failpoint: Failpoint = no_fault) -> None:
        self.service = service
        """The service's name, for display."""
        self._failpoint = failpoint
        self._delayed_updates: dict[bytes, bool] = {}
        """Held-back updates: the task is draining (True) or gone (False)."""
        self._takes_new: dict[bytes, bool] = {}
        self._open: list[bytes] | None = None
        """Sorted cache of the tasks that accept new connections; None after a change."""
        self._last = b""
        self.choices = 0
        """The number of tasks among which the latest choice was made."""

    def __len__(self) -> int:
        """Return the number of tasks, including draining ones."""
        return len(self._takes_new)

    def add_or_update(self, address: bytes, *, takes_new: bool) -> None:
        """Add a task, or change whether it accepts new connections."""
        self._delayed_updates.pop(address, None)
        if not takes_new and self._takes_new.get(address) and self._failpoint().lost:
            self._delayed_updates[address] = True
            return
        self._takes_new[address] = takes_new
        self._open = None

    def remove(self, address: bytes) -> None:
        """Remove the task with this IP address from the load balancer's pool, if it is there."""
        self._delayed_updates.pop(address, None)
        if self._takes_new.get(address) and self._failpoint().lost:
            self._delayed_updates[address] = False
            return
        self._takes_new.pop(address, None)
        self._open = None

    def list_backend_states(self) -> list[tuple[bytes, bool]]:
        """Return (address, accepts new connections) for each task, sorted."""
        self._apply_delayed_updates()
        return sorted(self._takes_new.items())

    def takes_new(self, address: bytes) -> bool:
        """Return whether a task accepts new connections."""
        self._apply_delayed_updates()
        return self._takes_new.get(address, False)

    def is_listed_as_open(self, address: bytes) -> bool:
        """Return whether a task accepts new connections, without asking a fault for held-back updates."""
        return self._takes_new.get(address, False)

    def choose_next_task(self) -> bytes | None:
        """Return the next task in round-robin order; None if no task accepts new connections."""
        self._apply_delayed_updates()
        if self._open is None:
            self._open = sorted(address for address, takes_new in self._takes_new.items() if takes_new)
        self.choices = len(self._open)
        if not self._open:
            return None
        self._last = self._open[bisect_right(self._open, self._last) % len(self._open)]
        return self._last

    def _apply_delayed_updates(self) -> None:
        """Apply the updates to the task list that a fault has held back, once that fault has ended."""
        if not self._delayed_updates or self._failpoint().lost:
            return
        delayed, self._delayed_updates = self._delayed_updates, {}
        for address, still_there in delayed.items():
            if still_there:
                self.add_or_update(address, takes_new=False)
            else:
                self.remove(address)
