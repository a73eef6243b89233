"""The two simplest workloads: echo and unique-ids."""

from __future__ import annotations

from collections.abc import Sequence

from shoal.judge.history import Operation, answered, unjudged
from shoal.judge.values import key_of, moment, short
from shoal.judge.verdict import Finding
from shoal.maelstrom.workloads.workload import Judgement, Request, Workload, field_of


class Echo(Workload):
    """The echo workload: a node must return the text that it was sent."""

    def next_request(self, client: str) -> Request:
        text = f"Please echo {self.rng.randrange(128)}"
        body = {"type": "echo", "echo": text}
        return Request("echo", body, argument=text, read_answer=lambda answer: field_of(answer, "echo"))

    def judge(self, operations: Sequence[Operation]) -> Judgement:
        wrong = [one for one in answered(operations, "echo") if one.result != one.argument]
        if not wrong:
            return Judgement(undecided=unjudged(operations, "echo"))
        one = wrong[0]
        reason = f"{one.server} answers {short(one.result)} instead of {short(one.argument)}"
        return Judgement((Finding("wrong echo", f"{reason}, at {moment(one.end)}", one.end, (one,)),))


class UniqueIds(Workload):
    """The unique-ids workload: nodes must generate ids that are unique across the cluster."""

    def next_request(self, client: str) -> Request:
        return Request("generate", {"type": "generate"}, read_answer=lambda answer: field_of(answer, "id"))

    def judge(self, operations: Sequence[Operation]) -> Judgement:
        given: dict[str, Operation] = {}
        twice: list[tuple[Operation, Operation]] = []
        for one in answered(operations, "generate"):
            first = given.setdefault(key_of(one.result), one)
            if first is not one:
                twice.append((first, one))
        figures = {"different ids": f"{len(given):,}"}
        if not twice:
            return Judgement((), unjudged(operations, "generate"), figures)
        first, second = twice[0]
        many = f"{len(twice):,} ids are" if len(twice) > 1 else "1 id is"
        reason = (
            f"{many} given more than once: the first is {short(first.result)}, from "
            f"{first.server} at {moment(first.end)} and from {second.server} at {moment(second.end)}"
        )
        return Judgement((Finding("doubled id", reason, second.end, (first, second)),), figures=figures)
