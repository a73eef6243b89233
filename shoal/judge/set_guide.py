"""Tells the heuristic linearization search (witness.py) which set operations to try next."""

from bisect import bisect_right
from collections.abc import Collection, Hashable, Iterator, Sequence
from functools import lru_cache

from shoal.judge.history import Operation, Outcome
from shoal.judge.witness import LinearizationHeuristic, Move

CACHED_READS_MAX = 256

State = tuple[int, int]
"""Two bit masks: the elements in the set, and the unanswered writes that have taken effect."""


def elements_seen_by(read: Operation) -> Collection[Hashable]:
    """Return the elements that a `read` or `contains` observed as present."""
    if read.function == "contains":
        return (read.argument,) if read.result else ()
    return read.result or ()


class SetSearchHeuristic(LinearizationHeuristic):
    """Proposes which set operations the heuristic search should linearize next.

    Each proposal, called a move, is either the pending write that ends first, or a read together with the
    writes that produce its result. A move may put a remove right before an add of the same element, or the
    reverse, so that no read sees the first of the two. ``writes`` and ``reads`` must be sorted by start time.
    """

    def __init__(self, writes: Sequence[Operation], reads: Sequence[Operation]) -> None:
        super().__init__((*writes, *reads), (0, 0))
        self._numbers: dict[Hashable, int] = {}
        self._elements = [
            -1 if operation.function == "read" else self._element_index(operation.argument)
            for operation in self.answered
        ]
        self._is_write = [operation.function in ("add", "remove") for operation in self.answered]
        self._present = [_implies_element_is_present(operation) for operation in self.answered]
        self._unanswered = [write for write in writes if write.outcome is Outcome.UNKNOWN]
        self._spare: dict[tuple[int, bool], int] = {}
        """A bit mask of the unanswered writes, by (element, whether they add it)."""
        for index, write in enumerate(self._unanswered):
            effect = self._element_index(write.argument), _implies_element_is_present(write)
            self._spare[effect] = self._spare.get(effect, 0) | 1 << index
        self._reads_of: dict[int, list[int]] = {}
        """The reads of each element, sorted by begin time. Reads of the whole set have the key -1."""
        for index in sorted(range(len(self.answered)), key=self._begin_time):
            if not self._is_write[index]:
                self._reads_of.setdefault(self._elements[index], []).append(index)
        self._answer = lru_cache(CACHED_READS_MAX)(self._read_result_as_bit_mask)

    def reads_matching_state(self, state: State, window: Sequence[int]) -> list[int]:
        return [
            index
            for index in window
            if not self._is_write[index] and not self._differing_elements(state[0], index)
        ]

    def propose_next_operations(self, state: State, window: Sequence[int]) -> Iterator[Move]:
        """Yield each group of operations that could be linearized next, with the resulting state.

        If the pending write that ends first would contradict a read, that read is proposed before the write.
        """
        due, writes = window[0], [index for index in window if self._is_write[index]]
        ways = [
            way
            for read in self._candidate_reads(window)
            if not (way := self._choose_writes_to_explain_read(state, read, writes))[2]
        ]
        ways.sort(key=lambda way: len(way[1]))
        later = []
        for read, chosen, _ in ways:
            if self._is_write[due] and self._read_agrees_with_write(read, due):
                later.append((read, chosen))
            else:
                yield from self._moves_with_overwritten_writes(state, (read,), chosen, writes)
        if self._is_write[due]:
            yield from self._moves_with_overwritten_writes(state, (), [due], writes)
        for read, chosen in later:
            yield from self._moves_with_overwritten_writes(state, (read,), chosen, writes)

    def propose_next_with_unanswered_writes(
        self, state: State, window: Sequence[int], now: float
    ) -> Iterator[Move]:
        writes = [index for index in window if self._is_write[index]]
        begun = (1 << bisect_right(self._unanswered, now, key=lambda write: write.begin)) - 1
        for read in self._candidate_reads(window):
            _, chosen, rest = self._choose_writes_to_explain_read(state, read, writes)
            (members, used), flipped = state, []
            while rest:
                self.charge_step_budget()
                element = rest.bit_length() - 1
                is_added = not members >> element & 1
                if not (spare := self._spare.get((element, is_added), 0) & begun & ~used):
                    break
                members, rest, used = members ^ 1 << element, rest ^ 1 << element, used | spare & -spare
                flipped.append((element, is_added))
            if flipped and not rest:
                yield from self._moves_with_overwritten_writes(
                    (members, used), (read,), chosen, writes, flipped
                )

    def _candidate_reads(self, window: Sequence[int]) -> list[int]:
        """Select the reads that the search should try to linearize next, from the operations in ``window``.

        Every read of the whole set is selected. A `contains` query is selected only if it has the earliest
        end time in the window.
        """
        self.charge_step_budget(len(window) // 2)
        return [
            index
            for index in window
            if self._elements[index] < 0 or (index == window[0] and not self._is_write[index])
        ]

    def _choose_writes_to_explain_read(
        self, state: State, read: int, writes: Sequence[int]
    ) -> tuple[int, list[int], int]:
        """Choose the adds and removes among ``writes`` that help turn ``state`` into what ``read`` saw.

        Operations are given as indexes. Return ``read``, the chosen writes, and a bit mask of the elements in
        which the set would still differ from the read's result.
        """
        members, rest, chosen = state[0], self._differing_elements(state[0], read), []
        for index in writes:
            element = self._elements[index]
            if rest >> element & 1 and self._present[index] != members >> element & 1:
                chosen.append(index)
                rest ^= 1 << element
        return read, chosen, rest

    def _moves_with_overwritten_writes(
        self,
        state: State,
        read: Sequence[int],
        chosen: Sequence[int],
        writes: Sequence[int],
        flipped: Sequence[tuple[int, bool]] = (),
    ) -> Iterator[Move]:
        """Yield the ways to linearize the ``chosen`` writes and then ``read``, with the resulting state.

        The ways differ in which other ``writes`` they hide from all reads. A remove is hidden by placing it
        just before a chosen add of the same element, and vice versa. Every combination is yielded, starting
        with the likeliest: hiding exactly the writes whose effect is missing from the next read.
        """
        members, effects = state[0], {*flipped}
        for index in chosen:
            element = self._elements[index]
            effects.add((element, self._present[index]))
            if self._present[index] != members >> element & 1:
                members ^= 1 << element
        hidable = [write for write in writes if (self._elements[write], not self._present[write]) in effects]
        unseen = {write for write in hidable if not self._is_write_observed(write)}
        for changed in range(1 << len(hidable)):
            hidden = (write for bit, write in enumerate(hidable) if (write in unseen) != changed >> bit & 1)
            yield (*hidden, *chosen, *read), (members, state[1])

    def _is_write_observed(self, write: int) -> bool:
        """Return whether the effect of an add or remove is visible in the next read of its element.

        Return True if no such read follows.
        """
        end, following = self.answered[write].end, []
        for reads in self._reads_of.get(-1, []), self._reads_of.get(self._elements[write], []):
            place = bisect_right(reads, end, key=self._begin_time)
            following += reads[place : place + 1]
        return not following or self._read_agrees_with_write(min(following, key=self._begin_time), write)

    def _read_agrees_with_write(self, read: int, write: int) -> bool:
        if self._elements[read] >= 0:
            return self._present[read] == self._present[write]
        return self._present[write] == self._answer(read) >> self._elements[write] & 1

    def _differing_elements(self, members: int, read: int) -> int:
        if (element := self._elements[read]) < 0:
            return members ^ self._answer(read)
        return 0 if self._present[read] == members >> element & 1 else 1 << element

    def _read_result_as_bit_mask(self, read: int) -> int:
        bits = bytearray(len(self._numbers) // 8 + 1)
        for element in elements_seen_by(self.answered[read]):
            number = self._numbers[element]
            bits[number >> 3] |= 1 << (number & 7)
        return int.from_bytes(bits, "little")

    def _element_index(self, element: Hashable) -> int:
        return self._numbers.setdefault(element, len(self._numbers))

    def _begin_time(self, index: int) -> float:
        return self.answered[index].begin


def _implies_element_is_present(operation: Operation) -> bool:
    return operation.function == "add" or (operation.function == "contains" and bool(operation.result))
