"""Defines WorkloadModel: what the clients of a workload do, and how their history is judged."""

from __future__ import annotations

import itertools
import random
from collections.abc import Hashable, Iterator, Sequence
from typing import Any, ClassVar, Literal, NamedTuple, TypeAlias

from shoal.judge import Isolation, Model, Operation, Verdict, linearizable
from shoal.judge.jepsen import TRANSACTION as TRANSACTION
from shoal.scenario.results.fault_effects import counted
from shoal.scenario.results.workload_result import Kind, OperationResult

Shape: TypeAlias = Literal["write", "conditional", "value", "values"]
"""What a command prints: an acknowledgement, that or a refusal, at most one number, or any number of them."""


class Request(NamedTuple):
    """What a client asks for."""

    function: str
    argument: Any = None
    key: Hashable = None


class Judged(NamedTuple):
    """The verdict on a history, with a sentence for it if the usual one does not fit."""

    verdict: Verdict
    sentence: str = ""
    isolation: Isolation | None = None


class Missing(NamedTuple):
    """The confirmed writes that a read lacks. ``writes`` is empty if only their number is known."""

    number: int
    writes: tuple[OperationResult, ...] = ()


class WorkloadModel:
    """One kind of workload. Each workload has its own instance, which chooses its operations."""

    name: ClassVar[str]
    checker: ClassVar[type[Model]]
    """The judge's model of a correct object."""
    functions: ClassVar[dict[str, Shape]]
    """The keys of its commands, and what each prints. The first is the first write."""
    optional: ClassVar[dict[str, Shape]] = {}
    """The commands that can be left out."""
    clients: ClassVar[int] = 2
    """The default number of clients in each container."""
    keys: ClassVar[int | None] = None
    """The default of `keys`; None if the model cannot have several, and 0 if it has none by default."""
    judges_isolation: ClassVar[bool] = False
    read: ClassVar[str] = "read"
    """The function that shows what the system keeps; "" if there is none."""
    reads: ClassVar[float] = 0.5
    """The default share of reads among the operations before the final read."""
    begins_empty: ClassVar[bool] = True
    """If not, it can begin with any value, and clients read only after a confirmed write."""
    has_own_values: ClassVar[bool] = True
    """Whether each write has a value of its own, which its command must take."""
    read_takes: ClassVar[bool] = False
    """Whether a read removes what it returns."""
    prints_counts: ClassVar[bool] = False
    """Whether a write usually answers with the new size."""

    def __init__(
        self,
        rng: random.Random,
        reads: float | None = None,
        *,
        keys: int = 0,
        isolation: str = "",
        has_transactions: bool = False,
    ) -> None:
        self.key_count, self.isolation, self.has_transactions = keys, isolation, has_transactions
        self.values: Iterator[int] = itertools.count(1)
        self.latest: int | None = None
        """The value of the last confirmed write."""
        self._rng, self._reads = rng, self.reads if reads is None else reads

    @classmethod
    def placeholders(cls, function: str) -> set[str]:
        """Return what the command of a function can take, beside {client}."""
        return set() if function == cls.read else {"{value}"}

    def next(self, client: str) -> Request:
        """Choose a client's next operation."""
        if (self.latest is not None or self.begins_empty) and self._rng.random() < self._reads:
            return Request(self.read)
        return Request(next(iter(self.functions)), next(self.values) if self.has_own_values else 1)

    def kind_of(self, function: str, argument: Any) -> Kind:
        """Return whether an operation counts as a read or as a write."""
        return "read" if function == self.read else "write"

    def keys_of(self, write: OperationResult) -> Sequence[Hashable]:
        """Return the keys that a write changes."""
        return (write.key,)

    def final_keys(self, operations: Sequence[OperationResult]) -> list[Hashable]:
        """Return the keys of the final reads."""
        return [*dict.fromkeys(key for one in confirmed_writes(operations) for key in self.keys_of(one))]

    def lacking(self, operations: Sequence[OperationResult], reads: Sequence[OperationResult]) -> Missing:
        """Return the confirmed writes that the final reads of one container lack."""
        if reads[0].key is None:
            return self.missing(operations, reads[0])
        writes: dict[Hashable, list[OperationResult]] = {}
        for one in operations:
            for key in self.keys_of(one) if one.kind == "write" else ():
                writes.setdefault(key, []).append(one)
        lacked = {id(one): one for read in reads for one in self.missing(writes[read.key], read).writes}
        return Missing(len(lacked), tuple(lacked.values()))

    @classmethod
    def in_jepsens_form(cls, history: Sequence[Operation]) -> list[Operation]:
        """Return the operations with the functions that Jepsen has for this model."""
        return list(history)

    def judge(self, history: Sequence[Operation]) -> Judged:
        """Judge all operations, with the final reads if they have all writes."""
        # An unplanned fault excuses the findings after it, so the earliest one must be found.
        return Judged(linearizable(history, self.checker(), must_read=True, every_key=True))

    def answered(self, operation: OperationResult, *, is_refused: bool) -> OperationResult:
        """Learn how an operation has ended, and return what to record. ``is_refused``: the system said no."""
        if operation.outcome == "ok" and operation.kind == "write":
            self.latest = operation.value
        return operation

    def missing(self, operations: Sequence[OperationResult], read: OperationResult) -> Missing:
        """Return the confirmed writes that a final read lacks."""
        raise NotImplementedError(f"a {self.name} has no read")

    def doubt(self, operations: Sequence[OperationResult]) -> str:
        """Return why writes may be lost although ``missing`` finds none, or ""."""
        return ""

    def passed(self, operations: Sequence[OperationResult]) -> str:
        """Return what a history without findings shows."""
        answered = sum(one.outcome == "ok" for one in operations)
        return f"all {counted(answered, 'confirmed operation')} are linearizable as a {self.name}"


def confirmed_writes(operations: Sequence[OperationResult]) -> list[OperationResult]:
    """Return the writes that have succeeded."""
    return [one for one in operations if one.kind == "write" and one.outcome == "ok"]
