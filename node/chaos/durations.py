"""Formats the durations of faults and steps."""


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
