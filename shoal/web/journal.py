"""The log that the page plays: records in the order of time. page/journal.js reads it.

| kind      | key              | value                                                              |
|-----------|------------------|--------------------------------------------------------------------|
| host      | NODE             | `state` (alive, silent, frozen, dead), and HostOverview            |
| absent    | NODE             | a message, while it is not alive                                   |
| fault     | ID/NODE          | what it does, and to whom                                          |
| change    | network          | a message, in a lab that knows its faults only as text             |
| traffic   | NETWORK          | packets a second                                                   |
| unseen    | all              | true while no page is looked at, so that nothing is recorded       |
| event     |                  | a message                                                          |
| drops     |                  | node, network, reason, count                                       |
| packet    |                  | its headers, its walk, and its bytes as a block of pcapng          |
| left_out  |                  | how many watched packets are not in the journal                    |

A record with a key holds until the next one with that kind and key. The value null ends it.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable
from typing import Any

import msgspec

KEPT_S = 600.0
RECORDS_MAX = 20_000
PACKETS_MAX = 10_000


class Record(msgspec.Struct, frozen=True, array_like=True):
    """``at`` is in seconds: since 1970 in a live cluster, else of virtual time."""

    at: float
    kind: str
    key: str
    value: Any


class Journal:
    """Keeps the last records, and what the older ones have left to hold."""

    def __init__(self, kept_s: float = math.inf) -> None:
        self.listeners: list[Callable[[Record | None], None]] = []
        """They get each new record, and None when the journal begins anew."""
        self.begin: float | None = None
        self.now = 0.0
        self._kept_s = kept_s
        self._records: deque[Record] = deque()
        self._packets: deque[Record] = deque(maxlen=PACKETS_MAX)
        self._before: dict[tuple[str, str], Record] = {}
        self._latest: dict[tuple[str, str], Any] = {}

    @property
    def records(self) -> list[Record]:
        """All that a new page needs."""
        return [*self._before.values(), *self._records, *self._packets]

    def clear(self) -> None:
        """Begin anew."""
        self.begin, self.now = None, 0.0
        for kept in (self._records, self._packets, self._before, self._latest):
            kept.clear()
        for listener in self.listeners:
            listener(None)

    def advance(self, now: float) -> None:
        """Let time pass, and forget what is too old or too much."""
        self.now = max(self.now, round(now, 6))
        self.begin = self.now if self.begin is None else max(self.begin, self.now - self._kept_s)
        while self._records and (self._records[0].at < self.begin or len(self._records) > RECORDS_MAX):
            old = self._records.popleft()
            self.begin = max(self.begin, old.at)
            if old.key and old.value is not None:
                self._before[old.kind, old.key] = old
            else:
                self._before.pop((old.kind, old.key), None)
        while self._packets and self._packets[0].at < self.begin:
            self._packets.popleft()

    def get(self, kind: str, key: str) -> Any:
        """Return what holds now, or None."""
        return self._latest.get((kind, key))

    def all(self, kind: str) -> dict[str, Any]:
        """Return all of one kind that holds now, by key."""
        return {key: value for (its, key), value in self._latest.items() if its == kind}

    def set(self, kind: str, key: str, value: Any) -> None:
        """Record what holds from now on, if that is a change."""
        if value == self.get(kind, key):
            return
        self._latest[kind, key] = value
        if value is None:
            del self._latest[kind, key]
        self._append(Record(self.now, kind, key, value))

    def add(self, kind: str, value: Any, at: float | None = None) -> None:
        """Record what happens now. Only a packet can be earlier."""
        self._append(Record(self.now if at is None else round(at, 6), kind, "", value))

    def _append(self, record: Record) -> None:
        (self._packets if record.kind == "packet" else self._records).append(record)
        for listener in self.listeners:
            listener(record)
