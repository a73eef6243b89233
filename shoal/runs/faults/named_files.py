"""Tells which files the commands of a run name."""

import posixpath
import re
from collections.abc import Iterable
from fnmatch import fnmatchcase

WORDS_MAX = 10_000
_WORD = re.compile(r"[\w./*?@+~%-]+")


class NamedFiles:
    """The words of some commands, each of which may be a path or a pattern. Shell scripts are split too."""

    def __init__(self) -> None:
        self._patterns: set[str] = set()

    def add_command(self, command: Iterable[str]) -> None:
        """Record the words of a command."""
        for argument in command:
            for word in _WORD.findall(argument):
                # A lone * or / is rather SQL or arithmetic.
                if len(self._patterns) < WORDS_MAX and any(map(str.isalpha, word)):
                    path = posixpath.normpath(word)
                    self._patterns.add(path if path.startswith("/") else f"*/{path}")

    def has_file(self, path: str) -> bool:
        """Return whether a command names a file by its path, by the end of its path, or by a pattern."""
        return any(fnmatchcase(path, pattern) for pattern in self._patterns)

    def has_folder_of(self, path: str) -> bool:
        """Return whether a command has the absolute path of a folder that contains a file."""
        return any(path.startswith(f"{pattern}/") for pattern in self._patterns)
