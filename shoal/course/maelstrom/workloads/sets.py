"""broadcast and g-set: every value that a node has acknowledged must eventually be on all nodes."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Any

from shoal.course.maelstrom.messages import Body
from shoal.course.maelstrom.workloads.topologies import TOPOLOGIES
from shoal.course.maelstrom.workloads.workload import (
    LAST_READ,
    Request,
    VerdictWithStatistics,
    Workload,
    require_response_field,
)
from shoal.judge.by_model.eventual import element_keys
from shoal.judge.history import Operation, answered
from shoal.scenario.results.traffic_figures import percentile


class GSetWorkload(Workload):
    """The g-set workload: clients add elements and read the whole set."""

    has_last_requests = True
    model = "set"

    add_type = "add"
    element_field = "element"
    elements_field = "value"

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._next = 0
        self._has_read: set[str] = set()
        """The clients that have completed their final read."""

    def next_request(self, client: str) -> Request:
        if self.rng.random() < 0.5:
            return self._make_read_request("read")
        element = self._next
        self._next += 1
        return Request("add", {"type": self.add_type, self.element_field: element}, argument=element)

    def request_for(self, body: Body) -> Request:
        if body["type"] == "read":
            return self._make_read_request("read")
        if body["type"] == self.add_type and self.element_field in body:
            return Request("add", body, argument=body[self.element_field])
        return super().request_for(body)

    def follow_up_request(self, client: str, request: Request, answer: Any) -> None:
        if request.function == LAST_READ:
            self._has_read.add(client)

    def next_final_read(self, client: str) -> Request | None:
        return None if client in self._has_read else self._make_read_request(LAST_READ)

    def _make_read_request(self, function: str) -> Request:
        def parse_elements(answer: Body) -> list[Any]:
            found: list[Any] = require_response_field(answer, self.elements_field, list)
            return found

        return Request(function, {"type": "read"}, read_answer=parse_elements)

    def judge_history(self, operations: Sequence[Operation]) -> VerdictWithStatistics:
        """Judge the history as an eventually consistent set, and measure how fast elements propagate."""
        judgement = super().judge_history(operations)
        return replace(
            _measure_propagation(operations), findings=judgement.findings, undecided=judgement.undecided
        )


class Broadcast(GSetWorkload):
    """The broadcast workload: g-set with other field names, plus a `topology` request to each node."""

    add_type = "broadcast"
    element_field = "message"
    elements_field = "messages"

    def setup_request(self) -> Request:
        """Return the `topology` request, which lists the neighbours of each node."""
        topology = TOPOLOGIES[self.options.topology](self.options.nodes)
        return Request("topology", {"type": "topology", "topology": topology})


def _measure_propagation(operations: Sequence[Operation]) -> VerdictWithStatistics:
    """Measure how long elements added to the set took to become visible on all nodes.

    For each element, this is the time from its acknowledgement to the last read that did not contain it.
    """
    reads = answered(operations, "read") + answered(operations, LAST_READ)
    known = {add.argument: add.end for add in answered(operations, "add")}
    last_absent = dict.fromkeys(known, 0.0)
    never_absent = set(known)
    for read in sorted(reads, key=lambda read: read.begin, reverse=True):
        absent = never_absent.difference(element_keys(read.result))
        never_absent -= absent
        last_absent |= dict.fromkeys(absent, read.begin)
    times = sorted(max(0.0, last_absent[key] - at) for key, at in known.items())
    if not times:
        return VerdictWithStatistics()
    half, most = percentile(times, 50), percentile(times, 95)
    text = f"median {half:.2f} s, 95% {most:.2f} s, longest {times[-1]:.2f} s"
    return VerdictWithStatistics(
        figures={"until all reads show a value": text}, measures={"spread_s": times[-1]}
    )
