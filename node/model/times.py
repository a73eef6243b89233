"""Converts times to and from RFC 3339 text in UTC, and parses durations: Go's syntax and Shoal's own."""

import functools
import re
from collections.abc import Collection
from datetime import UTC, datetime

NANOSECONDS = 1_000_000_000
"""Nanoseconds in a second."""
NEVER = "0001-01-01T00:00:00Z"
"""How the engine writes a time that is not set."""
DURATION_PATTERN = r"(-?\d+(?:\.\d+)?)(us|ms|s|m|h)"
"""For JSON schemas: what parse_duration accepts by default."""

_UNITS_NS = {"ns": 1, "us": 10**3, "µs": 10**3, "ms": 10**6, "s": 10**9, "m": 60 * 10**9, "h": 3600 * 10**9}
_GO_PART = re.compile(rf"(\d{{1,12}}(?:\.\d{{1,12}})?)({'|'.join(_UNITS_NS)})")
_UNITS_S = {"us": 1e-6, "ms": 0.001, "": 1.0, "s": 1.0, "m": 60.0, "h": 3600.0, "d": 86_400.0}
_DURATION = re.compile(r"(-?\d+(?:\.\d+)?)([a-z]*)")


def format_rfc3339(wall_s: float) -> str:
    """Return seconds since 1970 as "2026-01-01T00:00:00.123456789Z", without trailing zeros, as Go does."""
    whole, nanoseconds = divmod(round(wall_s * NANOSECONDS), NANOSECONDS)
    text, fraction = _format_date_and_time(whole), f"{nanoseconds:09d}".rstrip("0")
    return f"{text}.{fraction}Z" if fraction else f"{text}Z"


@functools.lru_cache(256)
def _format_date_and_time(wall_s: int) -> str:
    return datetime.fromtimestamp(wall_s, UTC).strftime("%Y-%m-%dT%H:%M:%S")


def sortable_timestamp(wall_s: float) -> str:
    """Format seconds since 1970 as RFC 3339 with milliseconds. The width is fixed, so the strings sort."""
    return datetime.fromtimestamp(wall_s, UTC).isoformat(timespec="milliseconds").replace("+00:00", "Z")


def parse_rfc3339(text: str) -> float:
    """Parse an RFC 3339 time into seconds since 1970. Docker's "unset" time gives 0. Raises ValueError."""
    if text == NEVER:
        return 0.0
    stem, _, fraction = text.removesuffix("Z").partition(".")
    return _parse_whole_seconds(stem) + (float(f"0.{fraction}") if fraction else 0.0)


@functools.lru_cache(1024)
def _parse_whole_seconds(stem: str) -> float:
    """Parse a UTC time such as "2026-01-01T00:00:00" into seconds since 1970.

    The result is cached, because strptime is slow and many timestamps fall in the same second.
    """
    return datetime.strptime(stem, "%Y-%m-%dT%H:%M:%S").replace(tzinfo=UTC).timestamp()


def parse_go_duration(text: str) -> int | None:
    """Return a duration such as "1m30s" in nanoseconds; None if it is malformed (Go: time.ParseDuration)."""
    if not re.fullmatch(f"(?:{_GO_PART.pattern})+", text):
        return None
    return round(sum(float(number) * _UNITS_NS[unit] for number, unit in _GO_PART.findall(text)))


def parse_duration(value: object, units: Collection[str] = ("us", "ms", "s", "m", "h")) -> float:
    """Parse a duration such as "250ms" or "-1.5h" into seconds. Raises ValueError.

    ``units`` lists the accepted suffixes. Include "d" to accept days, or "" to accept plain seconds.
    """
    match = _DURATION.fullmatch(value) if isinstance(value, str) else None
    if match is None or match[2] not in units:
        raise ValueError(f'"{value}" is no time: write a number and a unit, as in 250ms, 10s or 2m')
    return round(float(match[1]) * _UNITS_S[match[2]], 9)
