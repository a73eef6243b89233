"""Formats the durations of faults and steps."""

import math

from ..errors import InvalidParameter

DELAY_S_MAX = 60.0


def span(seconds: float) -> str:
    """Format a duration as in scenario files: "250ms", "10s", "2m", "1h"."""
    if seconds != 0 and abs(seconds) < 0.001:
        return f"{seconds * 1e6:g}us"
    if seconds != 0 and abs(seconds) < 1:
        return f"{seconds * 1000:g}ms"
    for unit, size in (("h", 3600), ("m", 60)):
        if seconds >= size and seconds % size == 0:
            return f"{seconds / size:g}{unit}"
    return f"{seconds:g}s"


def check_delay(what: str, seconds: float) -> None:
    """Raise InvalidParameter unless a fault can delay traffic by this time."""
    if not (math.isfinite(seconds) and 0 <= seconds <= DELAY_S_MAX):
        raise InvalidParameter(f"{what} takes 0 to {DELAY_S_MAX:g} seconds, not {seconds:g}")
