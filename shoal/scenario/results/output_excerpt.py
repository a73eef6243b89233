"""Selects the container output that a failure report shows."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import msgspec

from shoal.judge.verdict import Finding
from shoal.scenario.results.result import Line

KEPT_MAX = 15
"""How many lines of each container are kept for one failure."""
LENGTH_MAX = 500
"""How many characters of a line are kept for a failure."""


def with_printed(failure: Finding, lines: Sequence[Line]) -> Finding:
    """Return the finding with each container's last output lines before it, in chronological order."""
    last: dict[str, list[Line]] = {}
    for line in sorted(lines, key=lambda line: line.at):
        if line.at <= failure.at + 0.001:  # times of lines are rounded
            last.setdefault(line.who, []).append(line)
    kept = [
        msgspec.structs.replace(line, what=line.what[:LENGTH_MAX])
        for lines in last.values()
        for line in lines[-KEPT_MAX:]
    ]
    return replace(failure, printed=tuple(sorted(kept, key=lambda line: line.at)))
