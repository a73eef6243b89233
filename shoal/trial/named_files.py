"""Keeps the files that failed tests name in their output, such as traces, for the findings that quote it.

Many test runners empty their folder of results when they start, and the tests run again after each failure.
"""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import TypeAlias

from shoal.node.text import without_terminal_codes

RUN_BYTES_MAX, RECENT_BYTES_MAX, KEPT_BYTES_MAX = 32 << 20, 128 << 20, 256 << 20
"""The limits for one run, for the runs that may yet be quoted, and for those that are."""
RECENT_RUNS_MAX = 200
CLOCK_STEP_S = 2.0
"""The coarsest file times, which are those of FAT."""
_WORD = re.compile(r"""[^\s'"`()<>\[\],;:=]+""")
_QUOTED = re.compile(r"""(['"`])(.+?)\1""")
Contents: TypeAlias = dict[Path, bytes | None]
"""What files held after a run; None for a file beyond the limits."""


class NamedFiles:
    """Holds the files of failed runs by the output of each run. ``folder`` is where the tests run."""

    def __init__(self, folder: str) -> None:
        self._folder = Path(folder).absolute()
        self._recent: dict[str, Contents] = {}
        self._kept: dict[str, Contents] = {}

    def read_after_failure(self, output: str, began: float) -> None:
        """Read the files that an output names, and that have changed since ``began`` (Unix seconds)."""
        contents: Contents = {}
        for name in dict.fromkeys(_possible_paths(output)):
            with suppress(OSError, ValueError):  # most words name no file
                path = Path(os.path.normpath(self._folder / name))
                status = path.stat()
                if (
                    stat.S_ISREG(status.st_mode)
                    and status.st_ctime >= began - CLOCK_STEP_S
                    and status.st_size
                ):
                    has_room = _size_of(contents) + status.st_size <= RUN_BYTES_MAX
                    contents[path] = path.read_bytes() if has_room else contents.get(path)
        if contents:
            self._recent.pop(output, None)
            self._recent[output] = contents
        while len(self._recent) > RECENT_RUNS_MAX or _size_of(*self._recent.values()) > RECENT_BYTES_MAX:
            del self._recent[next(iter(self._recent))]

    def keep(self, output: str) -> None:
        """Keep the files of the run with this output, which the result is going to quote."""
        if contents := self._recent.get(output):
            has_room = _size_of(contents, *self._kept.values()) <= KEPT_BYTES_MAX
            self._kept.setdefault(output, contents if has_room else dict.fromkeys(contents))

    def save_lost(self, output: str, target: Path) -> Iterator[str]:
        """Save in a folder those kept files of a run that have changed or gone, and yield a note on each."""
        for path, content in self._kept.get(output, {}).items():
            shown = path.relative_to(self._folder) if path.is_relative_to(self._folder) else path
            if content is None:
                if not os.path.exists(path):
                    yield f"a later run of the tests has deleted {shown}, which was too large to keep"
            elif not _has_content(path, content):
                copy = target / str(shown).lstrip("/")
                try:
                    copy.parent.mkdir(parents=True, exist_ok=True)
                    copy.write_bytes(content)
                except OSError as error:
                    yield f"{shown} is lost, because {copy} cannot be written: {error.strerror}"
                else:
                    yield f"a later run of the tests has changed or deleted {shown}: see {copy}"


def _possible_paths(output: str) -> Iterator[str]:
    """Yield each word, each quoted text, and the rest of a line after each word, since paths hold spaces."""
    for line in without_terminal_codes(output).splitlines():
        for word in _WORD.finditer(line):
            yield re.sub("^/+", "/", word[0]).rstrip(".")  # also from file:///path
            yield line[word.start() :].rstrip(". ")
        yield from (quoted[2] for quoted in _QUOTED.finditer(line))


def _size_of(*runs: Contents) -> int:
    return sum(len(content or b"") for contents in runs for content in contents.values())


def _has_content(path: Path, content: bytes) -> bool:
    try:
        return path.stat().st_size == len(content) and path.read_bytes() == content
    except OSError:
        return False
