"""Infers what a Jepsen history omits: a register's initial value, and which processes are one client."""

import math
from collections.abc import Hashable, Sequence
from dataclasses import replace

from shoal.judge.history import Operation, Outcome, answered


def infer_initial_register_value(history: Sequence[Operation]) -> Hashable:
    """Return a value that a register had before any write to it was confirmed, or None."""
    first_writes: dict[Hashable, float] = {}
    for write in answered(history, "write"):
        first_writes[write.key] = min(write.end, first_writes.get(write.key, math.inf))
    for operation in sorted(history, key=lambda operation: operation.end):
        is_early = operation.begin < first_writes.get(operation.key, math.inf)
        if is_early and operation.outcome is Outcome.OK and operation.result is not False:
            value: Hashable = operation.argument[0] if operation.function == "cas" else operation.result
            if value is not None:
                return value
    return None


def merge_renumbered_processes(history: Sequence[Operation]) -> list[Operation]:
    """Return a Jepsen history in which processes that may be the same client share one client name.

    Jepsen gives a client a new process id after an operation with an unknown outcome. So all processes
    with such an operation are merged with all processes that first appear later.
    """
    unknown = [operation for operation in history if operation.outcome is Outcome.UNKNOWN]
    first = min((operation.begin for operation in unknown), default=math.inf)
    certain = {operation.client for operation in history if operation.begin <= first}
    certain -= {operation.client for operation in unknown}
    return [
        operation if operation.client in certain else replace(operation, client="a replaced process")
        for operation in history
    ]
