"""Parses clients' timestamps: seconds since 1970, a date and time, or a duration (moby: api/types/time).

Also formats durations for humans (docker/go-units: HumanDuration).
"""

import re
from datetime import UTC, datetime

from ..errors import InvalidParameter
from ..model.times import NANOSECONDS, parse_go_duration

SECONDS_MAX = 10_000_000_000
"""The year 2286; larger numbers are not accepted as Unix timestamps."""

_SECONDS = re.compile(r"\d{1,11}(?:\.\d{1,9})?")
DAY_H = 24
WEEK_H = 7 * DAY_H
MONTH_H = 30 * DAY_H
YEAR_H = 365 * DAY_H


def parse_timestamp(text: str, now: float) -> float:
    """Parse a client's timestamp into seconds since 1970; 0 if it is empty. Raises InvalidParameter.

    "10m" means ten minutes before ``now`` (seconds since 1970). A date without a time zone is in UTC.
    """
    if not text:
        return 0.0
    if _SECONDS.fullmatch(text) and float(text) < SECONDS_MAX:
        return float(text)
    if (ago_ns := parse_go_duration(text)) is not None:
        return now - ago_ns / NANOSECONDS
    try:
        parsed = datetime.fromisoformat(text)
    except ValueError:
        raise InvalidParameter(f'failed to parse value as time or duration: "{text}"') from None
    return (parsed if parsed.tzinfo else parsed.replace(tzinfo=UTC)).timestamp()


def human_duration(seconds: float) -> str:
    """Format a duration as Docker does: "Less than a second", "About a minute", "3 weeks" and so on."""
    whole, minutes, hours = int(seconds), int(seconds / 60), int(seconds / 3600 + 0.5)
    if whole < 1:
        return "Less than a second"
    if whole < 60:
        return "1 second" if whole == 1 else f"{whole} seconds"
    if minutes < 60:
        return "About a minute" if minutes == 1 else f"{minutes} minutes"
    if hours < 2 * DAY_H:
        return "About an hour" if hours == 1 else f"{hours} hours"
    if hours < 2 * WEEK_H:
        return f"{hours // DAY_H} days"
    if hours < 2 * MONTH_H:
        return f"{hours // WEEK_H} weeks"
    if hours < 2 * YEAR_H:
        return f"{hours // MONTH_H} months"
    return f"{int(seconds / 3600) // YEAR_H} years"
