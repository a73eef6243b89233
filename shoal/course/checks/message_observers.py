"""Observes the messages between a student's nodes, for lab checks that need more than clients can see."""

import asyncio
from collections import Counter
from collections.abc import Callable, Collection, Mapping

from shoal.course.maelstrom.messages import Body, Message, is_client, payload_fields_of
from shoal.judge.history import Operation, Outcome
from shoal.judge.values import canonical_json
from shoal.judge.verdict import Finding, Verdict

NETWORK = "network"
"""The client of observed answers, in the history that a rule gets."""
OBSERVED_MAX = 100_000


class NodeResponseRecorder:
    """Records the responses that nodes send, even those that the network then loses.

    Only responses to the request ``types`` are recorded. A lab lists these under `observe` in lab.yaml.
    """

    def __init__(self, types: Collection[str]) -> None:
        self._types = types
        self._requests: dict[tuple[str, str, str], tuple[float, Body] | None] = {}
        """The time and body of each request, by sender, receiver and msg_id.

        The value is None if different requests have the same key, as can happen after a crash.
        """
        self.now: Callable[[], float] = float
        self.operations: list[Operation] = []
        self.verdict = Verdict()
        """The verdict becomes undecided when the run has more than OBSERVED_MAX messages to observe."""

    def on_message(self, event: str, message: Message) -> None:
        """Remember a sent request, or pair a sent response with its request. Called for every message."""
        if event != "send" or not self._types:
            return
        body = message.body
        if len(self._requests) + len(self.operations) >= OBSERVED_MAX:
            self.verdict = Verdict(undecided=(f"the run has more than {OBSERVED_MAX:,} messages to observe",))
        elif "in_reply_to" in body:
            request = self._requests.get((message.dest, message.src, repr(body["in_reply_to"])))
            if request and body.get("type") in (f"{request[1]['type']}_ok", "error"):
                self.operations.append(self._make_history_operation(*request, message))
        elif body.get("type") in self._types and body.get("msg_id") is not None:
            key = message.src, message.dest, repr(body.get("msg_id"))
            first = self._requests.setdefault(key, (self.now(), body))
            if first is not None and first[1] != body:
                self._requests[key] = None

    def _make_history_operation(self, asked_at: float, request: Body, answer: Message) -> Operation:
        return Operation(
            NETWORK,
            request["type"],
            argument=payload_fields_of(request) | {"src": answer.dest, "msg_id": request.get("msg_id")},
            result=payload_fields_of(answer.body),
            begin=asked_at,
            end=self.now(),
            outcome=Outcome.OK,
            server=answer.src,
        )


class MessageSenderTracker:
    """Counts the messages that each node sends, and enforces a lab's `one_sender` rule.

    The rule expresses requirements such as "only one node may send heartbeats in each term". It names a
    message type and a field, and allows one sender per value of that field. The first violation is stored in
    ``verdict``.
    """

    def __init__(self, fields: Mapping[str, str]) -> None:
        self._fields = fields
        self._first: dict[str, str] = {}
        self._begun: float | None = None
        self.verdict = Verdict()
        self.sent = Counter[str]()
        """Message counts by sender, excluding responses to clients."""

    def on_message(self, event: str, message: Message) -> None:
        """Count a sent message, and check it against the lab's `one_sender` rule.

        The rule is violated if two nodes send the same type of message with the same value in a given field,
        such as "term". The network calls this method for every message.
        """
        now = asyncio.get_running_loop().time()
        self._begun = now if self._begun is None else self._begun
        if event == "send" and not is_client(message.dest):
            self.sent[message.src] += 1
        if event == "send" and (field := self._fields.get(kind := str(message.body.get("type")))):
            what = f"{kind} with {field} {canonical_json(message.body.get(field))}"
            if (first := self._first.setdefault(what, message.src)) != message.src and self.verdict:
                text = f"{first} and {message.src} have sent {what}"
                self.verdict = Verdict((Finding("two senders", text, now - self._begun),))
