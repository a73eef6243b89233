"""Keeps the lines that containers print in little memory. A server under load prints one for each request."""

from array import array
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain
from typing import overload
lazy from compression import zstd

from shoal.scenario.results.result import Line
from shoal.scenario.results.time_order import order_by_time

BLOCK_LINES = 1024
"""So many texts are compressed together."""
AS_OBJECTS_MAX = 20_000
"""Up to this many lines are handed out as a tuple, which is faster to read."""
UNPACKED_MAX = 32
"""How many blocks stay unpacked. A reader is in about one for each node."""


class LineStore:
    """The lines of all containers, in the order of their arrival."""

    def __init__(self) -> None:
        self.at, self.late_s, self.writer = array("d"), array("d"), array("I")
        self._blocks: list[bytes] = []
        self._latest: list[str] = []
        self._unpacked: dict[int, list[str]] = {}

    def __len__(self) -> int:
        return len(self.at)

    def append(self, at: float, late_s: float, writer: int, text: str) -> None:
        """Add a line without its newline. ``writer`` is the number of its container."""
        self.at.append(at)
        self.late_s.append(late_s)
        self.writer.append(writer)
        self._latest.append(text)
        if len(self._latest) == BLOCK_LINES:
            self._blocks.append(zstd.compress("\n".join(self._latest).encode(), level=1))
            self._latest = []

    def text(self, index: int) -> str:
        """Return the text of a line."""
        block, place = divmod(index, BLOCK_LINES)
        if block == len(self._blocks):
            return self._latest[place]
        if block not in self._unpacked:
            if len(self._unpacked) >= UNPACKED_MAX:
                del self._unpacked[next(iter(self._unpacked))]
            self._unpacked[block] = zstd.decompress(self._blocks[block]).decode().split("\n")
        return self._unpacked[block][place]

    def has_word(self, word: str) -> bool:
        """Return whether any line contains a word."""
        texts = (zstd.decompress(block).decode() for block in self._blocks)
        return any(word in text for text in chain(self._latest, texts))

    def copy(self) -> LineStore:
        """Return a store with the same lines, to which others can be added."""
        other = LineStore()
        other.at, other.late_s, other.writer = self.at[:], self.late_s[:], self.writer[:]
        other._blocks, other._latest = [*self._blocks], [*self._latest]
        return other

    def read(
        self, names: Mapping[int, str], start: float, after: int = 0
    ) -> tuple[Sequence[Line], Sequence[float]]:
        """Return the lines of these containers by time, with times since ``start``, and their lateness.

        The first ``after`` lines of the store are skipped.
        """
        indexes = (after + index for index in order_by_time(self.at[after:] if after else self.at))
        order = array("I", (index for index in indexes if self.writer[index] in names))
        lines, late_s = _StoredLines(self, order, names, start), map(self.late_s.__getitem__, order)
        if len(order) > AS_OBJECTS_MAX:
            return lines, array("d", late_s)
        return tuple(lines), tuple(late_s)


@dataclass(frozen=True)
class _StoredLines(Sequence[Line]):
    """Makes each Line only when it is read."""

    store: LineStore
    order: Sequence[int]
    names: Mapping[int, str]
    start: float

    def __len__(self) -> int:
        return len(self.order)

    def __iter__(self) -> Iterator[Line]:
        return map(self._line, self.order)

    @overload
    def __getitem__(self, index: int) -> Line: ...
    @overload
    def __getitem__(self, index: slice) -> tuple[Line, ...]: ...
    def __getitem__(self, index: int | slice) -> Line | tuple[Line, ...]:
        if isinstance(index, slice):
            return tuple(map(self._line, self.order[index]))
        return self._line(self.order[index])

    def _line(self, index: int) -> Line:
        store = self.store
        at = round(store.at[index] - self.start, 6)
        return Line(at=at, who=self.names[store.writer[index]], what=store.text(index))


def lines_with_word(lines: Sequence[Line], word: str) -> list[Line]:
    """Return the lines that contain a word. If none does, that shows without making a Line of each."""
    if isinstance(lines, _StoredLines) and not lines.store.has_word(word):
        return []
    return [line for line in lines if word in line.what]
