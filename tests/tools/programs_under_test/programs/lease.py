"""One member keeps a number. The others add to it, and only who has the lease may do so.

python lease.py ME OTHER ...

A lease ends by itself. Its holder may believe that it still has it: its clock is slow, or it was frozen. So
leases have numbers, and the keeper refuses what comes with an old one.
"""

import sys
import threading
import time

from requests_as_lines import Failed, result, serve

LEASE_S = 1.0
me, keeper = sys.argv[1], min(sys.argv[1:])
lock = threading.Lock()


class Keeper:
    """The number, and who may change it."""

    value, lease, holder, end = 0, 0, "", 0.0

    def grant(self, _, name):
        """Give out the lease, if nobody else has it."""
        if name != self.holder and time.monotonic() < self.end:
            raise Failed(f"{self.holder} has the lease")
        self.lease, self.holder, self.end = self.lease + 1, name, time.monotonic() + LEASE_S
        return self.lease

    def change(self, lease, value):
        """Set the number."""
        if lease != self.lease:
            raise Failed("this lease has ended")
        self.value = value


class Worker:
    """Adds to the number while it has the lease."""

    lease, end = 0, 0.0

    def add(self, *_):
        """Add one, and return the sum."""
        with lock:
            if time.monotonic() > self.end:
                end = time.monotonic() + LEASE_S
                self.lease, self.end = result(keeper, "grant", "", me), end
            try:
                value = result(keeper, "value") + 1
                result(keeper, "change", self.lease, value)
            except (Failed, TimeoutError):
                self.end = 0.0  # a change that is still on its way must not come between later ones
                raise
            return value


kept = Keeper()
serve(
    {
        "add": Worker().add,
        "grant": kept.grant,
        "change": kept.change,
        "value": lambda *_: kept.value,
        "state": lambda *_: result(keeper, "value"),
    }
)
