"""Defines WorkloadModel: what the clients of a workload do. shoal/judge/by_model judges their history."""

import itertools
import random
from collections.abc import Hashable, Iterator, Sequence
from typing import Any, ClassVar, Literal, NamedTuple

from shoal.judge.jepsen import TRANSACTION as TRANSACTION
from shoal.scenario.results.workload_result import Kind, OperationResult

type Shape = Literal["write", "conditional", "value", "values"]
"""The form of a command's output: an acknowledgement, a possible refusal, one number, or many numbers."""


class Request(NamedTuple):
    """An operation that a client is about to perform: its function, argument and key."""

    function: str
    argument: Any = None
    key: Hashable = None


class WorkloadModel:
    """The base class of the data types that a workload can test, such as a set, a queue or a register.

    Each workload has its own instance, which chooses the operations that the clients perform.
    """

    name: ClassVar[str]
    functions: ClassVar[dict[str, Shape]]
    """The names of the model's commands, each with the form of its output. The plain write comes first."""
    optional: ClassVar[dict[str, Shape]] = {}
    """The commands that can be left out."""
    clients: ClassVar[int] = 2
    """The default number of clients in each container."""
    keys: ClassVar[int | None] = None
    """The default of `keys`; None if the model cannot have several, and 0 if it has none by default."""
    judges_isolation: ClassVar[bool] = False
    read: ClassVar[str] = "read"
    """The name of the function that reads the stored data, or "" if the model has no reads."""
    reads: ClassVar[float] = 0.5
    """The default share of reads among the operations before the final read."""
    begins_empty: ClassVar[bool] = True
    """Whether the system must start empty. If not, clients read only after a confirmed write."""
    has_own_values: ClassVar[bool] = True
    """Whether each write has a unique value, which its command must take as `{value}`."""
    allows_readers: ClassVar[bool] = False
    """Whether some clients may do nothing but read."""
    read_takes: ClassVar[bool] = False
    """Whether a read removes what it returns."""
    write_replaces: ClassVar[bool] = False
    """Whether a write hides the earlier writes of its key."""
    has_moving_clients: ClassVar[bool] = False
    """Whether a client that has a token to carry goes from replica to replica."""
    has_sessions: ClassVar[bool] = False
    """Whether the judge can hold a client's earlier operations against its later ones."""
    has_checkups: ClassVar[bool] = False
    """Whether one read returns all writes, so that a read after each recovery can date a loss."""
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
        appends: int | None = None,
    ) -> None:
        self.appends = appends
        self.key_count, self.isolation, self.has_transactions = keys, isolation, has_transactions
        self.values: Iterator[int] = itertools.count(1)
        self.latest: int | None = None
        """The value of the last confirmed write."""
        self._rng, self._reads = rng, self.reads if reads is None else reads

    @classmethod
    def allowed_placeholders(cls, function: str) -> set[str]:
        """Return the placeholders, such as {value}, that the user's command for an operation may contain.

        ``function`` names the operation, such as "read". {client} is always allowed, and is not listed.
        """
        return set() if function == cls.read else {"{value}"}

    def choose_next_operation(self, client: str) -> Request:
        """Choose a client's next operation."""
        if (self.latest is not None or self.begins_empty) and self._rng.random() < self._reads:
            return Request(self.read)
        return self.write(None)

    def choose_next_read(self) -> Request | None:
        """Choose the next operation of a client that only reads; None if there is nothing to read yet."""
        return Request(self.read)

    def kind_of(self, function: str, argument: Any) -> Kind:
        """Classify the operation named ``function`` as either "read" or "write"."""
        return "read" if function == self.read else "write"

    def keys_of(self, write: OperationResult) -> Sequence[Hashable]:
        """Return the keys that a write changes."""
        return (write.key,)

    def keys_for_final_reads(self, operations: Sequence[OperationResult]) -> list[Hashable]:
        """Return the keys that the final reads must read: every key with a confirmed write."""
        return [*dict.fromkeys(key for write in confirmed_writes(operations) for key in self.keys_of(write))]

    def write(self, key: Hashable) -> Request:
        """Return a request that unconditionally writes the next value to ``key``."""
        return Request(next(iter(self.functions)), next(self.values) if self.has_own_values else 1, key)

    def record_outcome(self, operation: OperationResult, *, is_refused: bool) -> OperationResult:
        """Update the model with a finished operation, and return the operation as it is to be recorded.

        ``is_refused`` means that the system has rejected a conditional write.
        """
        if operation.outcome == "ok" and operation.kind == "write":
            self.latest = operation.value
        return operation

    def insufficient_coverage_reasons(self, operations: Sequence[OperationResult]) -> list[str]:
        """Return the reasons why a history tests too little to pass, such as no overlapping transactions."""
        return []


def confirmed_writes(operations: Sequence[OperationResult]) -> list[OperationResult]:
    """Return a workload's successful writes, except the replication probes after its final reads."""
    writes = (operation for operation in operations if operation.kind == "write")
    return [write for write in writes if write.outcome == "ok" and write.phase != "marker"]
