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


class _Place(NamedTuple):
    """Where the search in a container's output goes on."""

    cursor: int = 0
    skipped: int = 0
    """How many of the lines after the cursor belong to an earlier start, which had left them unfinished."""


class ScriptLogReader:
    """Reads container output for a script. Raises Undecided rather than return an incomplete log."""

    def __init__(self, read: Callable[[int], ContainerOutput]) -> None:
        """``read`` takes the cursor after which to read."""
        self._read = read
        self._starts: dict[str, _Place] = {}
        """Where the output of each container stood when the script last started it."""

    def all_lines(self, container: str = "") -> list[LogLine]:
        """Return the output lines of a container, or of all containers, in chronological order.

        Raises Undecided if some of the output was lost.
        """
        printed = self._read(0)
        if gaps := printed.log_gaps_of([container] if container else ()):
            raise Undecided("\n".join(map(str, gaps)))
        return log_lines(printed.lines, container)

    def record_container_start(self, container: str) -> None:
        """Record that a container is being started, so that log searches skip its earlier output."""
        if (earlier := self._starts.get(container)) is None:
            self._starts[container] = _Place()
        else:
            printed = self._read(earlier.cursor)
            self._starts[container] = _Place(printed.cursor, len(log_lines(printed.unfinished, container)))

    def line_finder(self, container: str, pattern: str) -> Callable[[], LogLine | None]:
        """Return a function that returns the container's first complete line that matches a regex, or None.

        Lines from before the container's latest start are skipped. Each call reads only what is new.
        """
        place, regex = self._starts.get(container, _Place()), re.compile(pattern)

        def find() -> LogLine | None:
            nonlocal place
            printed = self._read(place.cursor)
            whole = log_lines(printed.lines, container)
            for line in log_lines(printed.unfinished, container):
                whole.remove(line)
            new, place = whole[place.skipped :], _Place(printed.cursor, max(0, place.skipped - len(whole)))
            return next((line for line in new if regex.search(line.text)), None)

        return find
