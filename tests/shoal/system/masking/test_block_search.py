"""Skipping through a long text loses no block of a secret."""

import random

import pytest

from shoal.system.masking import block_search
from shoal.system.masking.block_search import WINDOW, BlockSearch

LETTERS = "ab?|\\(\n\0\xe9\xff\u20ac\udc80\U0001f41f"


@pytest.mark.parametrize("prefixes_max", [1000, 15])
@pytest.mark.parametrize("seed", range(4))
def test_it_finds_what_a_look_at_every_position_finds(seed, prefixes_max, monkeypatch):
    monkeypatch.setattr(block_search, "PREFIXES_MAX", prefixes_max)
    rng = random.Random(seed)
    blocks = ["aaaaaa", *("".join(rng.choices(LETTERS, k=6)) for _ in range(30))]
    gaps = [0, 1, 3 * WINDOW, *range(WINDOW - 8, WINDOW + 2)]
    pieces = ("".join(rng.choices(f"{LETTERS}xyz", k=rng.choice(gaps))) for _ in range(60))
    text = "".join(piece + rng.choice([*blocks, "a" * 9]) for piece in pieces)
    expected = [position for position in range(len(text)) if text[position : position + 6] in blocks]
    assert list(BlockSearch(set(blocks), 6).positions(text)) == expected
