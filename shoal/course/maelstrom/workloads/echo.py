"""The two simplest workloads: echo and unique-ids."""

from collections.abc import Sequence

from shoal.course.maelstrom.messages import Body
from shoal.course.maelstrom.workloads.workload import (
    Request,
    VerdictWithStatistics,
    Workload,
    require_response_field,
)
from shoal.judge.history import Operation, answered, undecided_reasons_if_none_succeeded
from shoal.judge.values import canonical_json, format_time, short_repr
from shoal.judge.verdict import Finding


class Echo(Workload):
    """The echo workload: a node must return the text that it was sent."""

    def next_request(self, client: str) -> Request:
        text = f"Please echo {self.rng.randrange(128)}"
        body = {"type": "echo", "echo": text}
        return Request(
            "echo", body, argument=text, read_answer=lambda answer: require_response_field(answer, "echo")
        )

    def judge_history(self, operations: Sequence[Operation]) -> VerdictWithStatistics:
        wrong = [echo for echo in answered(operations, "echo") if echo.result != echo.argument]
        if not wrong:
            return VerdictWithStatistics(undecided=undecided_reasons_if_none_succeeded(operations, "echo"))
        echo = wrong[0]
        reason = f"{echo.server} answers {short_repr(echo.result)} instead of {short_repr(echo.argument)}"
        return VerdictWithStatistics(
            (Finding("wrong echo", f"{reason}, at {format_time(echo.end)}", echo.end, (echo,)),)
        )


class UniqueIdsWorkload(Workload):
    """The unique-ids workload: nodes must generate ids that are unique across the cluster."""

    def next_request(self, client: str) -> Request:
        return Request(
            "generate", {"type": "generate"}, read_answer=lambda answer: require_response_field(answer, "id")
        )

    def request_for(self, body: Body) -> Request:
        return self.next_request("") if body == {"type": "generate"} else super().request_for(body)

    def judge_history(self, operations: Sequence[Operation]) -> VerdictWithStatistics:
        first_by_id: dict[str, Operation] = {}
        twice: list[tuple[Operation, Operation]] = []
        for operation in answered(operations, "generate"):
            first = first_by_id.setdefault(canonical_json(operation.result), operation)
            if first is not operation:
                twice.append((first, operation))
        figures = {"different ids": f"{len(first_by_id):,}"}
        if not twice:
            return VerdictWithStatistics(
                (), undecided_reasons_if_none_succeeded(operations, "generate"), figures
            )
        first, second = twice[0]
        many = f"{len(twice):,} ids are" if len(twice) > 1 else "1 id is"
        reason = (
            f"{many} given more than once: the first is {short_repr(first.result)}, from "
            f"{first.server} at {format_time(first.end)} and "
            f"from {second.server} at {format_time(second.end)}"
        )
        return VerdictWithStatistics(
            (Finding("doubled id", reason, second.end, (first, second)),), figures=figures
        )
