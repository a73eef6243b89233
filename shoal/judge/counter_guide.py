"""Tells the heuristic linearization search (witness.py) which counter operations to try next."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import accumulate

from shoal.judge.history import Operation, Outcome
from shoal.judge.subset_sums import BITS_MAX, subset_with_sum, table_size_in_bits
from shoal.judge.witness import LinearizationHeuristic, Move

BITS_PER_STEP = 50_000

State = tuple[int, int]
"""The counter's value, and a bit mask of the unanswered adds that have taken effect."""


class CounterSearchHeuristic(LinearizationHeuristic):
    """Proposes which counter operations the heuristic search should linearize next.

    Each proposal, called a move, is either the pending add that ends first, or a read together with the adds
    that produce its value.
    """

    def __init__(self, initial: int, adds: Sequence[Operation], reads: Sequence[Operation]) -> None:
        super().__init__((*adds, *reads), (initial, 0))
        self._amounts = [
            operation.argument if operation.function == "add" else 0 for operation in self.answered
        ]
        self._values = [
            int(operation.result) if operation.function == "read" else None for operation in self.answered
        ]
        signs = {1 if add.argument > 0 else -1 for add in adds}
        self._sign = signs.pop() if len(signs) == 1 else 0
        unanswered = sorted((add.begin, add.argument) for add in adds if add.outcome is Outcome.UNKNOWN)
        self._spare_begins = [begin for begin, _ in unanswered]
        self._spare_amounts = [amount for _, amount in unanswered]
        self._spare_bits: dict[int, int] = {}
        """A bit mask of the unanswered adds, by amount."""
        for index, amount in enumerate(self._spare_amounts):
            self._spare_bits[amount] = self._spare_bits.get(amount, 0) | 1 << index

    def reads_matching_state(self, state: State, window: Sequence[int]) -> list[int]:
        value, values = state[0], self._values
        return [index for index in window if values[index] == value]

    def propose_next_operations(self, state: State, window: Sequence[int]) -> Iterator[Move]:
        value, used = state
        adds, reads = self._split_into_adds_and_reads(window)
        due = self._amounts[window[0]]
        if self._sign and reads:
            gap = self._sign * (reads[0][1] - value)
            if gap < 0:
                return
            if 0 < self._sign * due <= gap:
                yield window[:1], (value + due, used)
                adds = adds[1:]
            due = 0
        elif due:
            adds = adds[1:]
        for read, wanted in reads:
            for chosen in self._subsets_with_sum(adds, wanted - value):
                yield (*chosen, read), (wanted, used)
        if due:
            yield window[:1], (value + due, used)

    def propose_next_with_unanswered_writes(
        self, state: State, window: Sequence[int], now: float
    ) -> Iterator[Move]:
        """Yield ways to explain a pending read by assuming that some unanswered adds took effect.

        A single add is preferred to several adds, and a recent add to an old add.
        """
        value, used = state
        spare = ((1 << bisect_right(self._spare_begins, now)) - 1) & ~used
        if not spare:
            return
        adds, reads = self._split_into_adds_and_reads(window)
        sums: dict[int, tuple[int, ...]] = {0: ()}
        for index in adds:
            self.charge_step_budget(1 + len(sums) // 8)
            for total, chosen in list(sums.items()):
                sums.setdefault(total + self._amounts[index], (*chosen, index))
        ways = [
            (wanted - value - total, (*sums[total], read), wanted) for read, wanted in reads for total in sums
        ]
        self.charge_step_budget(len(ways) // 8)
        for rest, done, wanted in sorted(
            ways, key=lambda way: (-self._unanswered_add_with_amount(spare, way[0]), abs(way[0]))
        ):
            if bits := self._unanswered_add_with_amount(spare, rest) or self._unanswered_adds_summing_to(
                spare, rest
            ):
                yield done, (wanted, used | bits)

    def _split_into_adds_and_reads(self, window: Sequence[int]) -> tuple[list[int], list[tuple[int, int]]]:
        """Split the counter operations that can be linearized next (``window``) into adds and reads.

        Adds are returned as indexes, and reads as (index, value read). If the counter only rises or only
        falls, the values dictate the order of the reads, so only the first read in that order is returned.
        """
        adds = [index for index in window if self._amounts[index]]
        reads = [(index, value) for index in window if (value := self._values[index]) is not None]
        if self._sign and len(reads) > 1:
            reads = [min(reads, key=lambda read: self._sign * read[1])]
        return adds, reads

    def _subsets_with_sum(self, adds: Sequence[int], total: int) -> Iterator[tuple[int, ...]]:
        """Yield the subsets of the counter operations ``adds`` whose amounts sum to ``total``.

        If several adds have the same amount, a subset always uses those with the earliest end times.
        """
        amounts = [self._amounts[index] for index in adds]
        least = [*accumulate((min(amount, 0) for amount in reversed(amounts)), initial=0)][::-1]
        most = [*accumulate((max(amount, 0) for amount in reversed(amounts)), initial=0)][::-1]
        self.charge_step_budget(1 + len(adds) // 4)
        stack: list[tuple[int, int, tuple[int, ...], tuple[int, ...]]] = [(0, total, (), ())]
        while stack:
            place, rest, chosen, left_out = stack.pop()
            if not rest:
                yield chosen
            elif least[place] <= rest <= most[place]:
                self.charge_step_budget()
                stack.append((place + 1, rest, chosen, (*left_out, amounts[place])))
                if amounts[place] not in left_out:
                    stack.append((place + 1, rest - amounts[place], (*chosen, adds[place]), left_out))

    def _unanswered_add_with_amount(self, spare: int, total: int) -> int:
        """Find the latest unanswered add with the amount ``total``, and return its bit; 0 if there is none.

        ``spare`` is a bit mask of the unanswered adds that are still available.
        """
        return 1 << (spare & self._spare_bits.get(total, 0)).bit_length() >> 1

    def _unanswered_adds_summing_to(self, spare: int, total: int) -> int:
        """Return a bit mask of unanswered adds that sum to ``total``, preferably recent ones; or 0."""
        if not total or self._sign * total < 0:
            return 0
        indexes = [index for index, bit in enumerate(bin(spare)[:1:-1]) if bit == "1"][::-1]
        amounts = [self._spare_amounts[index] for index in indexes]
        self.charge_step_budget(
            1 + spare.bit_length() // 8 + min(table_size_in_bits(amounts), BITS_MAX) // BITS_PER_STEP
        )
        return sum(1 << indexes[place] for place in subset_with_sum(amounts, total) or ())
