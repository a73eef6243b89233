"""Finds the verb, the table and the effect of SQL statements, which may be cut short or invalid."""

from __future__ import annotations

import re
from collections.abc import Iterator
from enum import Enum, auto
from typing import NamedTuple


class Effect(Enum):
    READ = auto()
    WRITE = auto()
    COMMITTING_WRITE = auto()
    """A write that also commits the open transaction, as a change of the schema does in MySQL."""
    SETUP = auto()
    BEGIN = auto()
    COMMIT = auto()
    ROLLBACK = auto()


class Statement(NamedTuple):
    kind: str
    effect: Effect
    is_blocking: bool = False
    awaits_rows: bool = False
    """Whether the caller sends rows afterwards, as with COPY FROM STDIN."""


def _words(text: str) -> frozenset[str]:
    return frozenset(text.split())


PING = Statement("PING", Effect.SETUP)
_CHANGES_ROWS = _words("INSERT UPDATE DELETE MERGE REPLACE")
_CHANGES_SCHEMA = _words("CREATE ALTER DROP TRUNCATE RENAME GRANT REVOKE COMMENT REFRESH")
_SETUP = _words("SET RESET SHOW USE DISCARD DEALLOCATE PREPARE SAVEPOINT RELEASE CLOSE UNLISTEN")
_OTHER_VERBS = _words(
    "EXPLAIN DESCRIBE DESC ANALYZE VACUUM REINDEX CLUSTER CHECKPOINT OPTIMIZE FLUSH KILL LOCK UNLOCK LISTEN"
    " DECLARE FETCH MOVE EXECUTE VALUES TABLE WITH XA"
)
_BEFORE_TABLE = _words(
    "INTO FROM ONLY IGNORE LOW_PRIORITY HIGH_PRIORITY DELAYED QUICK TABLE IF NOT EXISTS LATERAL"
)
_WAITS_FOR_LOCK = _words("PG_ADVISORY_LOCK PG_ADVISORY_XACT_LOCK GET_LOCK")
_NAME_OR_SIGN = r"[^\W\d][\w$]*+|[();.,]"
_POSTGRESQL_TOKEN = re.compile(
    r"(?P<comment>--[^\n]*+)|(?P<nested>/\*)"
    r"|(?P<value>[eE]'(?:[^'\\]++|\\.|'')*+'?|'[^']*+'?|(?P<tag>\$(?:[^\W\d]\w{0,63})?\$).*?(?:(?P=tag)|\Z)"
    rf'|\d\w*+)|"[^"]*+"?|{_NAME_OR_SIGN}',
    re.DOTALL,
)
_MYSQL_TOKEN = re.compile(
    r"(?P<comment>(?:--\s|#)(?:(?<=\n)|[^\n]*+)|/\*M?!\d*|/\*.*?(?:\*/|\Z))"
    r"""|(?P<value>'(?:[^'\\]++|\\.)*+'?|"(?:[^"\\]++|\\.)*+"?|\d\w*+)"""
    rf"|`[^`]*+`?|@@|{_NAME_OR_SIGN}",
    re.DOTALL,
)
_COMMENT_EDGE = re.compile(r"/\*|\*/")
_TABLE_NAME = re.compile(r"[\w$-]{1,64}")
_GENERATED_PART = re.compile(r"(?<![a-z])(?=[a-f]*\d)[0-9a-f]{8,}|\d{3,}")


def parse_statements(sql: bytes, *, is_mysql: bool) -> list[Statement]:
    """Return the statements of a query. There is at least one, since an empty query is a ping."""
    groups: list[list[str]] = [[]]
    for token in _tokenize(sql.decode(errors="replace"), _MYSQL_TOKEN if is_mysql else _POSTGRESQL_TOKEN):
        if token == ";":  # noqa: S105 - not a password
            groups.append([])
        elif groups[-1] or token != "(":  # noqa: S105
            groups[-1].append(token)
    return [_Tokens(group, is_mysql).describe() for group in groups if group] or [PING]


def _tokenize(text: str, pattern: re.Pattern[str]) -> Iterator[str]:
    """Yield names and punctuation, with "?" for each value."""
    position = 0
    while found := pattern.search(text, position):
        position = found.end()
        if found.lastgroup is None:
            yield found[0]
        elif found.lastgroup == "value":
            yield "?"
        elif found.lastgroup == "nested":
            position = _end_of_nested_comment(text, position)


def _end_of_nested_comment(text: str, position: int) -> int:
    depth = 1
    for edge in _COMMENT_EDGE.finditer(text, position):
        depth += 1 if edge[0] == "/*" else -1
        if not depth:
            return edge.end()
    return len(text)


