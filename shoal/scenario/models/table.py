"""The models that a workload can have: their commands, and how to count the writes that a read lacks."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from typing import Literal, NamedTuple, TypeAlias

from shoal.judge import (
    CasRegister,
    Counter,
    Lock,
    Model,
    Operation,
    Outcome,
    Queue,
    Register,
    Set,
)


class Missing(NamedTuple):
    """The confirmed writes that a read lacks. ``writes`` is empty if only their number is known."""

    number: int
    writes: tuple[Operation, ...] = ()


def _confirmed(operations: Sequence[Operation], *functions: str) -> list[Operation]:
    return [one for one in operations if one.function in functions and one.outcome is Outcome.OK]


def _of_set(operations: Sequence[Operation], read: Operation) -> Missing:
    seen = set(read.result)
    writes = tuple(one for one in _confirmed(operations, "add") if one.argument not in seen)
    return Missing(len(writes), writes)


def _of_counter(operations: Sequence[Operation], read: Operation) -> Missing:
    confirmed = len(_confirmed(operations, "add"))
    return Missing(min(confirmed, max(0, confirmed - read.result)))


def _of_register(operations: Sequence[Operation], read: Operation) -> Missing:
    """Return the writes that began after the write of the value that was read had ended."""
    ends = (one.end for one in operations if one.function != "read" and written_by(one) == read.result)
    end = next(ends, -math.inf if read.result is None else math.inf)
    writes = tuple(one for one in _confirmed(operations, "write", "cas") if one.begin > end)
    return Missing(len(writes), writes)


def never_dequeued(operations: Sequence[Operation]) -> tuple[Operation, ...]:
    """Return the confirmed enqueues whose item no dequeue has returned."""
    seen = {one.result for one in _confirmed(operations, "dequeue")}
    return tuple(one for one in _confirmed(operations, "enqueue") if one.argument not in seen)


def _of_queue(operations: Sequence[Operation], _read: Operation) -> Missing:
    """Return the items that nobody got. Each unanswered dequeue may have taken one."""
    writes = never_dequeued(operations)
    unanswered = sum(one.function == "dequeue" and one.outcome is Outcome.UNKNOWN for one in operations)
    return Missing(max(0, len(writes) - unanswered), () if unanswered else writes)


def written_by(operation: Operation) -> object:
    """Return the value that a write or a compare-and-set stores."""
    return operation.argument[1] if operation.function == "cas" else operation.argument


class WorkloadModel(NamedTuple):
    """How a workload uses a model of the judge."""

    writes: tuple[str, ...]
    read: str = ""
    missing: Callable[[Sequence[Operation], Operation], Missing] | None = None
    reads: float = 0.5
    """The default share of reads among the operations before the final read."""
    begins_empty: bool = True
    """If not, it can begin with any value, and clients read only after a confirmed write."""

    @property
    def functions(self) -> tuple[str, ...]:
        """The names of all its commands."""
        return (*self.writes, self.read) if self.read else self.writes


WORKLOAD_MODELS = {
    "set": WorkloadModel(("add",), "read", _of_set, reads=0.0),
    "register": WorkloadModel(("write",), "read", _of_register, begins_empty=False),
    "cas-register": WorkloadModel(("write", "cas"), "read", _of_register, begins_empty=False),
    "counter": WorkloadModel(("add",), "read", _of_counter),
    "queue": WorkloadModel(("enqueue",), "dequeue", _of_queue),
    "lock": WorkloadModel(("acquire", "release"), reads=0.0, begins_empty=False),
}


def shape_of(model: str, function: str) -> Shape:
    """Return what the command of a function prints."""
    if function == WORKLOAD_MODELS[model].read:
        return "values" if model == "set" else "value"
    return "conditional" if function in ("cas", "acquire", "release") else "write"


MODELS: dict[str, type[Model]] = {
    "register": Register,
    "cas-register": CasRegister,
    "counter": Counter,
    "set": Set,
    "queue": Queue,
    "lock": Lock,
}


Shape: TypeAlias = Literal["write", "conditional", "value", "values"]
"""What a command prints: an acknowledgement, that or a refusal, at most one number, or any number of them."""
