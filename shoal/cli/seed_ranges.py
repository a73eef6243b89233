"""Parses the value of --seeds, for the `shoal` command, the pytest plugin and the tools in tests/."""

import re
from collections.abc import Sequence
from itertools import chain

SEEDS_MAX = 10_000_000
LISTED_SEEDS_MAX = 1_000_000
"""The limit for a comma-separated list. It is lower because a list, unlike a range, is held in memory."""

_PART = re.compile(r"(\d{1,100})(?:-(\d{1,100}))?")


def is_seed_count(text: str) -> bool:
    """Return whether a --seeds value is a plain number of seeds, such as "100", and not a range or list."""
    return text.strip().isdecimal()


def parse_seeds(text: str, *, limit: int = SEEDS_MAX, count_from: int | None = None) -> Sequence[int]:
    """Parse seeds such as "0-99" or "3,7,20-25", keeping their order and dropping duplicates.

    A plain number N normally means the seed N. If ``count_from`` is given, it means N consecutive seeds
    starting at ``count_from``. Raises ValueError.
    """
    spans = [_parse_range(part) for part in text.split(",")]
    if count_from is not None and is_seed_count(text):
        spans = [range(count_from, count_from + spans[0].start)]
        if not spans[0]:
            raise ValueError("a count of 0 plays nothing: write at least 1, or 0-0 for seed 0")
    if len(spans) > 1:
        limit = min(limit, LISTED_SEEDS_MAX)
    if sum(span.stop - span.start for span in spans) > limit:  # len() of a huge range overflows
        raise ValueError(f"at most {limit:,} seeds in one run: split them into ranges such as 1-{limit}")
    return spans[0] if len(spans) == 1 else list(dict.fromkeys(chain(*spans)))


def _parse_range(part: str) -> range:
    match = _PART.fullmatch(part.strip())
    if match is None:
        raise ValueError(f'"{part}" is no seed or range: write 20, 0-99 or 3,8,20-29')
    first, last = int(match[1]), int(match[2] or match[1])
    if first > last:
        raise ValueError(f'"{part}" is empty, because the smaller number comes first: write {last}-{first}')
    return range(first, last + 1)
