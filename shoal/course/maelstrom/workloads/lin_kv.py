"""lin-kv: a linearizable key-value store.

Each key gets a limited number of requests, and is then replaced by a new key. This keeps the history of each
key short enough to check.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from shoal.course.maelstrom.messages import Body
from shoal.course.maelstrom.workloads.workload import (
    Request,
    VerdictWithStatistics,
    Workload,
    require_response_field,
)
from shoal.judge.history import Operation

KEY_COUNT = 2
"""How many keys are in use at a time: the default of --key-count."""
REQUESTS_PER_KEY = 30
VALUE_MAX = 4
"""Values are small numbers, so that a compare-and-set often finds the value that it expects."""
ABSENT, DIFFERENT = 20, 22
"""The error codes for "key does not exist" and "precondition failed"."""


class LinKvWorkload(Workload):
    """The lin-kv workload: random reads, writes and compare-and-sets, checked for linearizability."""

    model = "cas-register"

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._keys = list(range(self.options.key_count or KEY_COUNT))
        self._requests = dict.fromkeys(self._keys, 0)
        self._timeout_s = max(10 * self.options.latency_s, 1.0)

    def next_request(self, client: str) -> Request:
        key = self._choose_key()
        kind = self.rng.choice(("read", "write", "cas"))
        value, other = self.rng.randint(0, VALUE_MAX), self.rng.randint(0, VALUE_MAX)
        body: Body = {"type": kind, "key": key}
        if kind == "read":
            return Request(kind, body, key, None, _parse_value, self._timeout_s, {ABSENT: None})
        if kind == "write":
            return Request(kind, {**body, "value": value}, key, value, timeout_s=self._timeout_s)
        return Request(
            kind,
            {**body, "from": value, "to": other},
            key,
            (value, other),
            timeout_s=self._timeout_s,
            refusals={ABSENT: False, DIFFERENT: False},
        )

    def judge_history(self, operations: Sequence[Operation]) -> VerdictWithStatistics:
        return replace(super().judge_history(operations), figures={"keys": f"{len(self._requests)}"})

    def _choose_key(self) -> int:
        at = self.rng.randrange(len(self._keys))
        key = self._keys[at]
        self._requests[key] += 1
        if self._requests[key] >= REQUESTS_PER_KEY:
            self._keys[at] = len(self._requests)
            self._requests[self._keys[at]] = 0
        return key


def _parse_value(answer: Body) -> Any:
    return require_response_field(answer, "value")
