"""Finds the reads of a counter that are too low or too high, and tells a wrong read from a wrong counter.

Each read shows within which range the counter's error lies. That error is 0 at first. A lost or doubled
addition changes it for good, whereas after a wrong read, a later one comes back to the earlier error.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import pairwise
from typing import NamedTuple

from shoal.judge.bugs import terms
from shoal.judge.bugs.terms import Detection, Evidence, Occurrence, wrong_answers
from shoal.judge.by_model.terms import Operations
from shoal.judge.counters import bounds_of_sum
from shoal.judge.history import Operation, answered


class _Reading(NamedTuple):
    """A read, and the least and the greatest error that the counter can have had."""

    read: Operation
    low: int
    high: int


@dataclass(slots=True)
class _Period:
    """A time in which the counter's error has stayed the same."""

    low: int
    high: int
    readings: list[_Reading]

    def fits(self, reading: _Reading) -> bool:
        return reading.low <= self.high and self.low <= reading.high


def find_wrong_sums(evidence: Evidence) -> Detection:
    """Find the stale and invented reads of counters, and their lost and doubled additions."""
    found: list[Occurrence] = []
    dropped: list[Operation] = []
    errors = {}
    for operations in terms.split_by_key(evidence.history):
        adds = [add for add in operations if add.function == "add"]
        if not all(isinstance(add.argument, int) for add in adds):
            continue
        readings, wrong = _readings(operations, adds, evidence.is_loss_proven)
        periods = _split_into_periods(readings, wrong, only_rises=all(add.argument >= 0 for add in adds))
        found += [*wrong, *_name_changes(periods, operations[0])]
        # The periods have judged the reads after a change. The judge still compares the final ones.
        later = [reading.read for period in periods[1:] for reading in period.readings]
        dropped += [occurrence.operations[0] for occurrence in wrong]
        dropped += [read for read in later if read.phase != "final"]
        if later and later[-1].phase == "final":
            seen = (reading.read.result - later[-1].result for reading in periods[0].readings)
            errors[later[-1].key] = min(periods[-1].readings[-1].high, -max(seen, default=-later[-1].result))
    return found, [
        replace(read, result=read.result - errors[read.key])
        if read.key in errors and read.phase in ("final", "marker") and isinstance(read.result, int)
        else read
        for read in terms.without_answers(evidence.history, dropped)
    ]


def _readings(
    operations: Operations, adds: Operations, is_loss_proven: bool
) -> tuple[list[_Reading], list[Occurrence]]:
    """Return the readings of one counter, and the reads that not even doubling all additions explains."""
    bounds, size = bounds_of_sum(adds), 2 * sum(abs(add.argument) for add in adds)
    smallest = -size if any(add.argument < 0 for add in adds) else 0
    readings, final, invented = [], [], []
    for read in answered(operations, "read"):
        least, most = bounds(read)
        if not isinstance(read.result, int) or not smallest <= read.result <= size:
            invented.append(wrong_answers([terms.INVENTED], read))
        elif read.phase != "final":
            readings.append(_Reading(read, read.result - most, read.result - least))
        elif is_loss_proven or read.result >= least:
            final.append(_Reading(read, read.result - most, read.result - least))
    return [*readings, *sorted(final, key=lambda reading: reading.high)[-1:]], invented


def _split_into_periods(
    readings: Sequence[_Reading], wrong: list[Occurrence], *, only_rises: bool
) -> list[_Period]:
    """Return the periods with one error each. Add the reads that belong to none to ``wrong``."""
    periods = [_Period(0, 0, [])]
    seen: dict[str, int] = {}
    for place, reading in enumerate(readings):
        now, read = periods[-1], reading.read
        if now.fits(reading):
            before = next((last.read for last in reversed(now.readings) if last.read.end < read.begin), read)
            if only_rises and read.result < before.result and read.phase != "final":
                # An exact sum at the end would show a loss. Unknown additions can make up for one.
                is_followed = reading is not readings[-1] and readings[-1].low == readings[-1].high
                losses = () if is_followed else (terms.SOME_LOST, terms.ROLLED_BACK)
                wrong.append(wrong_answers([terms.STALE, *losses], read))
                continue
            now.low, now.high = max(now.low, reading.low), min(now.high, reading.high)
            now.readings.append(reading)
            seen[read.client] = read.result
        elif periods[1:] and read.begin <= now.readings[0].read.end and periods[-2].fits(reading):
            periods[-2].readings.append(reading)  # it overlaps the change
        else:
            is_low, later = reading.high < now.low, readings[place + 1 : place + terms.NEIGHBOURS_MAX]
            is_blank = read.result == 0 and seen.get(read.client, 0) > 1
            if not is_low:
                name, lasting = terms.INVENTED, terms.COUNTED_TWICE
            elif is_blank:
                name, lasting = terms.STALE_EMPTY, terms.EMPTIED
            else:
                name, lasting = terms.STALE, terms.SOME_LOST
            if any(_comes_back(now, reading, other) for other in (*later, readings[-1])):
                wrong.append(wrong_answers([name], read))
            elif readings[-1].read.phase != "final" and len(later) < terms.longest_by_chance(
                [1] * len(wrong)
            ):
                wrong.append(wrong_answers([name, lasting], read))
            else:
                periods.append(_Period(reading.low, reading.high, [reading]))
    return periods


def _comes_back(period: _Period, reading: _Reading, later: _Reading) -> bool:
    """Return whether a later read is nearer to a period's error than one that has left it, but not beyond."""
    if later.read.begin <= reading.read.end:
        return False
    if reading.high < period.low:
        return reading.high < later.low <= period.high
    return period.low <= later.high < reading.low


def _name_changes(periods: Sequence[_Period], first: Operation) -> Iterator[Occurrence]:
    """Name each lasting change of a counter's error by its size, and by the value before it."""
    changes = []
    for old, new in pairwise(periods):
        read = new.readings[0].read
        before = next((last for last in reversed(old.readings) if last.read.end < read.begin), None)
        rise = read.result - (before.read.result if before else 0)
        changes.append((old, new, before, rise, max(old.low - new.high, new.low - old.high)))
    # Several single losses between two reads look like one larger loss.
    small = sorted(size for *_, rise, size in changes if rise > 0)[:-1]
    last = periods[-1].readings[-1].read.result if changes else 0
    stalls = sum(rise == 0 and new.readings[0].read.result == last for _, new, _, rise, _ in changes)
    has_stopped = stalls > terms.longest_by_chance([1] * (len(changes) - stalls))
    for old, new, before, rise, size in changes:
        is_big = size > terms.longest_by_chance(small if rise >= 0 else [1] * len(small))
        is_stuck = rise >= 0 and new.readings[0].read.result == last
        had = before.read.result if before else 0
        lacks_all = before is None or new.low <= before.high - had
        if new.low > old.high:
            names = [terms.JUMPED if is_big else terms.COUNTED_TWICE]
        elif has_stopped and is_stuck:
            names = [terms.IGNORED]
        elif lacks_all and had > 1 and (rise < 0 or is_big):
            names = [terms.EMPTIED]
        else:
            names = [terms.ROLLED_BACK if is_big else terms.SOME_LOST]
            if lacks_all:
                names.append(terms.EMPTIED)
        if is_stuck and new.high < old.low:
            names.append(terms.IGNORED)
        since = old.readings[0].read if old is not periods[0] else first
        yield wrong_answers(names, *(reading.read for reading in new.readings), since=since)
