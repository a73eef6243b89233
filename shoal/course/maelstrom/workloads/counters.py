"""g-counter and pn-counter: eventually, every node must return the sum of all increments."""

from typing import Any

from shoal.course.maelstrom.messages import Body, MalformedMessage
from shoal.course.maelstrom.workloads.workload import LAST_READ, Request, Workload, require_response_field

DELTA_MAX = 5


class GCounterWorkload(Workload):
    """The g-counter workload: clients add non-negative numbers, and read the sum."""

    has_last_requests = True
    model = "counter"

    delta_min = 0

    def __init__(self, *given: Any) -> None:
        super().__init__(*given)
        self._has_read: set[str] = set()

    def next_request(self, client: str) -> Request:
        if self.rng.random() < 0.5:
            return _make_read_request("read")
        delta = self.rng.randint(self.delta_min, DELTA_MAX)
        return Request("add", {"type": "add", "delta": delta}, argument=delta)

    def request_for(self, body: Body) -> Request:
        match body:
            case {"type": "read"}:
                return _make_read_request("read")
            case {"type": "add", "delta": int(delta)}:
                return Request("add", body, argument=delta)
        return super().request_for(body)

    def follow_up_request(self, client: str, request: Request, answer: Any) -> None:
        if request.function == LAST_READ:
            self._has_read.add(client)

    def next_final_read(self, client: str) -> Request | None:
        return None if client in self._has_read else _make_read_request(LAST_READ)


class PNCounterWorkload(GCounterWorkload):
    """The pn-counter workload: like g-counter, but increments can be negative."""

    delta_min = -DELTA_MAX


def _make_read_request(function: str) -> Request:
    def parse_sum(answer: Body) -> int:
        found = require_response_field(answer, "value", (int, float))
        if found != int(found):
            raise MalformedMessage(f"a sum of whole numbers cannot be {found}")
        return int(found)

    return Request(function, {"type": "read"}, read_answer=parse_sum)
