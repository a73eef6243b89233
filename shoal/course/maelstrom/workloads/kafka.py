"""The kafka workload, with one append-only log per key.

A new client first asks for the committed offsets. It then sends messages and polls at random, and commits the
offsets that each poll has returned.
"""

from collections.abc import Mapping, Sequence
from typing import Any

from shoal.course.maelstrom.messages import Body, MalformedMessage
from shoal.course.maelstrom.workloads.workload import Request, Workload, require_response_field
from shoal.judge.values import short_repr

KEY_COUNT = 4
"""How many logs are in use at a time: the default of --key-count."""
KEYS_OF_A_CLIENT_MAX = 3

Offsets = dict[str, int]
Records = dict[str, list[list[Any]]]
"""What a poll returns: pairs of offset and message, by key."""


class Kafka(Workload):
    """The kafka workload: generates sends, polls and offset commits, which judge/logs.py checks."""

    has_last_requests = True
    model = "kafka"

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        count = self.options.key_count or KEY_COUNT
        self._keys = [_kafka_key_for_index(number) for number in range(count)]
        """The keys of the logs in use. A full log is replaced by a new one."""
        self._written: dict[str, int] = dict.fromkeys(self._keys, 0)
        self._next_message = 0
        self._positions: dict[str, Offsets] = {}
        """The offsets that each client polls next."""
        self._last_polls: dict[str, int] = {}
        """Per client in its final reads: in how many logs its latest poll has advanced; at first 1."""

    def next_request(self, client: str) -> Request:
        positions = self._positions.get(client)
        if positions is None or self.rng.random() < 0.05:
            count = min(len(self._keys), self.rng.randint(1, KEYS_OF_A_CLIENT_MAX))
            return _make_list_offsets_request(self.rng.sample(self._keys, count))
        if self.rng.random() < 0.5:
            return _make_poll_request(positions)
        return self._make_send_request()

    def request_for(self, body: Body) -> Request:
        match body:
            case {"type": "send", "key": str(key), "msg": int(message)}:
                self._written.setdefault(key, 0)
                return _make_append_request(key, message)
            case {"type": "poll", "offsets": dict(offsets)}:
                return _make_poll_request(offsets)
            case {"type": "commit_offsets", "offsets": dict(offsets)}:
                return Request("commit", body, argument=offsets)
            case {"type": "list_committed_offsets", "keys": list(keys)}:
                return _make_list_offsets_request(keys)
        return super().request_for(body)

    def follow_up_request(self, client: str, request: Request, answer: Any) -> Request | None:
        """Update a client's read offsets from a response, and return the commit request to send next, if any.

        Each poll that returns records is followed by a commit, except during the reads at the end of the run.
        """
        if request.function == "assign":
            self._positions[client] = {key: answer.get(key, 0) for key in request.argument}
            return None
        if request.function != "poll":
            return None
        read = {key: records[-1][0] for key, records in answer.items() if records}
        positions = self._positions[client]
        advanced = sum(offset >= positions[key] for key, offset in read.items())
        positions.update({key: max(positions[key], offset + 1) for key, offset in read.items()})
        if client in self._last_polls:
            self._last_polls[client] = advanced
            return None
        return Request("commit", {"type": "commit_offsets", "offsets": read}, argument=read) if read else None

    def next_final_read(self, client: str) -> Request | None:
        """Return a client's next poll for reading back all logs at the end of the run.

        Reading starts at offset 0. Return None once a poll has brought nothing new.
        """
        if client not in self._last_polls:
            self._last_polls[client] = 1
            self._positions[client] = dict.fromkeys(self._written, 0)
            return _make_poll_request(self._positions[client])
        return _make_poll_request(self._positions[client]) if self._last_polls[client] else None

    def _make_send_request(self) -> Request:
        key = self.rng.choice(self._keys)
        self._written[key] += 1
        if self._written[key] >= self.options.max_writes_per_key * 4:
            new = _kafka_key_for_index(len(self._written))
            self._keys[self._keys.index(key)] = new
            self._written[new] = 0
        message = self._next_message
        self._next_message += 1
        return _make_append_request(key, message)


def _make_append_request(key: str, message: int) -> Request:
    return Request(
        "send",
        {"type": "send", "key": key, "msg": message},
        key,
        message,
        lambda body: require_response_field(body, "offset", int),
    )


def _kafka_key_for_index(number: int) -> str:
    """Return the key for a Kafka log: the numbers 0, 1, 2, 3 ... give "10", "101", "20", "201" ...

    The keys are chosen to collide in a buggy program that joins key and offset without a separator.
    """
    prefix = f"{number // 2 + 1}0"
    return f"{prefix}1" if number % 2 else prefix


def _make_list_offsets_request(keys: Sequence[str]) -> Request:
    def parse_offsets(answer: Body) -> Offsets:
        offsets: Mapping[str, Any] = require_response_field(answer, "offsets", dict)
        # Some libraries answer null for a key that was never committed.
        found = {key: offset for key, offset in offsets.items() if offset is not None}
        if not all(type(offset) is int for offset in found.values()):
            raise MalformedMessage(f"the committed offsets are not numbers: {short_repr(offsets)}")
        return found

    body = {"type": "list_committed_offsets", "keys": list(keys)}
    return Request("assign", body, argument=tuple(keys), read_answer=parse_offsets)


def _make_poll_request(positions: Offsets) -> Request:
    asked = dict(positions)

    def parse_records(answer: Body) -> Records:
        found: Records = require_response_field(answer, "msgs", dict)
        for key, pairs in found.items():
            if key not in asked:
                raise MalformedMessage(f'the answer has messages of key "{key}", which was not asked for')
            if not isinstance(pairs, list) or not all(_is_record(pair) for pair in pairs):
                raise MalformedMessage(
                    f"messages are pairs [offset, message], but here is {short_repr(pairs)}"
                )
        return found

    return Request("poll", {"type": "poll", "offsets": asked}, argument=asked, read_answer=parse_records)


def _is_record(pair: object) -> bool:
    return isinstance(pair, list) and len(pair) == 2 and type(pair[0]) is int
