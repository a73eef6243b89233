"""Records the messages of a run and the nodes' stderr, for its diagram (diagram.py) and for `--keep`."""

import json
from collections import deque
from collections.abc import Callable, Iterator
from dataclasses import dataclass, field, replace
from typing import Any

import msgspec

from shoal.course.maelstrom.messages import Body, Message, is_client
from shoal.course.maelstrom.result import Result
from shoal.course.maelstrom.run import QUIET, MaelstromRunCallbacks
from shoal.node.interfaces import Clock
from shoal.node.model.visible import escape_control_characters

BYTES_MAX = 48 << 20
"""The memory for each of: the clients' messages, the other messages, the log lines. The oldest go first."""
ENTRY_BYTES = 300
"""The estimated memory of an entry, without its content."""
LINE_BYTES_MAX = 4_096
"""A longer log line is cut."""
INSTANT_S = 0.001
"""Times that differ by less count as one. A copy that arrives later gets an entry of its own."""
ENVELOPE = ("type", "msg_id", "in_reply_to")


@dataclass(slots=True, eq=False)
class TranscriptEntry:
    """One message or log line that was recorded during a Maelstrom run.

    ``target`` is the recipient of a message, and is empty for a log line.
    """

    number: int
    """The sequence number of the entry in the transcript."""
    at: float
    source: str
    content: bytes
    """The log line, or the fields of the body as JSON, without those of ENVELOPE."""
    target: str = ""
    type: str = ""
    msg_id: Any = None
    in_reply_to: Any = None
    id: int = 0
    arrived_at: float | None = None
    arrivals: int = 0
    is_dropped: bool = False
    """Whether the message, or a copy of it, was lost to a fault or found no receiver."""
    copies: TranscriptEntry | None = None
    """The message of which this is a late copy."""

    @property
    def payload_fields(self) -> Body:
        """The body of a message, without its type, msg_id and in_reply_to."""
        fields: Body = msgspec.json.decode(self.content)
        return fields

    @property
    def text(self) -> str:
        """The log line, or the message as in ``write key=1 value=2``. Control characters are escaped."""
        if not self.target:
            return escape_control_characters(self.content.decode(errors="backslashreplace"))
        words = (
            f"{key}={json.dumps(value, separators=(',', ':'))}" for key, value in self.payload_fields.items()
        )
        return escape_control_characters(" ".join([self.type, *words]).replace("\n", "\\n"))


class TranscriptEntryBuffer:
    """A buffer of transcript entries that drops the oldest when it exceeds BYTES_MAX."""

    def __init__(self) -> None:
        self._kept: deque[TranscriptEntry] = deque()
        self._bytes = 0
        self.by_id: dict[int, TranscriptEntry] = {}
        self.dropped = 0

    def __iter__(self) -> Iterator[TranscriptEntry]:
        return iter(self._kept)

    def add(self, entry: TranscriptEntry) -> None:
        """Add an entry, and drop the oldest if there is no room."""
        self._kept.append(entry)
        self._bytes += ENTRY_BYTES + len(entry.content) + len(entry.type)
        if entry.id:
            self.by_id[entry.id] = entry
        while self._bytes > BYTES_MAX:
            old = self._kept.popleft()
            self._bytes -= ENTRY_BYTES + len(old.content) + len(old.type)
            self.by_id.pop(old.id, None)
            self.dropped += 1


class Transcript:
    """A recording of the messages sent during a Maelstrom run, and of the nodes' log lines."""

    def __init__(self) -> None:
        self.of_clients, self.of_nodes, self.logs = (
            TranscriptEntryBuffer(),
            TranscriptEntryBuffer(),
            TranscriptEntryBuffer(),
        )
        self._now: Callable[[], float] = lambda: 0.0
        self._count = 0
        self._open: dict[str, TranscriptEntry] = {}
        """For each node, its log line that has no newline yet."""

    def make_recording_observer(self, other: MaelstromRunCallbacks = QUIET) -> MaelstromRunCallbacks:
        """Return callbacks that record a run's messages and stderr output in this transcript.

        Each event is also forwarded to the callbacks in ``other``.
        """

        def on_stderr(node: str, text: bytes) -> None:
            self._record_stderr(node, text)
            other.errors(node, text)

        def on_message(event: str, message: Message) -> None:
            if event == "send":
                self._record_send(message)
            else:
                self._record_fate(message, is_dropped=event == "drop")
            if other.messages is not None:
                other.messages(event, message)

        def on_run_start(clock: Clock) -> None:
            self._now = clock.now
            other.begins(clock)

        return replace(other, errors=on_stderr, messages=on_message, begins=on_run_start, history=True)

    def messages_in_time_order(self) -> list[TranscriptEntry]:
        """Return all messages, in the order of time."""
        return sorted([*self.of_clients, *self.of_nodes], key=lambda entry: entry.number)

    def log_lines(self) -> list[TranscriptEntry]:
        """Return all log lines, in the order of time."""
        return sorted([*self.logs, *self._open.values()], key=lambda entry: entry.number)

    def _record_stderr(self, node: str, text: bytes) -> None:
        *whole, rest = text.split(b"\n")
        pieces = [*whole, rest] if rest else whole
        for at, piece in enumerate(pieces):
            self._count += 1
            line = self._open.pop(node, None) or TranscriptEntry(self._count, self._now(), node, b"")
            line.content = (line.content + piece[:LINE_BYTES_MAX])[:LINE_BYTES_MAX]
            if at < len(whole):
                self.logs.add(line)
            else:
                self._open[node] = line

    def _record_send(self, message: Message) -> None:
        self._count += 1
        body = message.body
        content = msgspec.json.encode({key: value for key, value in body.items() if key not in ENVELOPE})
        ids = (
            value if isinstance(value, int) else None
            for value in (body.get("msg_id"), body.get("in_reply_to"))
        )
        entry = TranscriptEntry(
            self._count, self._now(), message.src, content, message.dest, str(body.get("type"))
        )
        entry.id, (entry.msg_id, entry.in_reply_to) = message.id, ids
        if is_client(message.src) or is_client(message.dest):
            self.of_clients.add(entry)
        else:
            self.of_nodes.add(entry)

    def _record_fate(self, message: Message, *, is_dropped: bool) -> None:
        entries = self.of_nodes if message.id in self.of_nodes.by_id else self.of_clients
        if (entry := entries.by_id.get(message.id)) is None:
            return
        if is_dropped:
            entry.is_dropped = True
            return
        now = self._now()
        if entry.arrived_at is not None and now - entry.arrived_at > INSTANT_S:
            self._count += 1
            entries.add(replace(entry, number=self._count, at=now, id=0, arrived_at=now, copies=entry))
            return
        entry.arrivals += 1
        entry.arrived_at = now if entry.arrived_at is None else entry.arrived_at


@dataclass(frozen=True, slots=True)
class RecordedRun:
    """The result of a run, with its transcript."""

    result: Result
    transcript: Transcript = field(default_factory=Transcript)

    @classmethod
    def play_and_record(
        cls, play: Callable[[MaelstromRunCallbacks], Result], watch: MaelstromRunCallbacks = QUIET
    ) -> RecordedRun:
        """Run a Maelstrom test by calling ``play``, and return its result with its messages and logs.

        The observer ``watch`` is also notified of each event.
        """
        transcript = Transcript()
        return cls(play(transcript.make_recording_observer(watch)), transcript)
