"""Checks a counter history for linearizability in linear time, apart from sorting.

It applies up to three tests: a bounds test, a scheduling test, and a heuristic search for a linearization.

The bounds test looks at each read alone. Its value must include every add confirmed before the read began,
and may include any add that had begun when the read ended.

The scheduling test looks at the reads together. If all adds have one sign, the counter is monotonic, so the
values dictate the order of the reads. The test walks through that order, and pays for each increase with the
adds that must take effect soonest. Its invariant is that the amounts taken so far sum to the change in the
value. The history is wrong if the order contradicts real time, or if an add is left over that was confirmed
before the current read began. The test may split an add, which only allows more orders, so its findings hold.

If all adds have the same amount, the scheduling test is exact. Otherwise a history can pass the first two
tests and still be wrong, so it passes only if the search (witness.py) finds a linearization.
"""

import heapq
import math
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Sequence
from itertools import accumulate

from shoal.judge.contradiction import LinearizabilityViolation
from shoal.judge.counter_guide import CounterSearchHeuristic
from shoal.judge.explanations import (
    describe_operation_and_response,
    describe_operation_in_past_tense,
    finding_from_violation,
)
from shoal.judge.history import Operation, Outcome
from shoal.judge.models import Counter
from shoal.judge.verdict import Finding
from shoal.judge.witness import heuristic_finds_linearization


def check_counter(model: Counter, operations: Sequence[Operation]) -> list[Finding] | None:
    """Return the findings for the operations on one counter, or None if this checker cannot decide."""
    adds = [
        operation
        for operation in operations
        if operation.function == "add" and operation.outcome is not Outcome.FAILED
    ]
    reads = [
        operation
        for operation in operations
        if operation.function == "read" and operation.outcome is Outcome.OK
    ]
    if not isinstance(model.initial, int) or not all(isinstance(add.argument, int) for add in adds):
        return None  # a sum of floats depends on the order
    adds = [add for add in adds if add.argument]
    reads.sort(key=lambda read: read.end)
    if (wrong := _first_read_out_of_bounds(model.initial, adds, reads)) is not None:
        return [finding_from_violation(LinearizabilityViolation(model, wrong, (), tuple(operations)))]
    amounts = {add.argument for add in adds}
    signs = {1 if amount > 0 else -1 for amount in amounts}
    if (
        len(signs) == 1
        and (finding := _find_impossible_monotonic_read(model.initial, adds, reads, *signs)) is not None
    ):
        return [finding]
    if (
        len(amounts) <= 1
        or not reads
        or heuristic_finds_linearization(CounterSearchHeuristic(model.initial, adds, reads))
    ):
        return []
    return None


def _first_read_out_of_bounds(
    initial: int, adds: Sequence[Operation], reads: Sequence[Operation]
) -> Operation | None:
    """Return the first counter read whose value is too low or too high for the adds made by then, or None.

    A read also counts if its change from ``initial`` is not a multiple of the GCD of all added amounts.
    """
    bounds = bounds_of_sum(adds)
    divisor = math.gcd(*{add.argument for add in adds}) or 1
    for read in reads:
        if not (
            isinstance(read.result, int) or (isinstance(read.result, float) and read.result.is_integer())
        ):
            return read
        added = int(read.result) - initial
        least, most = bounds(read)
        if added % divisor or not least <= added <= most:
            return read
    return None


def bounds_of_sum(adds: Sequence[Operation]) -> Callable[[Operation], tuple[int, int]]:
    """Return a function that maps a read to the least and the greatest sum of ``adds`` that it can see."""
    rising, falling = [add for add in adds if add.argument > 0], [add for add in adds if add.argument < 0]
    least_up, most_up = _running_total_of_confirmed_adds(rising), _running_total_of_started_adds(rising)
    least_down, most_down = _running_total_of_confirmed_adds(falling), _running_total_of_started_adds(falling)
    return lambda read: (
        least_up(read.begin) + most_down(read.end),
        most_up(read.end) + least_down(read.begin),
    )


def _running_total_of_confirmed_adds(adds: Sequence[Operation]) -> Callable[[float], int]:
    """Return a function that maps a time to the total amount of the ``adds`` confirmed before that time."""
    pairs = sorted((add.end, add.argument) for add in adds)
    times, sums = [at for at, _ in pairs], [0, *accumulate(amount for _, amount in pairs)]
    return lambda at: sums[bisect_left(times, at)]


def _running_total_of_started_adds(adds: Sequence[Operation]) -> Callable[[float], int]:
    """Return a function that maps a time to the total amount of the ``adds`` started by that time."""
    pairs = sorted((add.begin, add.argument) for add in adds)
    times, sums = [at for at, _ in pairs], [0, *accumulate(amount for _, amount in pairs)]
    return lambda at: sums[bisect_right(times, at)]


def _find_impossible_monotonic_read(
    initial: int, adds: Sequence[Operation], reads: Sequence[Operation], sign: int
) -> Finding | None:
    """Check the reads of a counter that only rises or only falls; return the first violation, or None.

    The reads are sorted by value. Each change between two reads is attributed to the add operations that end
    first, which is optimal (Glover's rule for convex matchings). The check lets one add's amount be split
    across several changes, which a real counter cannot do. So None does not prove the history correct.
    """
    ordered = sorted(reads, key=lambda read: (sign * read.result, read.begin))
    deadlines = [*accumulate((read.end for read in reversed(ordered)), min)][::-1]
    waiting = sorted(adds, key=lambda add: add.begin, reverse=True)
    begun: list[tuple[float, int]] = []
    """A heap of (deadline, amount not yet applied), one entry for each add that has begun."""
    value, latest = initial, None
    for place, (read, deadline) in enumerate(zip(ordered, deadlines, strict=True)):
        if read.begin > deadline:
            earlier = min(ordered[place:], key=lambda other: other.end)
            message = (
                f"{describe_operation_and_response(read)}, although {earlier.result} "
                f"{describe_operation_in_past_tense(earlier, 'read')}"
            )
            return Finding("stale value", message, read.end, (earlier, read))
        while waiting and waiting[-1].begin <= deadline:
            add = waiting.pop()
            heapq.heappush(begun, (add.end, sign * add.argument))
        missing, value = sign * (int(read.result) - value), int(read.result)
        while missing > 0:  # the bounds have shown that enough adds have begun
            end, amount = heapq.heappop(begun)
            if amount > missing:
                heapq.heappush(begun, (end, amount - missing))
            missing -= amount
        if begun and begun[0][0] < read.begin:
            return _lost_additions_finding(
                read, latest, sum(amount for end, amount in begun if end < read.begin)
            )
        latest = read
    return None


def _lost_additions_finding(read: Operation, earlier: Operation | None, missing: int) -> Finding:
    assert earlier is not None, "the bounds decide about the first read"
    message = (
        f"{describe_operation_and_response(read)}, which lacks at least "
        f"{missing:,} of the confirmed additions: "
        f"{earlier.result} {describe_operation_in_past_tense(earlier, 'read')}"
    )
    return Finding("lost write", message, max(read.end, earlier.end), (earlier, read))
