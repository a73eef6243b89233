"""Skips the parts of a long text that have no block of a secret, at the speed of RE2."""

from collections.abc import Collection, Iterator
from functools import cached_property
from typing import Any

lazy import re2

WINDOW = 256
"""So many positions are looked at in Python before RE2 is asked again. A line of text needs no RE2 at all."""
PREFIXES_MAX = 10_000
"""If there are more blocks, the pattern has only their beginnings, and so skips less."""
AUTOMATON_BYTES_MAX = 32 << 20


class BlockSearch:
    """Finds the positions at which a text has one of ``blocks``, which all have ``length`` characters."""

    def __init__(self, blocks: Collection[str], length: int) -> None:
        self._blocks, self._length = blocks, length

    def positions(self, text: str) -> Iterator[int]:
        """Yield each position of a block in ascending order, also if blocks overlap."""
        blocks, length = self._blocks, self._length
        start, end = 0, len(text) - length + 1
        data = _one_byte_each(text) if end > WINDOW else b""
        while True:
            for position in range(start, min(end, start + WINDOW)):
                if text[position : position + length] in blocks:
                    yield position
            if start + WINDOW >= end or not (found := self._pattern.search(data, start + WINDOW)):
                return
            start = found.start()

    @cached_property
    def _pattern(self) -> Any:
        prefixes, length = set(map(_one_byte_each, self._blocks)), self._length
        while len(prefixes) > PREFIXES_MAX:
            length -= 1
            prefixes = {prefix[:length] for prefix in prefixes}
        options = re2.Options()
        options.encoding, options.max_mem = re2.Options.Encoding.LATIN1, AUTOMATON_BYTES_MAX
        options.log_errors = False  # a message could quote the pattern
        escaped = ("".join(f"\\x{byte:02x}" for byte in prefix) for prefix in sorted(prefixes))
        return re2.compile("|".join(escaped).encode(), options)


def _one_byte_each(text: str) -> bytes:
    """Return a byte for each character, so that positions stay the same. Some characters share a byte."""
    return text.encode("latin-1", "replace")
