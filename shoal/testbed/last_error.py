"""Finds the line of a program's output that says best what went wrong.

The choice depends on words, so the line is only for quoting and for telling failures apart. What it says must
not decide a verdict.
"""

import itertools
import re
from collections.abc import Sequence
from typing import NamedTuple

from shoal.node.text import without_terminal_codes

LINES_MAX = 400
"""How many of a program's last lines are searched. Go and Java print long stack traces after the error."""
LENGTH_MAX = 200
BURST_S = 2.0
"""The lines within this time before a program's last line are searched for the reason of its exit."""
REPORT_LINES_MAX, REPORT_LINE_MAX, REPORT_LENGTH_MAX, FRAMES_MAX = 20, 2000, 8000, 3
REPORT_WORDS_MIN = 7
SAME_REPORT_S = 0.5
_MILD_ERROR = re.compile(r"(?i)\b(empty|mismatch|invalid|bad|missing|unexpected|damaged|not)\b")
_WORD = re.compile(r"\b[^\W\d]{2,}\b")
_STACK_FRAME = re.compile(r'\s+(at |File "|raise |\.\.\. \d+ more)|\t|[\w./*()]+\(.*\)$')
_ERRORS = (
    re.compile(
        r"\w(Error|Exception): |^\w*[Ee]rror( \[\w+\])?: "
        r"|^panic: |^fatal error: |panicked at|Assertion .* failed"
    ),
    re.compile(r"\b(fatal|panic|emerg|crit(ical)?)\b", re.IGNORECASE),
    re.compile(
        r"\b(error|failed|cannot|can't|unable|refused|corrupt\w*)\b|\w(Error|Exception)\b", re.IGNORECASE
    ),
)
"""The most telling form comes first: after an exception, a server often logs only that it exits."""


def last_error(lines: Sequence[str]) -> str:
    """Return the last line that matches the most specific error pattern; "" if no line is an error."""
    beginnings = [without_terminal_codes(line[: 2 * LENGTH_MAX]) for line in lines[-LINES_MAX:]]
    messages = [line for line in reversed(_without_dumped_fields(beginnings)) if not _STACK_FRAME.match(line)]
    for pattern in _ERRORS:
        for line in messages:
            if pattern.search(line):
                return line.strip()[:LENGTH_MAX]
    return ""


def _without_dumped_fields(lines: Sequence[str]) -> list[str]:
    """Remove the fields of the objects that Node.js has dumped: the indented lines above a closing brace.

    It goes backward, because the beginning of a long dump may be missing.
    """
    kept = []
    is_in_dump = False
    for line in reversed(lines):
        is_in_dump = line == "}" or (is_in_dump and line.startswith("  "))
        if not is_in_dump:
            kept.append(line)
    return kept[::-1]


class TimedLine(NamedTuple):
    """A line of a program's output."""

    at: float
    text: str


def line_explaining_exit(lines: Sequence[TimedLine]) -> str:
    """Return the output line that best explains why a program exited.

    ``lines`` holds (time, text) pairs. The result is an error printed at the very end of the output or, if
    there is none, the last line.
    """
    if not lines:
        return ""
    last_at, last_line = lines[-1]
    error = last_error([line for at, line in lines if at >= last_at - BURST_S])
    return error or without_terminal_codes(last_line)[:LENGTH_MAX]


def report_around(message: str, lines: Sequence[TimedLine]) -> str:
    """Return the line that holds ``message``, with the neighbours that tell its error from others.

    Those are stack frames and further error lines. A short line, such as "Aborting", also gets the lines
    before it.
    """
    texts = [without_terminal_codes(line[:REPORT_LINE_MAX]) for at, line in lines]
    found = [number for number, text in enumerate(texts) if message in text]
    if not found:
        return message
    first = last = found[-1]
    while first > max(0, last - REPORT_LINES_MAX) and lines[first - 1][0] >= lines[last][0] - SAME_REPORT_S:
        is_short = sum(len(_WORD.findall(text)) for text in texts[first : last + 1]) < REPORT_WORDS_MIN
        previous = texts[first - 1]
        if not (is_short or previous[:1].isspace() or last_error([previous]) or _MILD_ERROR.search(previous)):
            break
        first -= 1
    frames = itertools.takewhile(lambda text: text[:1].isspace(), texts[last + 1 : last + 1 + FRAMES_MAX])
    return "\n".join([*texts[first : last + 1], *frames])[-REPORT_LENGTH_MAX:]
