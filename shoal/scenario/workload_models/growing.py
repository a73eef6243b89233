"""The models whose state grows with each write: set, counter and queue."""

from msgspec.structs import replace

from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.workload_models.base import WorkloadModel


class SetModel(WorkloadModel):
    """Clients add distinct values. A read returns all of them."""

    name, functions, reads = "set", {"add": "write", "read": "values"}, 0.0
    allows_readers = True
    has_checkups = True


class CounterModel(WorkloadModel):
    """Clients add 1 to a counter. A read returns the sum, and an empty reply counts as 0."""

    name, functions = "counter", {"add": "write", "read": "value"}
    has_own_values, prints_counts, allows_readers = False, True, True

    def record_outcome(self, operation: OperationResult, *, is_refused: bool) -> OperationResult:
        if operation.kind == "read" and operation.outcome == "ok":
            return replace(operation, result=operation.result or 0)
        return super().record_outcome(operation, is_refused=is_refused)


class QueueModel(WorkloadModel):
    """Clients enqueue distinct values, and dequeue the oldest."""

    name, functions = "queue", {"enqueue": "write", "dequeue": "value"}
    read, read_takes, prints_counts = "dequeue", True, True


class AtLeastOnceQueueModel(QueueModel):
    """A queue that delivers each item at least once, in any order."""

    name = "total-queue"
