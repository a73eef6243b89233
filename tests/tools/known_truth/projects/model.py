"""Describes the parts of a generated project, and says which are wrong. It imports nothing from Shoal."""

import itertools
from dataclasses import dataclass

SETTLE_S, OUTAGE_S = 8.0, 12.0
WAIT_S = 2 * OUTAGE_S
"""The manual promises to wait this long for a lock or a job."""
RESULTS = ("append", "add")
"""The write that the tests count. Only the second is idempotent."""
OTHERS = ("read", "tidy")
REACTIONS = ("fail", "repeat the call", "start again", "skip the call", "stop and report success")


def steps_of(calls):
    """Run a handler, which retries at most once: yield each call, and receive whether it has failed.

    ``calls`` are pairs of a call and the reaction to its error. Returns whether the handler reports success.
    """
    position, has_retried = 0, False
    while position < len(calls):
        call, reaction = calls[position]
        if not (yield call) or reaction == "skip the call":
            position += 1
        elif reaction == "stop and report success":
            break
        elif reaction == "fail" or has_retried:
            return False
        else:
            has_retried, position = True, position if reaction == "repeat the call" else 0
    return True


@dataclass(frozen=True)
class Handler:
    """The code of a request, or of a job."""

    calls: tuple[tuple[str, str], ...]
    is_job: bool = False
    back_off_s: float = 1.0
    """After how long a failed job is tried again."""

    @property
    def service(self):
        return "worker" if self.is_job else "web"

    def bug(self):
        """Return the call that a finding must name; None if no broken call leads to a wrong count."""
        if self.is_job and "append" in dict(self.calls):
            return "append"  # a kill after the write repeats the job
        for broken, arrives in itertools.product(range(len(self.calls)), (False, True)):
            count = self._count_after(broken, arrives)
            if count not in (1, None):
                return self.calls[broken][0] if count == 0 else "append"
        return None

    def _count_after(self, broken, arrives):
        """Return the count after one broken call; None if the handler reports the failure."""
        steps, count = steps_of(self.calls), 0
        call = next(steps)
        for number in itertools.count():
            if call in RESULTS and (arrives or number != broken):
                count = count + 1 if call == "append" else 1
            try:
                call = steps.send(number == broken)
            except StopIteration as end:
                return count if end.value else None
        raise AssertionError


@dataclass(frozen=True)
class Lock:
    """A request that holds a lock, and leaves it behind if a call fails."""

    expiry_s: int | None
    service = "web"

    def bug(self):
        return "lock" if self.expiry_s is None or self.expiry_s > WAIT_S else None


@dataclass(frozen=True)
class Daemon:
    """A program that polls the database, and exits at its first error."""

    code: int
    next_code: int | None
    """With which code each later start ends at once, because of a pid file; None if it works again."""
    restart: str
    service = "mailer"

    def bug(self):
        is_restarted = self.restart == "always" or (self.restart == "on-failure" and self.code != 0)
        return "" if self.code == 139 or self.next_code is not None or not is_restarted else None


@dataclass(frozen=True)
class Batch:
    """A program that works for some time, and then exits."""

    duration_s: float
    code: int
    service = "report"

    def bug(self):
        return "" if self.code else None


PAYMENT_STYLES = {
    "header": "/charges",
    "body": "/charges",
    "put": "/charges",
    "conflict": "/charges",
    "found": "/charges",
    "unique": "charges",
    "on conflict": "charges",
    "no row": "charges",
    "transaction": "charges",
    "set": "",
    "member": "",
    "script": "EVAL",
    "retryable write": "charges",
    "filter": "charges",
    "grpc": "Charge",
}
"""The ways in which a server recognizes a payment by its key, each with a word of its call."""


@dataclass(frozen=True)
class Payment:
    """A request that repeats its payment after any error. Its tests check only the status."""

    style: str
    key: str
    """With "new", each attempt draws its own key. With "none", there is no key. "same" is right."""
    answer: str = "empty"
    """What a server of HTTP or gRPC says: "empty", a "word" that never changes, or the "id" of the charge."""
    ledger: str = ""
    """Whether a server of HTTP books in a database "with the key", which is unique there, or "without it"."""

    @property
    def service(self):
        return "bank" if self.ledger else "web"

    def bug(self):
        if self.ledger == "without it":
            return "INSERT"
        return None if self.key == "same" else PAYMENT_STYLES[self.style]


TAKE_ONE, PUT_ONE_BACK = ("INCRBY", "{order}", "-1"), ("INCRBY", "{order}", "+1")
ROLLBACKS = (
    ((TAKE_ONE,), PUT_ONE_BACK),
    ((("DECR", "{order}"),), ("INCR", "{order}")),
    ((("SET", "{order}", "0"),), ("SET", "{order}", "1")),
    ((("SET", "{order}", "open"), ("SET", "{order}", "sold")), ("SET", "{order}", "open")),
)
"""The commands that take an item from the stock, and the command that puts it back."""


@dataclass(frozen=True)
class Checkout:
    """A request that takes an item, and then the money. Without money, it starts again or refuses."""

    takes: tuple[tuple[str, ...], ...]
    undo: tuple[str, ...]
    attempts: int
    payment = Payment("header", "same")
    service = "web"

    def bug(self):
        verb = self.takes[0][0]
        return verb if verb != "SET" and self.attempts > 1 and not self.undo else None
