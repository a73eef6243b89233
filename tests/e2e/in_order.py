"""Checks the order of a terminal's output."""

from collections.abc import Iterable


def check_order(said: str, texts: Iterable[str]) -> None:
    """Assert that all of these texts were said, one after the other."""
    left = said
    for text in texts:
        assert text in left, f'"{text}" is not said, or too early:\n{said}'
        left = left.partition(text)[2]
