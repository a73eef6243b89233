"""Checks container output against a pattern that must match at most N times, at least N times, or never.

Each row below shows an example call and the property that it checks:

    at_most(lines, r"leader of term (\\d+)")        one leader for each term
    at_least(lines, r"committed (\\d+)", 3)         each entry is committed by three containers or more
    never(lines, "Traceback")

If the pattern has a group, matches are counted separately for each captured text. A pattern matches anywhere
in a line. The syntax is RE2's, as in Go, so matching takes linear time.
"""

import functools
from collections.abc import Iterable
from typing import Any, Literal

import re2

from shoal.judge.lines import Line
from shoal.judge.verdict import Finding, Verdict

Counted = Literal["containers", "lines"]
NAMED_MAX = 3
"""The maximum number of lines that a message lists."""


def at_most(
    lines: Iterable[Line], pattern: str, number: int = 1, *, counted: Counted = "containers"
) -> Verdict:
    """Check that at most ``number`` containers have printed a line that matches ``pattern``.

    With ``counted="lines"``, matching lines are counted instead of containers. The check also passes if
    nothing matches. Raises ValueError if the pattern is invalid.
    """
    findings = []
    for found in _matching_lines(lines, pattern).values():
        once = _first_line_per_container(found) if counted == "containers" else found
        if len(once) > number:
            more = f", and {len(once) - NAMED_MAX} more" if len(once) > NAMED_MAX else ""
            seen = ", ".join(f"{container} at {at:z.2f} s" for at, container, _ in once[:NAMED_MAX])
            message = (
                f'"{found[0][2]}" was printed by {seen}{more}; at most {_format_count(number, counted)} may'
            )
            findings.append(Finding("printed too often", message, once[number][0]))
    return Verdict(tuple(sorted(findings, key=lambda finding: finding.at)))


def at_least(
    lines: Iterable[Line], pattern: str, number: int = 1, *, counted: Counted = "containers"
) -> Verdict:
    """Check that at least ``number`` containers have printed a line that matches ``pattern``.

    With ``counted="lines"``, matching lines are counted instead of containers. Raises ValueError if the
    pattern is invalid.
    """
    findings = []
    for text, found in (_matching_lines(lines, pattern) or {pattern: []}).items():
        once = _first_line_per_container(found) if counted == "containers" else found
        if len(once) < number:
            seen = ", ".join(f"{container} at {at:z.2f} s" for at, container, _ in once[:NAMED_MAX])
            said = f'"{found[0][2]}" was printed only by {seen}' if found else f'nobody printed "{text}"'
            message = f"{said}; at least {_format_count(number, counted)} must"
            findings.append(Finding("printed too seldom", message, found[-1][0] if found else 0.0))
    return Verdict(tuple(sorted(findings, key=lambda finding: finding.at)))


def never(lines: Iterable[Line], pattern: str) -> Verdict:
    """Check that no line matches the pattern. Raises ValueError if the pattern is invalid."""
    return Verdict(
        tuple(
            Finding("printed", f'{found[0][1]} printed "{found[0][2]}" at {found[0][0]:z.2f} s', found[0][0])
            for found in _matching_lines(lines, pattern).values()
        )
    )


@functools.lru_cache(maxsize=256)
def compile_pattern(pattern: str, *, by_line: bool = False, groups_max: int | None = 1) -> Any:
    """Compile a user's pattern. With ``by_line``, ^ and $ match at each line. Raises ValueError."""
    options = re2.Options()
    options.log_errors = False
    try:
        regex = re2.compile(f"(?m){pattern}" if by_line else pattern, options)
    except re2.error as error:
        reason = error.args[0].decode(errors="replace") if isinstance(error.args[0], bytes) else error
        raise ValueError(f'the pattern "{pattern}" is invalid: {reason}') from None
    if groups_max is not None and regex.groups > groups_max:
        raise ValueError(f'the pattern "{pattern}" has {regex.groups} groups: write (?:...) for all but one')
    return regex


def _matching_lines(lines: Iterable[Line], pattern: str) -> dict[str, list[Line]]:
    """Return the matching lines, keyed by the captured text, or by "" if the pattern has no group."""
    regex = compile_pattern(pattern)
    found: dict[str, list[Line]] = {}
    for at, container, text in lines:
        if match := regex.search(text.encode(errors="replace").decode()):
            found.setdefault(match.group(regex.groups) or "" if regex.groups else "", []).append(
                (at, container, match.group(0))
            )
    return found


def _first_line_per_container(found: list[Line]) -> list[Line]:
    """Filter the output lines ``found``, keeping only the first line from each container."""
    first: dict[str, Line] = {}
    for line in found:
        first.setdefault(line[1], line)
    return list(first.values())


def _format_count(number: int, counted: Counted) -> str:
    return f"{number} {counted if number != 1 else counted.removesuffix('s')}"
