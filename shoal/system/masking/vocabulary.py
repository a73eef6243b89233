"""Knows the words of Shoal's own reports, so that a password such as "failed" cannot garble them.

report_words.txt has the words of the reports' sentences, their JSON keys and enumerated values, and a few
words that are common both in variables and in logs. A password on that list is masked only where it appears
as a password, so add a word only if reports contain it.
"""

import functools
from pathlib import Path


def is_ordinary_phrase(text: str) -> bool:
    """Return whether a text is on the fixed list of ordinary words, in any letter case."""
    return text.lower() in _report_words()


@functools.cache
def _report_words() -> frozenset[str]:
    return frozenset(Path(__file__).with_name("report_words.txt").read_text("ascii").splitlines())
