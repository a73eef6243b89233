"""Finds the confirmed writes that a final read lacks, for each data type.

It also tells whether a read reflects the marker writes, which are made after the final reads to test whether
a replica has caught up. All functions assume that each write has a unique value, or adds 1 to a counter.
"""

import math
from collections.abc import Hashable
from typing import Any

from shoal.judge.by_model.terms import MissingWrites, Operations
from shoal.judge.history import Operation, Outcome, answered
from shoal.judge.jepsen import READS, TRANSACTION
from shoal.judge.values import counted


def written_key_value_pairs(operation: Operation) -> list[tuple[Hashable, Any]]:
    """Return the keys and the values that an operation writes."""
    if operation.function == TRANSACTION:
        return [(key, value) for function, key, value in operation.argument if function != "r"]
    if operation.function in (*READS, "contains", "remove"):
        return []
    return [(operation.key, operation.argument[1] if operation.function == "cas" else operation.argument)]


def confirmed_writes(history: Operations) -> list[Operation]:
    """Return the writes that have succeeded."""
    return [
        operation
        for operation in history
        if operation.outcome is Outcome.OK and written_key_value_pairs(operation)
    ]


def missing_values(history: Operations, read: Operation) -> MissingWrites:
    """Return the confirmed writes whose values are missing from the set or list that ``read`` returned."""
    seen = set(read.result)
    writes = tuple(
        write
        for write in confirmed_writes(history)
        if any(key == read.key and value not in seen for key, value in written_key_value_pairs(write))
    )
    return MissingWrites(len(writes), writes)


def missing_register_writes(history: Operations, read: Operation) -> MissingWrites:
    """Return the confirmed writes to a register that should have overwritten the value that was read."""
    ends = (write.end for write in history if (read.key, read.result) in written_key_value_pairs(write))
    end = next(ends, -math.inf if read.result is None else math.inf)
    writes = tuple(write for write in confirmed_writes(history) if write.begin > end)
    return MissingWrites(len(writes), writes)


def missing_additions(history: Operations, read: Operation) -> MissingWrites:
    """Return how many confirmed increments are missing from the counter value that ``read`` returned."""
    confirmed = len(confirmed_writes(history))
    return MissingWrites(min(confirmed, max(0, confirmed - read.result)))


def missing_queue_items(history: Operations, _read: Operation) -> MissingWrites:
    """Return the confirmed enqueues whose items were never dequeued.

    A dequeue with an unknown outcome may have taken one of these items. If there are such dequeues, the
    result holds only the number of missing items, reduced by one for each such dequeue.
    """
    seen = {dequeue.result for dequeue in answered(history, "dequeue")}
    writes = tuple(write for write in confirmed_writes(history) if write.argument not in seen)
    dequeues = [operation for operation in history if operation.function == "dequeue"]
    unanswered = sum(dequeue.outcome is Outcome.UNKNOWN for dequeue in dequeues)
    if not writes or not unanswered:
        return MissingWrites(len(writes), writes)
    doubt = (
        f"nobody got {counted(len(writes), 'confirmed item')}, which unknown dequeues may have taken: "
        "give dequeue a pattern in failed, or set reads to 0"
    )
    return MissingWrites(max(0, len(writes) - unanswered), (), doubt)


def has_collection_replica_caught_up(markers: Operations, _before: Operation, after: Operation) -> bool:
    """Return whether a replica of a set or list has caught up with every client.

    ``markers`` are extra writes made for this test. The replica's read, ``after``, must contain at least one
    marker from each client.
    """
    lacked = missing_values(markers, after).writes
    return {marker.client for marker in markers if marker not in lacked} == {
        marker.client for marker in markers
    }


def has_register_replica_caught_up(markers: Operations, _before: Operation, after: Operation) -> bool:
    """Return whether a replica of a register has caught up with the latest writes.

    ``markers`` are extra writes made for this test. The replica's read, ``after``, must return the value of a
    marker from the client that wrote last.
    """
    return any(marker.argument == after.result and marker.client == markers[-1].client for marker in markers)


def has_counter_replica_caught_up(markers: Operations, before: Operation, after: Operation) -> bool:
    """Return whether a counter rose by exactly the number of ``markers`` between two reads.

    Markers are extra increments that test whether a replica has caught up.
    """
    return bool(after.result - before.result == len(markers))
