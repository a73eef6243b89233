"""A custom workload, whose requests come from the functions of a lab's rules.py."""

import itertools
import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from shoal.course.maelstrom.messages import ABOUT_DATA, Body, payload_fields_of
from shoal.course.maelstrom.workloads.workload import Options, Request, VerdictWithStatistics, Workload
from shoal.judge.history import Operation
from shoal.judge.verdict import Verdict

Rule = Callable[[Sequence[Operation]], Verdict]


@dataclass(frozen=True, slots=True)
class CustomRequestFunctions:
    """The functions from a lab's rules.py that generate request bodies, given the history so far."""

    next: Callable[[random.Random, Sequence[Operation]], Body]
    last: Callable[[Sequence[Operation]], Sequence[Body]] | None = None
    """The requests that each node gets after the faults and the rest."""


class CustomWorkload(Workload):
    """Sends the requests that a teacher's functions generate, and records their fields in the history."""

    def __init__(
        self,
        options: Options,
        rng: random.Random,
        requests: CustomRequestFunctions,
        history: Iterable[Operation],
    ) -> None:
        super().__init__(options, rng)
        self._requests = requests
        self._history = history
        self.has_last_requests = requests.last is not None
        self._last: Sequence[Body] = ()
        self._left: dict[str, Iterator[Body]] = {}
        self._unanswered: dict[str, Body] = {}

    def next_request(self, client: str) -> Request:
        return _make_request(self._requests.next(self.rng, tuple(self._history)))

    def request_for(self, body: Body) -> Request:
        return _make_request(body)

    def follow_up_request(self, client: str, request: Request, answer: Any) -> None:
        self._unanswered.pop(client, None)

    def begin_final_reads(self) -> None:
        assert self._requests.last is not None
        self._last = self._requests.last(tuple(self._history))

    def next_final_read(self, client: str) -> Request | None:
        again = [self._unanswered[client]] if client in self._unanswered else []
        body = next(itertools.chain(again, self._left.setdefault(client, iter(self._last))), None)
        if body is None:
            return None
        self._unanswered[client] = body
        return _make_request(body)

    def judge_history(self, operations: Sequence[Operation]) -> VerdictWithStatistics:
        """Return a passing verdict.

        A custom workload's history is checked separately, by the lab's rules.py.
        """
        return VerdictWithStatistics()


def _make_request(body: Body) -> Request:
    return Request(
        body["type"],
        body,
        str(body.get("key", "")),
        payload_fields_of(body),
        payload_fields_of,
        refusals=ABOUT_DATA,
    )
