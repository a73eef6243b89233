"""Picks the log lines that a fault has caused: lines whose pattern never occurs without faults."""

import re
from collections import Counter
from collections.abc import Iterable

from shoal.judge.verdict import Line
from shoal.node.text import without_terminal_codes
from shoal.scenario.results.output_excerpt import mask_numbers_and_ids
from shoal.testbed.last_error import last_error

LINES_MAX, CONTAINER_LINES_MAX = 10, 4
LENGTH_MAX = 240
_TROUBLE = re.compile(
    r"(?i:timed? ?out|retry|again|reset|closed|lost|terminat|warn|error)|\bE[A-Z]{5,}|\" 5\d\d "
)


def unusual_log_lines(lines: Iterable[Line], usual: set[str], since: float) -> tuple[Line, ...]:
    """Select log lines from time ``since`` onward that do not occur in normal operation.

    Lines are compared with their numbers and ids masked, and ``usual`` holds the normal lines in that form.
    Repeated lines appear once. If any of the lines look like errors, only those are returned.
    """
    first: dict[str, Line] = {}
    counts: Counter[str] = Counter()
    for line in lines:
        if line.at >= since and (form := mask_numbers_and_ids(line.what)).strip() and form not in usual:
            first.setdefault(form, Line(at=line.at, who=line.who, what=without_terminal_codes(line.what)))
            counts[form] += 1
    errors = {form: line for form, line in first.items() if _is_error(line.what)}
    chosen: list[Line] = []
    for form, line in sorted((errors or first).items(), key=lambda item: -counts[item[0]]):
        if sum(other.who == line.who for other in chosen) < CONTAINER_LINES_MAX:
            times = f" ({counts[form]:,} times)" if counts[form] > 1 else ""
            chosen.append(
                Line(at=round(line.at - since, 3), who=line.who, what=line.what[:LENGTH_MAX] + times)
            )
    return tuple(sorted(chosen[:LINES_MAX], key=lambda line: line.at))


def _is_error(text: str) -> bool:
    """Return whether a log line looks like an error. Indented lines are stack frames, and do not count."""
    return not text[0].isspace() and bool(last_error([text]) or _TROUBLE.search(text))
