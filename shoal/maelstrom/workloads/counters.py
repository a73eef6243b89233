"""g-counter and pn-counter: eventually, every node must return the sum of all increments."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from shoal.judge.history import Operation, answered
from shoal.judge.subset_sums import SubsetSums
from shoal.judge.values import moment
from shoal.judge.verdict import Finding
from shoal.maelstrom.messages import Body, Malformed
from shoal.maelstrom.workloads.workload import Judgement, Request, Workload, field_of, indefinite, unjudged

DELTA_MAX = 5


class GrowingCounter(Workload):
    """The g-counter workload: clients add non-negative numbers, and read the sum."""

    has_last_requests = True

    delta_min = 0

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._has_read: set[str] = set()

    def next_request(self, client: str) -> Request:
        if self.rng.random() < 0.5:
            return _read("read")
        delta = self.rng.randint(self.delta_min, DELTA_MAX)
        return Request("add", {"type": "add", "delta": delta}, argument=delta)

    def follow_up(self, client: str, request: Request, answer: Any) -> None:
        if request.function == "last read":
            self._has_read.add(client)

    def last_request(self, client: str) -> Request | None:
        return None if client in self._has_read else _read("last read")

    def judge(self, operations: Sequence[Operation]) -> Judgement:
        """Check that each final read equals the acknowledged adds plus a subset of the indefinite ones."""
        sure = sum(one.argument for one in answered(operations, "add"))
        unsure = [one.argument for one in indefinite(operations, "add")]
        sums = SubsetSums(unsure)
        least, most = sure + sums.least, sure + sums.most
        reads = answered(operations, "last read")
        wrong = [one for one in reads if not sums.has(one.result - sure)]
        expected = f"{sure}" if least == most else f"{least} to {most}"
        figures = {"right sum": expected}
        if not wrong:
            return Judgement((), unjudged(operations, "add", "last read"), figures)
        first = wrong[0]
        because = f", as {len(unsure)} additions were not answered" if unsure else ""
        difference = first.result - (most if first.result > most else least)
        kind = f"{difference} too many" if difference > 0 else f"{-difference} too few"
        shown = ", ".join(f"{one.server} {one.result}" for one in reads)
        text = (
            f"{first.server} shows {first.result} at {moment(first.end)}, but the sum of all additions is "
            f"{expected}{because}: that is {kind} (last reads: {shown})"
        )
        return Judgement((Finding("wrong sum", text, first.end, (first,)),), figures=figures)


class Counter(GrowingCounter):
    """The pn-counter workload: like g-counter, but increments can be negative."""

    delta_min = -DELTA_MAX


def _read(function: str) -> Request:
    def value(answer: Body) -> int:
        found = field_of(answer, "value", (int, float))
        if found != int(found):
            raise Malformed(f"a sum of whole numbers cannot be {found}")
        return int(found)

    return Request(function, {"type": "read"}, read_answer=value)
