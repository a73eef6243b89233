"""The models that keep the last value: a register, without and with compare-and-set."""

from collections.abc import Hashable
from typing import Any

from shoal.scenario.results.workload_result import OperationResult
from shoal.scenario.workload_models.base import Request, WorkloadModel


class RegisterModel(WorkloadModel):
    """Clients write distinct values. A read returns the last one."""

    name, functions, begins_empty = "register", {"write": "write", "read": "value"}, False
    keys, write_replaces, allows_readers = 0, True, True

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._latest: dict[Hashable, int] = {}

    def choose_next_operation(self, client: str) -> Request:
        key = self._rng.randint(1, self.key_count) if self.key_count else None
        if key in self._latest and self._rng.random() < self._reads:
            return Request(self.read, key=key)
        return Request("write", next(self.values), key)

    def choose_next_read(self) -> Request | None:
        return Request(self.read, key=self._rng.choice(list(self._latest))) if self._latest else None

    def record_outcome(self, operation: OperationResult, *, is_refused: bool) -> OperationResult:
        if operation.outcome == "ok" and operation.kind == "write":
            self._latest[operation.key] = operation.value
        return super().record_outcome(operation, is_refused=is_refused)


class CasRegisterModel(RegisterModel):
    """A register in which half of the writes are a compare-and-set on the last confirmed value."""

    name, functions = "cas-register", {"write": "write", "cas": "conditional", "read": "value"}

    @classmethod
    def allowed_placeholders(cls, function: str) -> set[str]:
        return {"{value}", "{old}"} if function == "cas" else super().allowed_placeholders(function)

    def choose_next_operation(self, client: str) -> Request:
        function, value, key = request = super().choose_next_operation(client)
        if function == "write" and key in self._latest and self._rng.choice((False, True)):
            return Request("cas", (self._latest[key], value), key)
        return request
