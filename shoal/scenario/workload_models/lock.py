"""The model of a lock."""

from typing import Any

from msgspec.structs import replace

from shoal.judge.by_model.objects import AGAIN
from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.workload_models.base import Request, WorkloadModel

RELEASES_MAX = 2
"""After this many failed releases, a client tries to acquire again: it may no longer hold the lock."""


class LockModel(WorkloadModel):
    """Each client acquires the lock, and then repeats its release until it is confirmed or refused."""

    name, functions = "lock", {"acquire": "conditional", "release": "conditional"}
    read, begins_empty = "", False

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._failed: dict[str, int] = {}
        """The clients that may hold the lock, and how many of their releases have failed in a row."""

    @classmethod
    def allowed_placeholders(cls, function: str) -> set[str]:
        return set()

    def choose_next_operation(self, client: str) -> Request:
        return Request("release" if self._failed.get(client, RELEASES_MAX) < RELEASES_MAX else "acquire")

    def record_outcome(self, operation: OperationResult, *, is_refused: bool) -> OperationResult:
        client, outcome = operation.client, operation.outcome
        may_hold = client in self._failed
        if operation.function == "acquire":
            if may_hold or outcome != "failed":
                self._failed[client] = 0
            if may_hold and outcome == "ok":  # a re-entrant lock grants it to its holder, too
                return replace(operation, argument=AGAIN)
        elif outcome == "ok" or is_refused:
            del self._failed[client]
        elif outcome == "failed":
            self._failed[client] += 1
        return operation
