"""Finds the numbers that a user's load generator prints, for the key `figures` of an `exec` step."""

import math
import re
from collections import deque
from collections.abc import Iterable
from decimal import Decimal

from shoal.judge.printed import compile_pattern
from shoal.node.text import without_terminal_codes

QUOTED_MAX = 60
_NUMBER = r"(?:\d{1,30}(?:\.\d{0,30})?|\.\d{1,30})(?:[eE][-+]?\d{1,3})?"
_SECONDS_BY_UNIT = {
    "ns": Decimal("1e-9"),
    "nsec": Decimal("1e-9"),
    "us": Decimal("1e-6"),
    "usec": Decimal("1e-6"),
    "\N{MICRO SIGN}s": Decimal("1e-6"),
    "\N{GREEK SMALL LETTER MU}s": Decimal("1e-6"),
    "ms": Decimal("1e-3"),
    "msec": Decimal("1e-3"),
    "milliseconds": Decimal("1e-3"),
    "s": Decimal(1),
    "sec": Decimal(1),
    "secs": Decimal(1),
    "seconds": Decimal(1),
    "m": Decimal(60),
    "min": Decimal(60),
    "h": Decimal(3600),
}
_UNIT = rf" ?({'|'.join(_SECONDS_BY_UNIT)})(?![A-Za-z])"
_TIME_PART = re.compile(rf"({_NUMBER}){_UNIT}")
_DURATION = re.compile(rf"(?:{_TIME_PART.pattern}){{1,3}}")
"""Matches "830us", and also "1m30.5s", as Go prints it."""
_FOLLOWING_UNIT = re.compile(rf"{_UNIT}(?:{_TIME_PART.pattern}){{0,2}}")
"""Matches the rest of a duration, after a group that has only its first number."""
_SCALED_NUMBER = re.compile(rf"([-+]?{_NUMBER}) ?([kKMG%]?)")
_FACTORS = {"": 1, "k": 10**3, "K": 10**3, "M": 10**6, "G": 10**9}


class NoFigure(Exception):
    """An output does not have the number that a pattern asks for. The message says what it has."""


def check_pattern(pattern: str) -> None:
    """Raise ValueError unless a pattern is valid, and has one group."""
    if not compile_pattern(pattern, by_line=True).groups:
        raise ValueError(r"the pattern needs parentheses around the number, as in 'Requests/sec: +([\d.]+)'")


def find_figure(name: str, pattern: str, texts: Iterable[str]) -> float:
    """Return the number in the last match of a pattern, in the first text that has a match. Raises NoFigure.

    The last match counts, because generators print their progress before their summary.
    """
    regex = compile_pattern(pattern, by_line=True)
    for text in map(without_terminal_codes, texts):
        for match in deque(regex.finditer(text), maxlen=1):
            end = max(0, match.end(1))
            return parse_figure(name, (match[1] or "").strip(), following=text[end : end + QUOTED_MAX])
    raise NoFigure(f"it printed nothing that matches '{pattern}'")


def parse_figure(name: str, text: str, following: str = "") -> float:
    """Return a printed number in the unit that a figure's name ends with. Raises NoFigure.

    >>> parse_figure("p99_s", "830us"), parse_figure("p99_ms", "1m2s"), parse_figure("p99_s", "2", " msec")
    (0.00083, 62000.0, 0.002)
    >>> parse_figure("rate_per_s", "12.3k"), parse_figure("lost", "5%"), parse_figure("lost_percent", "5%")
    (12300.0, 0.05, 5.0)
    """
    unit_s = _unit_of_duration(name)
    if unit_s and re.fullmatch(_NUMBER, text) and (unit := _FOLLOWING_UNIT.match(following)):
        text += unit[0]
    value = math.nan
    if unit_s and _DURATION.fullmatch(text):
        parts = (Decimal(number) * _SECONDS_BY_UNIT[unit] for number, unit in _TIME_PART.findall(text))
        value = float(sum(parts) / unit_s)
    elif scaled := _SCALED_NUMBER.fullmatch(text):
        percent = 1 if name.endswith("_percent") else Decimal("0.01")
        value = float(Decimal(scaled[1]) * _FACTORS.get(scaled[2], percent))
    elif _DURATION.fullmatch(text):
        raise NoFigure(f'it printed the time "{text}", so the name must end with its unit, such as _s')
    if not math.isfinite(value):
        raise NoFigure(f'its pattern has found "{text[:QUOTED_MAX]}", which is no number')
    return value


def _unit_of_duration(name: str) -> Decimal | None:
    """Return the unit, in seconds, of a figure that is a duration; None for any other figure."""
    *words, last = name.split("_")
    if words and words[-1] != "per" and last in ("s", "ms", "us", "ns"):
        return _SECONDS_BY_UNIT[last]
    return None


def format_figure(value: float) -> str:
    """Return a figure for a summary, without an exponent."""
    return f"{Decimal(f'{value:.10g}'):,f}"
