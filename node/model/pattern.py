"""Matches user-supplied regular expressions in linear time, using RE2.

Python's `re` backtracks exponentially on patterns such as ^(a+)+$, which would block the whole node.
"""

import functools
import re

import re2

TEXT_LENGTH_MAX = 1_000
STEPS_MAX = 10_000_000
"""The cost limit for one match (RE2 program size times text length); it takes less than a second."""
KEPT_MAX = 16
"""The size of the cache of compiled patterns; each may take 8 MiB."""
_LONE_SURROGATES = re.compile("[\ud800-\udfff]")


class InvalidRegex(ValueError):
    """The pattern is invalid or too expensive to match; the message says which."""


class CompiledRegex:
    """Matches one compiled regular expression. The syntax is that of RE2 and Go."""

    def __init__(self, text: str, *, ignores_case: bool) -> None:
        options = re2.Options()
        options.log_errors = False
        options.case_sensitive = not ignores_case
        try:
            self._compiled = re2.compile(_replace_surrogates(text), options)
        except re2.error as error:
            reason = error.args[0]
            raise InvalidRegex(reason.decode() if isinstance(reason, bytes) else str(reason)) from None
        finally:
            re2.purge()  # else RE2 keeps 128 patterns in its own cache

    def is_found_in(self, text: str) -> bool:
        """Return whether the regular expression matches anywhere in ``text``.

        Raises InvalidRegex if the search would take too long.
        """
        if len(text) * int(self._compiled.programsize) > STEPS_MAX:
            raise InvalidRegex("matching a text of this length takes too long")
        return self._compiled.search(_replace_surrogates(text)) is not None


@functools.lru_cache(KEPT_MAX)
def compile_regex(text: str, *, ignores_case: bool = False) -> CompiledRegex:
    """Compile a user's pattern, or return it from the cache. Raises InvalidRegex."""
    if len(text) > TEXT_LENGTH_MAX:
        raise InvalidRegex("Regular expression too big")
    return CompiledRegex(text, ignores_case=ignores_case)


def _replace_surrogates(text: str) -> str:
    """Replace each byte that is not UTF-8 by U+FFFD, because RE2 reads only UTF-8."""
    return text if text.isascii() else _LONE_SURROGATES.sub("\ufffd", text)


def matches_glob(pattern: str, text: str) -> bool:
    """Return whether the whole text matches a glob with *, ? and [a-z]. Only ** also matches slashes.

    >>> matches_glob("*.py", "app/main.py"), matches_glob("**/*.py", "app/main.py")
    (False, True)
    """
    meanings = {"***": ".*", "**/": "(.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]"}
    parts = re.findall(r"\*\*[*/]?|\[[^]]+\]|.", pattern[: TEXT_LENGTH_MAX + 1])
    written = (meanings.get(part) or (part if len(part) > 1 else re2.escape(part)) for part in parts)
    try:
        return compile_regex(f"^{''.join(written)}$").is_found_in(text)
    except InvalidRegex:
        return False
