"""The models whose state grows with each write: set, counter and queue."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from shoal.judge import Counter, Finding, Operation, Outcome, Queue, Set, Verdict
from shoal.judge.history import answered
from shoal.scenario.models.base import Judged, Missing, WorkloadModel, confirmed_writes
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.workload_result import OperationResult


class SetModel(WorkloadModel):
    """Clients add distinct values. A read returns all of them."""

    name, checker, functions, reads = "set", Set, {"add": "write", "read": "values"}, 0.0

    def missing(self, operations: Sequence[OperationResult], read: OperationResult) -> Missing:
        seen = set(read.result)
        writes = tuple(one for one in confirmed_writes(operations) if one.argument not in seen)
        return Missing(len(writes), writes)

    def passed(self, operations: Sequence[OperationResult]) -> str:
        return f"none of {counted(len(confirmed_writes(operations)), 'confirmed write')} was lost"


class CounterModel(WorkloadModel):
    """Clients add 1. A read returns the sum; nothing means 0."""

    name, checker, functions = "counter", Counter, {"add": "write", "read": "value"}
    has_own_values, prints_counts = False, True

    def answered(self, operation: OperationResult, *, is_refused: bool) -> OperationResult:
        if operation.kind == "read" and operation.outcome == "ok":
            return replace(operation, result=operation.result or 0)
        return super().answered(operation, is_refused=is_refused)

    def missing(self, operations: Sequence[OperationResult], read: OperationResult) -> Missing:
        confirmed = len(confirmed_writes(operations))
        return Missing(min(confirmed, max(0, confirmed - read.result)))


class QueueModel(WorkloadModel):
    """Clients enqueue distinct values, and dequeue the oldest."""

    name, checker, functions = "queue", Queue, {"enqueue": "write", "dequeue": "value"}
    read, read_takes, prints_counts = "dequeue", True, True

    def missing(self, operations: Sequence[OperationResult], read: OperationResult) -> Missing:
        """Return the items that nobody got. Each unanswered dequeue may have taken one."""
        writes = _never_dequeued(operations)
        unanswered = sum(one.kind == "read" and one.outcome == "unknown" for one in operations)
        return Missing(max(0, len(writes) - unanswered), () if unanswered else writes)

    def doubt(self, operations: Sequence[OperationResult]) -> str:
        if not (items := len(_never_dequeued(operations))):
            return ""
        return (
            f"nobody got {counted(items, 'confirmed item')}, which unknown dequeues may have taken: "
            "give dequeue a pattern in failed, or set reads to 0"
        )


class TotalQueueModel(QueueModel):
    """A queue that delivers each item at least once, in any order."""

    name = "total-queue"

    def judge(self, history: Sequence[Operation]) -> Judged:
        enqueues = {one.argument: one for one in history if one.function == "enqueue"}
        dequeues = [one for one in answered(history, self.read) if one.result is not None]
        for one in dequeues:
            sent, got = enqueues.get(one.result), f"{one.client} dequeued {one.result} at {one.end:.2f} s"
            if sent is None or sent.begin > one.end:
                finding = Finding("value from nowhere", f"{got}, but nobody had enqueued it", one.end, (one,))
                return Judged(Verdict((finding,)))
            if sent.outcome is Outcome.FAILED:
                sentence = f"{got}, although its enqueue had failed"
                return Judged(
                    Verdict((Finding("failed write that happened", sentence, one.end, (sent, one)),))
                )
        if not dequeues:
            return Judged(Verdict(undecided=("no dequeue has returned an item",)))
        again = counted(len(dequeues) - len({one.result for one in dequeues}), "time")
        confirmed = counted(len(answered(history, "enqueue")), "confirmed item")
        return Judged(Verdict(), f"none of {confirmed} was lost; an item came again {again}")


def _never_dequeued(operations: Sequence[OperationResult]) -> tuple[OperationResult, ...]:
    seen = {one.result for one in operations if one.kind == "read" and one.outcome == "ok"}
    return tuple(one for one in confirmed_writes(operations) if one.argument not in seen)
