"""Logs the requests of nodes to stores and to each other, with their responses, for failure reports.

swarm store: commit put networks/3k2x if networks_guard at 9, networks/3k2x absent -> revision 12
swarm store: watch event of revision 12: put networks/3k2x
node-3: probe -> nobody answered: a fault cuts it off
"""

from collections import deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass

import msgspec

from shoal.kvstore.store import (
    CommitResult,
    Compare,
    Delete,
    KeyValue,
    PrefixSnapshot,
    Put,
    Transaction,
    WatchEventBatch,
)
from shoal.node.model.ids import SHORT_LENGTH, short
from shoal.node.state import keys
from shoal.scenario.results.result import Line

KEPT = 30
KEYS_SHOWN = 12
"""How many keys of one transaction or batch are shown."""
SLOW_S = 0.05
"""An exchange that takes at least this long is shown with its duration."""
SWARM, OWN = "swarm store", "own store"

type RequestSubject = str | Transaction | WatchEventBatch
"""A text is a key, a prefix, or words to show after the verb."""


@dataclass(frozen=True, slots=True)
class StoreTransactionRecord:
    """One transaction of one client. Times are seconds since the start.

    ``succeeded`` is True if the transaction was applied, and False if it was refused and changed nothing. It
    is None if no answer came: then the transaction may have been applied at any time after its start.
    """

    client: str
    store: str
    """The store of the transaction: "swarm", or the name of the node that owns a local store."""
    start: float
    end: float
    transaction: Transaction
    succeeded: bool | None


class NodeRequestRecord(msgspec.Struct, frozen=True):
    """A node's request to a store or another node, with the response or error that the node saw.

    Delays and errors from injected faults are included.
    """

    node: str
    to: str
    """SWARM, OWN, or the name of another node."""
    verb: str
    about: RequestSubject = ""
    answer: object = None
    """Whatever the request has returned, such as a CommitResult or a revision."""
    problem: str = ""
    """The error message, if there was no response."""
    unsure: bool = False
    """Whether the request may have taken effect although there was no response."""
    took_s: float = 0.0

    @property
    def is_routine_success(self) -> bool:
        """Whether this is a successful read, heartbeat or similar request, which failure reports omit."""
        is_known = self.verb == "watch event" and self.to == OWN  # the transaction itself comes just before
        return not self.problem and (is_known or self.verb in ("get", "list", "renew", "probe", "announce"))

    def is_same_failure_as(self, other: NodeRequestRecord) -> bool:
        """Return whether this record and ``other`` are the same kind of request, with the same error."""
        mine = self.node, self.to, self.verb, self.problem
        return bool(self.problem) and mine == (other.node, other.to, other.verb, other.problem)


class NodeRequestLog:
    """Keeps the latest requests of nodes to stores and to each other, for failure reports.

    Successful reads, heartbeats and repeated errors are left out. ``now()`` returns the seconds since the
    start.
    """

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._last: deque[tuple[float, NodeRequestRecord]] = deque(maxlen=KEPT)

    def record_request(self, exchange: NodeRequestRecord, at: float | None = None) -> None:
        """Log a node's request and its response at time ``at``, by default now.

        Successful reads, heartbeats and repeated errors are ignored.
        """
        if not exchange.is_routine_success and not any(
            exchange.is_same_failure_as(other) for _, other in self._last
        ):
            self._last.append((self._now() if at is None else at, exchange))

    def report_lines(self) -> tuple[Line, ...]:
        """Return one report line for each logged request and its response."""
        return tuple(
            Line(at=at, who=exchange.node, what=describe_request_and_response(exchange))
            for at, exchange in self._last
        )


def store_operation_of(exchange: NodeRequestRecord, now: float) -> StoreTransactionRecord | None:
    """Convert a node's finished request into the record of a store transaction that invariants check.

    ``now`` is its end time. Return None if the request was no transaction on the swarm's store.
    """
    if not isinstance(exchange.about, Transaction) or exchange.to != SWARM:
        return None
    succeeded = isinstance(exchange.answer, CommitResult) and exchange.answer.succeeded
    done = None if exchange.unsure else succeeded
    return StoreTransactionRecord(exchange.node, "swarm", now - exchange.took_s, now, exchange.about, done)


def describe_request_and_response(exchange: NodeRequestRecord) -> str:
    """Describe a node's request and its response in one line."""
    asked = f"{exchange.to}: {exchange.verb} {_describe_request(exchange.about)}".rstrip()
    if isinstance(exchange.about, WatchEventBatch):
        return asked
    late = f" after {exchange.took_s:.2f} s" if exchange.took_s >= SLOW_S else ""
    if exchange.problem:
        silence = "" if exchange.to in (SWARM, OWN) else "nobody answered: "
        return f"{asked} ->{late} {silence}{exchange.problem}"
    return f"{asked} ->{late} {_describe_response(exchange)}"


def _describe_request(about: RequestSubject) -> str:
    match about:
        case WatchEventBatch():
            return f"of revision {about.revision}: " + _describe_puts_and_deletes(
                Delete(event.key) if event.item is None else Put(event.key, b"") for event in about.events
            )
        case Transaction():
            relied = _join_first_few([_describe_transaction_condition(compare) for compare in about.compares])
            return _describe_puts_and_deletes(about.operations) + (f" if {relied}" if relied else "")
    return shorten_store_key(str(about))


def _describe_response(exchange: NodeRequestRecord) -> str:
    match exchange.verb, exchange.answer:
        case "commit", CommitResult(succeeded=True, revision=revision):
            return f"revision {revision}"
        case "commit", CommitResult(current=current):
            stands = [Compare(key, item.modified if item else 0) for key, item in current.items()]
            relied = exchange.about.compares if isinstance(exchange.about, Transaction) else ()
            return "refused: " + _join_first_few(
                [_describe_transaction_condition(compare) for compare in stands if compare not in relied]
            )
        case "list", PrefixSnapshot(revision=revision, items=items):
            return f"{len(items)} keys, revision {revision}"
        case "get", KeyValue(modified=modified):
            return f"at {modified}"
        case "get", None:
            return "absent"
        case "grant", lease:
            return f"lease {lease}"
        case "announce", revision:
            return f"it knows revision {revision}"
    return "answered" if exchange.verb == "probe" else "done"


def _describe_transaction_condition(compare: Compare) -> str:
    return f"{shorten_store_key(compare.key)} " + (f"at {compare.modified}" if compare.modified else "absent")


def _describe_puts_and_deletes(operations: Iterable[Put | Delete]) -> str:
    """List the store keys that these operations write and delete, as in "put a, b; delete c"."""
    named: dict[str, list[str]] = {"put": [], "delete": []}
    for change in operations:
        named["put" if isinstance(change, Put) else "delete"].append(shorten_store_key(change.key))
    return (
        "; ".join(f"{verb} {_join_first_few(names)}" for verb, names in named.items() if names) or "nothing"
    )


def _join_first_few(texts: list[str]) -> str:
    more = len(texts) - KEYS_SHOWN
    return ", ".join(texts[:KEYS_SHOWN]) + (f" and {more} more" if more > 0 else "")


def shorten_store_key(key: str) -> str:
    """Abbreviate a store key for display, by removing the root prefix and truncating long ids."""
    parts = key.removeprefix(keys.ROOT).split("/")
    return "/".join(short(part) if len(part) > 2 * SHORT_LENGTH else part for part in parts)
