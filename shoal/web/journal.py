"""The time-ordered log of records that the page plays back. page/journal.js reads it.

| kind      | key              | value                                                              |
|-----------|------------------|--------------------------------------------------------------------|
| host      | NODE             | `state` (alive, silent, frozen, dead), and HostOverview            |
| absent    | NODE             | a message, while it is not alive                                   |
| fault     | ID/NODE          | its description, scope and end time                                |
| change    | network          | a message, in a lab that knows its faults only as text             |
| traffic   | NETWORK          | packets per second                                                 |
| call      | FROM TO PORT     | caller, callee and TCP port, once a watched packet has shown them  |
| unseen    | all              | true while no page is open, so that nothing is recorded            |
| event     |                  | a message                                                          |
| peers     |                  | a node, and the peers that it has dropped, or has again            |
| drops     |                  | node, network, reason, count                                       |
| packet    |                  | its headers, its path, and its bytes as a pcapng block             |
| connection|                  | its ends, its fate, and the steps of its first packet and answer   |
| sites     | all              | the Topology, if the cluster has sites                             |
| late      | all              | a message, while Shoal is late with delayed packets                |
| load      |                  | a period, and the bytes and drops of each link, port and pair      |
| timing    | all              | an error or none, while calls are followed                         |
| calls     |                  | their links, ports and pairs, their count, and some durations      |
| untimed   | SUBJECT or all   | sentences on the calls that are not counted                        |
| closed    | SUBJECT          | the subject, while this machine refuses the calls to that port     |
| trace     | NUMBER           | what a command or a failover has caused, as the lines of a diagram |
| left_out  |                  | how many watched packets are not in the journal                    |

A keyed record stays in effect until the next one with the same kind and key. A null value deletes it.
"""

import math
from collections import deque
from collections.abc import Callable, Iterable
from itertools import chain
from typing import Any

import msgspec

KEPT_S = 600.0
RECORDS_MAX = 20_000
PACKETS_MAX = 10_000
CONNECTIONS_MAX = 500
SAMPLES_MAX = 2_400
"""Measurements have their own limits, so that they do not push other records out. The oldest go first."""
CALL_GROUPS_MAX = 20_000


class Record(msgspec.Struct, frozen=True, array_like=True):
    """A timestamped event or state change that the live page shows.

    ``at`` is in seconds: Unix time in a live cluster, and otherwise virtual time.
    """

    at: float
    kind: str
    key: str
    value: Any


class ClusterEventJournal:
    """A time-ordered log of a cluster's events and state changes, which the live page plays back.

    A record with a key sets a piece of state, such as a host's status. A record without a key is a one-off
    event. Old records are evicted to limit the size, but the state that they have set is kept.
    """

    def __init__(self, kept_s: float = math.inf) -> None:
        self.listeners: list[Callable[[Record | None], None]] = []
        """Callbacks for each new record. They get None when the journal is cleared."""
        self.begin: float | None = None
        self.now = 0.0
        self._kept_s = kept_s
        self._records: deque[Record] = deque()
        self._measured: dict[str, deque[Record]] = {
            "load": deque(maxlen=SAMPLES_MAX),
            "calls": deque(maxlen=CALL_GROUPS_MAX),
            "connection": deque(maxlen=CONNECTIONS_MAX),
            "packet": deque(maxlen=PACKETS_MAX),
        }
        """The frequent kinds have limits of their own, so that they do not displace the others."""
        self._before: dict[tuple[str, str], Record] = {}
        self._latest: dict[tuple[str, str], Any] = {}

    @classmethod
    def from_records(cls, records: Iterable[Record], begin: float | None, now: float) -> ClusterEventJournal:
        """Rebuild a journal for playback from existing records, which cover the time ``begin`` to ``now``."""
        journal = cls()
        journal.begin, journal.now = begin, now
        journal._records.extend(records)
        return journal

    @property
    def records_for_initial_page_load(self) -> list[Record]:
        """The records to send to a browser that has just opened the live page.

        The list begins with the cluster's state at the start of the retained history. The events and state
        changes since then follow, and the measurements and captured packets come last.
        """
        return [*self._before.values(), *self._records, *chain(*self._measured.values())]

    def clear(self) -> None:
        """Discard all records, and notify the listeners."""
        self.begin, self.now = None, 0.0
        for records in (self._records, *self._measured.values()):
            records.clear()
        self._before.clear()
        self._latest.clear()
        for listener in self.listeners:
            listener(None)

    def advance_time(self, now: float) -> None:
        """Advance the journal's time to ``now``, and evict old records to stay within its limits."""
        self.now = max(self.now, round(now, 6))
        self.begin = self.now if self.begin is None else max(self.begin, self.now - self._kept_s)
        while self._records and (self._records[0].at < self.begin or len(self._records) > RECORDS_MAX):
            old = self._records.popleft()
            self.begin = max(self.begin, old.at)
            if old.key and old.value is not None:
                self._before[old.kind, old.key] = old
            else:
                self._before.pop((old.kind, old.key), None)
        for captured in self._measured.values():
            while captured and captured[0].at < self.begin:
                captured.popleft()

    def get(self, kind: str, key: str) -> Any:
        """Return the latest value recorded for a kind and key, such as ("host", "node-1"), or None."""
        return self._latest.get((kind, key))

    def latest_values_by_key(self, kind: str) -> dict[str, Any]:
        """Return the latest value for each key of one kind of record, such as "host" or "fault"."""
        return {key: value for (record_kind, key), value in self._latest.items() if record_kind == kind}

    def record_state(self, kind: str, key: str, value: Any, at: float | None = None) -> None:
        """Record a new value for a piece of state, such as ("host", "node-1"), unless it is unchanged.

        The value None deletes the key. ``at`` is the time of a change that a poll has only now shown.
        """
        if value == self.get(kind, key):
            return
        self._latest[kind, key] = value
        if value is None:
            del self._latest[kind, key]
        self._append_and_notify(Record(self.now if at is None else round(at, 6), kind, key, value))

    def record_event(self, kind: str, value: Any, at: float | None = None) -> None:
        """Append a one-off event to the journal, timestamped with the journal's current time.

        Pass ``at`` for an event that has happened earlier.
        """
        self._append_and_notify(Record(self.now if at is None else round(at, 6), kind, "", value))

    def _append_and_notify(self, record: Record) -> None:
        self._measured.get(record.kind, self._records).append(record)
        for listener in self.listeners:
            listener(record)
