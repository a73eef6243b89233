"""Matches paths against patterns: .dockerignore, `COPY --exclude` and `--parents` (moby/patternmatcher).

The keeper imports this module, and has only the standard library. So it cannot use RE2, as pattern.py does.
"""

import fnmatch
import posixpath
import re
from collections.abc import Iterable, Sequence

_Parts = Sequence[re.Pattern[str] | None]
"""A pattern for each component of a path. None is **, which stands for any number of them."""


class PathPatterns:
    """A list of patterns. The last one that matches a path or one of its parents decides; ! negates it.

    >>> patterns = PathPatterns(["**/*.md", "build", "!README.md"])
    >>> [patterns.match(path) for path in ("docs/a.md", "build/b", "README.md", "src/build")]
    [True, True, False, False]
    """

    def __init__(self, patterns: Iterable[str]) -> None:
        self._rules = [
            (not text.startswith("!"), _compile_path_pattern(text.removeprefix("!"))) for text in patterns
        ][::-1]

    def match(self, path: str) -> bool:
        """Return whether the patterns select a relative, normalized path."""
        names = path.split("/")
        return next(
            (selects for selects, parts in self._rules if _matches_path_or_parent(parts, names)), False
        )


def parse_dockerignore(dockerignore: str) -> list[str]:
    """Return the patterns in the text of a .dockerignore."""
    return [line.strip() for line in dockerignore.split("\n") if line.strip() and not line.startswith("#")]


def _compile_path_pattern(pattern: str) -> _Parts:
    names = re.sub(r"(^|/)\*\*(?=[^/])", r"\1**/*", posixpath.normpath(pattern.strip()).lstrip("/")).split(
        "/"
    )
    if names[-1] == "**":  # it matches what is in a directory, not the directory
        names[-1] = "*"
    return [
        None if name == "**" else re.compile(fnmatch.translate(_to_fnmatch_syntax(name))) for name in names
    ]


def _to_fnmatch_syntax(name: str) -> str:
    """Convert a Go glob to fnmatch syntax, by rewriting "[^...]" and backslash escapes."""
    return re.sub(
        r"\\(.)", lambda found: f"[{found[1]}]" if found[1] in "*?[" else found[1], name.replace("[^", "[!")
    )


def _matches_path_or_parent(parts: _Parts, names: Sequence[str]) -> bool:
    matched: Sequence[int] = [0]  # how many names the parts so far can have matched
    for part in parts:
        if part is None:
            matched = range(matched[0], len(names))
        else:
            matched = [at + 1 for at in matched if at < len(names) and part.match(names[at])]
        if not matched:
            return False
    return True
