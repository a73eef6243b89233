"""Removes ids from the kinds of calls, and matches kinds with the patterns of users."""

import re
from collections import Counter, defaultdict

MAX_KIND_LENGTH = 120
_MAX_NAME_LENGTH = 40
_NAME = re.compile(r"[A-Za-z0-9_.$-]*")
_NAME_WITH_DIGIT = re.compile(
    r"v\d{1,2}(\.\d{1,2})?((alpha|beta)\d?)?|r0|oauth[12]|saml2|s3|ec2|2fa|i18n|k8s|ipv[46]|base64|sha256",
    re.IGNORECASE,
)
_ID = re.compile(r"\d|^[a-fA-F-]{8,}$|[A-Za-z]{32}")
_SHORT_HUMP = re.compile(r"[A-Z][a-z]?(?![a-z])")
_SERVICE = re.compile(r"([a-z][a-z0-9_]{0,23}\.){1,8}[A-Z][A-Za-z]{1,39}")
_SCRIPT_COMMANDS = {"EVAL", "EVALSHA"}
"""They match each other, because Redis drivers send either for the same call."""
_WILDCARDS = {"*", *_SCRIPT_COMMANDS}
_ORIGIN = re.compile(r"^[A-Za-z]+://[^/]*/?")
_TABLE_NAME = re.compile(r"[\w$.-]{1,64}")
_GENERATED_PART = re.compile(r"(?<![a-z])(?=[a-f]*\d)[0-9a-f]{8,}|\d{3,}")


def name_with_table(verb: str, table: str) -> str:
    """Return the kind of a call to a table or a collection, with `*` for generated parts of its name."""
    return f"{verb} {_GENERATED_PART.sub('*', table)}" if _TABLE_NAME.fullmatch(table) else verb


def mask_path(target: str) -> str:
    """Return the path of a URL without its query, and with `*` for each segment that looks like an id."""
    path = _ORIGIN.sub("/", target.partition("?")[0].partition("#")[0])
    segments = path.split("/", MAX_KIND_LENGTH)
    return "/".join("*" if _is_id(segment) else segment for segment in segments)


def matches_kind(pattern: str, kind: str) -> bool:
    """Return whether `pattern` is `kind` or its leading words, in any case.

    In a path, `*` matches one segment, and an id matches a masked one. The pattern "*" matches all kinds.
    """
    wanted, words = pattern.split(), kind.split()
    if wanted == ["*"] or wanted == words:
        return True
    return 0 < len(wanted) <= len(words) and all(map(_matches_word, wanted, words, strict=False))


class KindCounter:
    """Counts kinds, and finds those that match a pattern without looking at all of them."""

    def __init__(self) -> None:
        self._counts: Counter[str] = Counter()
        self._kinds_with_part: defaultdict[str, list[str]] = defaultdict(list)

    def add(self, kind: str) -> None:
        """Count one more call of a kind."""
        if kind not in self._counts:
            for part in set(_parts_of(kind.lower())):
                self._kinds_with_part[part].append(kind)
        self._counts[kind] += 1

    def count_matches(self, pattern: str) -> int:
        """Return how many of the counted calls have a kind that `matches_kind` accepts."""
        # An id in a path also matches a masked segment. Any other part must be in a matching kind.
        ids = {part for word in pattern.split() if "/" in word for part in word.split("/") if _is_id(part)}
        fixed = [
            part.lower() for part in _parts_of(pattern) if part not in ids and part.upper() not in _WILDCARDS
        ]
        candidates = min((self._kinds_with_part[part] for part in fixed), key=len) if fixed else self._counts
        return sum(self._counts[kind] for kind in candidates if matches_kind(pattern, kind))


def _parts_of(kind: str) -> list[str]:
    return kind.replace("/", " ").split()


def _matches_word(pattern: str, word: str) -> bool:
    if not word.startswith("/"):
        return pattern.lower() == word.lower() or {pattern.upper(), word} == _SCRIPT_COMMANDS
    wanted, segments = pattern.split("/"), word.split("/")
    return len(wanted) == len(segments) and all(map(_matches_segment, wanted, segments, strict=False))


def _matches_segment(pattern: str, segment: str) -> bool:
    if segment == "*":
        return _is_id(pattern)
    return bool(segment) if pattern == "*" else pattern.lower() == segment.lower()


def _is_id(segment: str) -> bool:
    if _NAME_WITH_DIGIT.fullmatch(segment) or _SERVICE.fullmatch(segment):
        return False
    if len(segment) > _MAX_NAME_LENGTH or not _NAME.fullmatch(segment) or _ID.search(segment):
        return True
    # Random letters change their case more often than the words of a name in camel case do.
    return not segment.isupper() and len(_SHORT_HUMP.findall(segment)) > 4
