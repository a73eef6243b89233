"""Checks a counter history for linearizability in linear time, apart from sorting.

    each read within its bounds? -> all adds of one sign: can they be scheduled? -> is there a witness?

If all adds have the same amount, the scheduling test is exact. Otherwise a history can pass the first two
tests and still be wrong, so it passes only with a witness (witness.py).
"""

from __future__ import annotations

import heapq
import math
from bisect import bisect_left, bisect_right
from collections.abc import Callable, Iterator, Sequence
from itertools import accumulate

from shoal.judge.contradiction import Contradiction
from shoal.judge.counter_guide import CounterGuide
from shoal.judge.explanations import describe, finding_of, had
from shoal.judge.history import Operation, Outcome
from shoal.judge.models import Counter
from shoal.judge.verdict import Finding
from shoal.judge.witness import has_witness


def check_counter(model: Counter, operations: Sequence[Operation]) -> list[Finding] | None:
    """Return the findings for the operations on one counter, or None if this checker cannot decide."""
    adds = [one for one in operations if one.function == "add" and one.outcome is not Outcome.FAILED]
    reads = [one for one in operations if one.function == "read" and one.outcome is Outcome.OK]
    if not isinstance(model.initial, int) or not all(isinstance(one.argument, int) for one in adds):
        return None  # a sum of floats depends on the order
    adds = [one for one in adds if one.argument]
    reads.sort(key=lambda one: one.end)
    if (wrong := next(_out_of_bounds(model.initial, adds, reads), None)) is not None:
        return [finding_of(Contradiction(model, wrong, (), tuple(operations)))]
    amounts = {one.argument for one in adds}
    signs = {1 if amount > 0 else -1 for amount in amounts}
    if len(signs) == 1 and (finding := _schedule(model.initial, adds, reads, *signs)) is not None:
        return [finding]
    if len(amounts) <= 1 or not reads or has_witness(CounterGuide(model.initial, adds, reads)):
        return []
    return None


def _out_of_bounds(
    initial: int, adds: Sequence[Operation], reads: Sequence[Operation]
) -> Iterator[Operation]:
    """Yield the reads whose result is outside the bounds of the adds, or no multiple of their GCD."""
    rising, falling = [one for one in adds if one.argument > 0], [one for one in adds if one.argument < 0]
    least_up, most_up = _sum_ended(rising), _sum_begun(rising)
    least_down, most_down = _sum_ended(falling), _sum_begun(falling)
    divisor = math.gcd(*{one.argument for one in adds}) or 1
    for read in reads:
        if not (
            isinstance(read.result, int) or (isinstance(read.result, float) and read.result.is_integer())
        ):
            yield read
            continue
        added = int(read.result) - initial
        least, most = least_up(read.begin) + most_down(read.end), most_up(read.end) + least_down(read.begin)
        if added % divisor or not least <= added <= most:
            yield read


def _sum_ended(adds: Sequence[Operation]) -> Callable[[float], int]:
    """Return a function for the sum of the adds that were confirmed before a time."""
    pairs = sorted((one.end, one.argument) for one in adds)
    times, sums = [at for at, _ in pairs], [0, *accumulate(amount for _, amount in pairs)]
    return lambda at: sums[bisect_left(times, at)]


def _sum_begun(adds: Sequence[Operation]) -> Callable[[float], int]:
    """Return a function for the sum of the adds that had begun by a time."""
    pairs = sorted((one.begin, one.argument) for one in adds)
    times, sums = [at for at, _ in pairs], [0, *accumulate(amount for _, amount in pairs)]
    return lambda at: sums[bisect_right(times, at)]


def _schedule(
    initial: int, adds: Sequence[Operation], reads: Sequence[Operation], sign: int
) -> Finding | None:
    """Return a finding for the first read that is wrong even if adds could take effect in parts.

    The counter is monotonic, so the values order the reads. Each increase is taken from the adds with the
    earliest deadlines, which is optimal (Glover's rule for convex matchings).
    """
    ordered = sorted(reads, key=lambda one: (sign * one.result, one.begin))
    deadlines = [*accumulate((one.end for one in reversed(ordered)), min)][::-1]
    waiting = sorted(adds, key=lambda one: one.begin, reverse=True)
    begun: list[tuple[float, int]] = []
    """A heap of (deadline, amount not yet applied), one entry for each add that has begun."""
    value, latest = initial, None
    for place, (read, deadline) in enumerate(zip(ordered, deadlines, strict=True)):
        if read.begin > deadline:
            earlier = min(ordered[place:], key=lambda one: one.end)
            message = f"{describe(read)}, although {earlier.result} {had(earlier, 'read')}"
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
            return _too_little(read, latest, sum(amount for end, amount in begun if end < read.begin))
        latest = read
    return None


def _too_little(read: Operation, earlier: Operation | None, missing: int) -> Finding:
    assert earlier is not None, "the bounds decide about the first read"
    message = (
        f"{describe(read)}, which lacks at least {missing:,} of the confirmed additions: "
        f"{earlier.result} {had(earlier, 'read')}"
    )
    return Finding("lost write", message, max(read.end, earlier.end), (earlier, read))
