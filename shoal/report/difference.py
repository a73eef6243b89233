"""Finds the first difference between two runs with the same seed, to help diagnose nondeterminism."""

from collections.abc import Sequence
from itertools import zip_longest

from shoal.judge.verdict import Line
from shoal.system.machine.installation import manual_page

LENGTH_MAX = 200
"""How many characters of a line are shown."""
LEAD = 40
"""How many characters are shown before the first one that differs."""
SIMULATOR_ADVICE = f"see {manual_page('reference/experiments/simulation.md')}"


def first_difference(first: Sequence[Line], second: Sequence[Line], advice: str = SIMULATOR_ADVICE) -> str:
    """Return a message that names the first line in which two runs differ, or "" if they are the same.

    The message ends with ``advice``, which tells the user where to look for the cause.
    """
    differing = [(line, other) for line, other in zip_longest(first, second) if line != other]
    if not differing:
        return ""
    line, other = next((pair for pair in differing if not _is_same_deployment_line(*pair)), differing[0])
    characters = zip_longest(_line_text(line), _line_text(other))
    column = next((index for index, (left, right) in enumerate(characters) if left != right), 0)
    start = column - LEAD if column > LENGTH_MAX - LEAD else 0
    return (
        "The same seed gave another run when it was played again. The first difference:\n"
        f"  first run:  {_format_excerpt(line, start)}\n"
        f"  second run: {_format_excerpt(other, start)}\n"
        f"Something does not follow the seed, so the failure may not repeat: {advice}."
    )


def _is_same_deployment_line(line: Line | None, other: Line | None) -> bool:
    """Return whether both lines were printed before the scenario began, and differ only in their times.

    Such times count back from the start of the scenario. A difference late in the deployment therefore shifts
    all earlier lines, although the runs were still equal when those lines were printed.
    """
    if line is None or other is None:
        return False
    return line.at < 0 and other.at < 0 and (line.who, line.what) == (other.who, other.what)


def _line_text(line: Line | None) -> str:
    return "" if line is None else line.what


def _format_excerpt(line: Line | None, start: int) -> str:
    if line is None:
        return "(it has ended)"
    end = start + LENGTH_MAX
    text = ("..." if start else "") + line.what[start:end] + ("..." if len(line.what) > end else "")
    return f"{line.at:.6f} s  {line.who}  {text}"
