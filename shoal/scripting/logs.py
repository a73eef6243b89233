"""Gives scripts the output of containers as timestamped lines."""

import re
from collections.abc import Callable, Iterable
from typing import NamedTuple

from shoal.judge.verdict import Line, Undecided
from shoal.testbed.transcript import ContainerOutput


class LogLine(NamedTuple):
    """One line that a container has printed."""

    at: float
    """Seconds since the swarm was ready."""
    container: str
    text: str


def log_lines(lines: Iterable[Line], container: str = "") -> list[LogLine]:
    """Convert output lines to LogLine objects. If ``container`` is given, keep only its lines."""
    return [LogLine(line.at, line.who, line.what) for line in lines if container in ("", line.who)]


class ScriptLogReader:
    """Reads container output for a script. Raises Undecided rather than return an incomplete log."""

    def __init__(self, read: Callable[[], ContainerOutput]) -> None:
        self._read = read
        self._earlier: dict[str, int] = {}
        """Container -> how many lines it had printed when the script last started it."""

    def all_lines(self, container: str = "") -> list[LogLine]:
        """Return the output lines of a container, or of all containers, in chronological order.

        Raises Undecided if some of the output was lost.
        """
        printed = self._read()
        if gaps := printed.log_gaps_of([container] if container else ()):
            raise Undecided("\n".join(map(str, gaps)))
        return log_lines(printed.lines, container)

    def record_container_start(self, container: str) -> None:
        """Record that a container is being started, so that log searches skip its earlier output."""
        is_known = container in self._earlier
        self._earlier[container] = len(log_lines(self._read().lines, container)) if is_known else 0

    def find_matching_line(self, container: str, pattern: str) -> LogLine | None:
        """Return the container's first complete output line that matches the regex ``pattern``, or None.

        Lines from before the container's latest start are skipped.
        """
        printed = self._read()
        unfinished = log_lines(printed.unfinished, container)
        lines = log_lines(printed.lines, container)[self._earlier.get(container, 0) :]
        return next(
            (line for line in lines if re.search(pattern, line.text) and line not in unfinished), None
        )
