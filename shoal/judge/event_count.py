"""Counts the events of a history in JSON or EDN by their braces, in a small part of the time of parsing."""

import re

from shoal.judge import edn

DEPTH_MAX = 12
"""The count ends at an event whose maps are nested deeper. The parser then meets the limit itself."""
AT_ONCE = 1000

_FLAT = r"""[^{}"\\;]++|"(?:[^"\\]++|\\.)*+"|\\.|;[^\n]*+"""
"""What lies between braces: plain text, a string, a character of EDN, or a comment."""
_TAG = rf"\#[A-Za-z][\w./-]*+{edn.SPACE.pattern}"


def _event_pattern() -> str:
    pattern = rf"\{{(?:{_FLAT})*+\}}"
    for _ in range(DEPTH_MAX):
        pattern = rf"\{{(?:{_FLAT}|{pattern})*+\}}"
    return f"(?:{_TAG})?+{pattern}{edn.SPACE.pattern}"


def find_event_after(text: str, place: int, count: int) -> int | None:
    """Return the offset of the event that follows ``count`` events from ``place``; None if none is found."""
    if text.count("{") <= count:
        return None
    event = _event_pattern()
    many, one = re.compile(f"(?:{event}){{{AT_ONCE}}}+", re.DOTALL), re.compile(event, re.DOTALL)
    for pattern in [many] * (count // AT_ONCE) + [one] * (count % AT_ONCE):
        if (found := pattern.match(text, place)) is None:
            return None
        place = found.end()
    return place if one.match(text, place) else None