class _Tokens:
    """The tokens of one statement. Quoted names keep their quotes, so they never equal a keyword."""

    def __init__(self, tokens: list[str], is_mysql: bool) -> None:
        self._tokens = [*tokens, "", ""]  # so that a look ahead needs no check
        self._words = [token.upper() for token in self._tokens]
        self._is_mysql = is_mysql

    def describe(self) -> Statement:
        start = self._find_verb()
        verb = self._words[start]
        if verb == "SELECT":
            return self._describe_select()
        if verb in _CHANGES_ROWS or verb == "CALL":
            return Statement(self._name(verb, start + 1), Effect.WRITE)
        if verb in _CHANGES_SCHEMA:
            table = 1 if verb == "TRUNCATE" else self._find_outside_brackets("TABLE")
            commits = self._is_mysql and self._words[1] != "TEMPORARY"
            return Statement(self._name(verb, table), Effect.COMMITTING_WRITE if commits else Effect.WRITE)
        if verb == "COPY":
            source = self._find_outside_brackets("FROM")
            awaits_rows = bool(source) and self._words[source + 1] == "STDIN"
            return Statement(self._name(verb, 1), Effect.WRITE if source else Effect.READ, False, awaits_rows)
        if verb in ("LOAD", "NOTIFY", "DO"):
            effect = Effect.SETUP if verb == "DO" and self._is_mysql else Effect.WRITE
            return Statement(self._name(verb, self._find_outside_brackets("TABLE")), effect)
        return self._describe_control(verb)

    def _describe_control(self, verb: str) -> Statement:
        if verb == "BEGIN" or self._words[:2] == ["START", "TRANSACTION"]:
            return Statement("BEGIN", Effect.BEGIN)
        if self._words[:2] in (["COMMIT", "PREPARED"], ["XA", "COMMIT"]):
            return Statement("COMMIT PREPARED", Effect.COMMITTING_WRITE)
        if verb in ("COMMIT", "END"):
            return Statement("COMMIT", Effect.COMMIT)
        if verb in ("ROLLBACK", "ABORT"):
            return Statement("ROLLBACK", Effect.SETUP if "TO" in self._words else Effect.ROLLBACK)
        if verb in _SETUP:
            return Statement(verb, Effect.SETUP)
        return Statement(verb if verb in _OTHER_VERBS else "QUERY", Effect.READ)

    def _describe_select(self) -> Statement:
        if self._words[1:3] == ["?", ""] or self._words[1] == "@@":  # a ping, or MySQL's settings
            return Statement("SELECT", Effect.SETUP)
        if not self._is_mysql and (target := self._find_outside_brackets("INTO")):
            return Statement(self._name("CREATE", target), Effect.WRITE)
        effect = Effect.WRITE if "PG_NOTIFY" in self._words else Effect.READ
        is_blocking = not _WAITS_FOR_LOCK.isdisjoint(self._words)
        return Statement(self._name("SELECT", self._find_source()), effect, is_blocking)

    def _find_verb(self) -> int:
        """Return the position of the verb. After WITH, a verb that writes counts before SELECT."""
        words = self._words
        if words[0] != "WITH":
            return 0
        for index, word in enumerate(words):
            if word in _CHANGES_ROWS and words[index - 1] in ("(", ")") and words[index + 1] not in "(),.":
                return index
        return self._find_outside_brackets("SELECT")

    def _find_source(self) -> int:
        """Return the position of the outermost FROM that names a table, or 0."""
        is_query = [True]  # for each open bracket; EXTRACT(day FROM x) is none
        found: list[tuple[int, int]] = []
        for index, word in enumerate(self._words):
            if word == "(":
                is_query.append(self._words[index + 1] in ("SELECT", "WITH"))
            elif word == ")" and len(is_query) > 1:
                is_query.pop()
            elif word == "FROM" and self._words[index + 1] != "(" and self._words[index - 1] != "DISTINCT":
                found += [(len(is_query), index)] if is_query[-1] else []
        return min(found)[1] if found else 0

    def _find_outside_brackets(self, keyword: str) -> int:
        """Return the position of a keyword, or 0."""
        depth = 0
        for index, word in enumerate(self._words):
            if word == keyword and depth <= 0:
                return index
            depth += (word == "(") - (word == ")")
        return 0

    def _name(self, verb: str, index: int) -> str:
        """Return the verb and the table at a position, without its schema. Position 0 has no table."""
        if not index:
            return verb
        while self._words[index] in _BEFORE_TABLE:
            index += 1
        while self._words[index + 1] == ".":
            index += 2
        table = self._tokens[index].strip('"`').lower()
        return f"{verb} {_GENERATED_PART.sub('*', table)}" if _TABLE_NAME.fullmatch(table) else verb
