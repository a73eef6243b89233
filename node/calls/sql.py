"""Finds the verb, the table and the effect of SQL statements, which may be cut short or invalid."""

import re
from collections.abc import Iterator
from enum import Enum, auto
from typing import NamedTuple

from ..model.call_protocols import Repeat
from .kinds import name_with_table
from .sql_functions import OPERATOR, QUERY_VERBS, find_unknown_function, word_set
from .sql_repeats import repeat_of_change


class Effect(Enum):
    READ = auto()
    WRITE = auto()
    COMMITTING_WRITE = auto()
    """A write that also commits the open transaction, as a change of the schema does in MySQL."""
    UNKNOWN = auto()
    """The statement may write, as the call of a user's function does."""
    UNKNOWN_COMMIT = auto()
    """The part of a query that was not read may commit the transaction that the query has begun."""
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
    repeat: Repeat = "unknown"
    """What it does if it is executed again, should it write."""


PING = Statement("PING", Effect.SETUP)
_CHANGES_ROWS = word_set("INSERT UPDATE DELETE MERGE REPLACE")
_CHANGES_SCHEMA = word_set("CREATE ALTER DROP TRUNCATE RENAME GRANT REVOKE COMMENT REFRESH")
_SETUP = word_set("SET RESET SHOW USE DISCARD DEALLOCATE PREPARE SAVEPOINT RELEASE CLOSE UNLISTEN")
_OTHER_VERBS = word_set(
    "EXPLAIN DESCRIBE DESC ANALYZE VACUUM REINDEX CLUSTER CHECKPOINT OPTIMIZE FLUSH KILL LOCK UNLOCK LISTEN"
    " DECLARE FETCH MOVE VALUES TABLE WITH XA"
)
_BEFORE_TABLE = word_set(
    "INTO FROM ONLY IGNORE LOW_PRIORITY HIGH_PRIORITY DELAYED QUICK TABLE IF NOT EXISTS LATERAL"
)
_EXPLAINS = word_set("EXPLAIN DESCRIBE DESC ANALYZE")
_EVALUATES = word_set("SELECT VALUES WITH DO SET COPY DECLARE")
_CHANGES_NOTHING = (Effect.READ, Effect.SETUP)
_OPERATORS = frozenset("-+*/<>=~!%^&|[:")
_SIGNS = _OPERATORS | {"::"}
_BEFORE_VERB = _SIGNS | {"("}
_WAITS_FOR_LOCK = word_set("PG_ADVISORY_LOCK PG_ADVISORY_XACT_LOCK GET_LOCK")
_NAME_OR_SIGN = r"[^\W\d][\w$]*+|[();.,]|::|[-+*/<>=~!%^&|\[:]"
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


def parse_statements(sql: bytes, *, is_mysql: bool, is_cut_short: bool = False) -> list[Statement]:
    """Return the statements of a query. There is at least one, since an empty query is a ping."""
    groups: list[list[str]] = [[]]
    for token in _tokenize(sql.decode(errors="replace"), _MYSQL_TOKEN if is_mysql else _POSTGRESQL_TOKEN):
        if token == ";":  # noqa: S105 - not a password
            groups.append([])
        elif groups[-1] or token not in _BEFORE_VERB:
            groups[-1].append(token)
    if not is_cut_short:
        return [_Tokens(group, is_mysql).describe() for group in groups if group] or [PING]
    statements = [_Tokens(group, is_mysql).describe() for group in groups[:-1] if group]
    statements.append(_Tokens(groups[-1], is_mysql).describe_beginning())
    if any(statement.effect is Effect.BEGIN for statement in statements):
        statements.append(Statement(statements[-1].kind, Effect.UNKNOWN_COMMIT))
    return statements


def _tokenize(text: str, pattern: re.Pattern[str]) -> Iterator[str]:
    """Yield names, punctuation and operators, with "?" for each value."""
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
        self._with_signs = tokens
        self._tokens = [token for token in tokens if token not in _SIGNS]
        self._tokens += ["", ""]  # so that a look ahead needs no check
        self._words = [token.upper() for token in self._tokens]
        self._is_mysql = is_mysql

    def describe(self) -> Statement:
        if self._words[:2] == ["SET", "STATEMENT"] and (end := self._find_outside_brackets("FOR")):
            inner = self._tokens_from(end + 1)._describe_plain()
            return inner._replace(effect=Effect.UNKNOWN) if inner.effect is Effect.WRITE else inner
        if self._words[0] in _EXPLAINS and self._analyzes_write():
            return Statement(self._words[0], Effect.UNKNOWN)
        return self._describe_plain()

    def describe_beginning(self) -> Statement:
        """Describe a statement whose end is missing. A SELECT that has reached its WHERE stays a read."""
        statement = self.describe()
        is_filter = statement.kind.startswith("SELECT") and self._find_outside_brackets("WHERE")
        is_hidden = statement.effect in _CHANGES_NOTHING and not is_filter
        statement = statement._replace(repeat="unknown")
        return statement._replace(effect=Effect.UNKNOWN) if is_hidden else statement

    def _with_one_operator(self) -> list[str]:
        return [OPERATOR if token in _OPERATORS else token for token in self._with_signs]

    def _tokens_from(self, start: int) -> _Tokens:
        positions = [index for index, token in enumerate(self._with_signs) if token not in _SIGNS]
        return _Tokens(self._with_signs[positions[start - 1] + 1 :], self._is_mysql)

    def _analyzes_write(self) -> bool:
        """Return whether an EXPLAIN also executes its statement, and that may write."""
        for index, word in enumerate(self._words):
            if word in QUERY_VERBS or word in ("CREATE", "EXECUTE"):
                is_executed = not {"ANALYZE", "ANALYSE"}.isdisjoint(self._words[:index])
                return (
                    is_executed and self._tokens_from(index)._describe_plain().effect not in _CHANGES_NOTHING
                )
        return False

    def _describe_plain(self) -> Statement:
        """Describe a statement that does not wrap another one."""
        statement = self._describe_by_verb()
        may_hide_write = statement.effect in _CHANGES_NOTHING and self._words[0] in _EVALUATES
        if may_hide_write and (function := find_unknown_function(self._with_one_operator())):
            kind = _kind_of("SELECT", function) if statement.kind == "SELECT" else statement.kind
            return statement._replace(kind=kind, effect=Effect.UNKNOWN, repeat="unknown")
        return statement

    def _describe_by_verb(self) -> Statement:
        start = self._find_verb()
        verb = self._words[start]
        if verb == "SELECT":
            return self._describe_select()
        if verb in _CHANGES_ROWS or verb == "CALL":
            # After WITH, the count of rows in the reply may be that of another part.
            repeat = "unknown" if start else repeat_of_change(self._with_signs)
            return Statement(self._name(verb, start + 1), Effect.WRITE, repeat=repeat)
        if verb in _CHANGES_SCHEMA:
            table = 1 if verb == "TRUNCATE" else self._find_outside_brackets("TABLE")
            commits = self._is_mysql and self._words[1] != "TEMPORARY"
            effect = Effect.COMMITTING_WRITE if commits else Effect.WRITE
            return Statement(self._name(verb, table), effect, repeat="same")
        if verb == "COPY":
            source = self._find_outside_brackets("FROM")
            awaits_rows = bool(source) and self._words[source + 1] == "STDIN"
            writes = source or self._words[2] in _CHANGES_ROWS
            return Statement(self._name(verb, 1), Effect.WRITE if writes else Effect.READ, False, awaits_rows)
        if verb in ("LOAD", "NOTIFY", "DO"):
            effect = Effect.SETUP if verb == "DO" and self._is_mysql else Effect.WRITE
            kind = self._name(verb, self._find_outside_brackets("TABLE"))
            return Statement(kind, effect, repeat="same" if verb == "NOTIFY" else "unknown")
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
        if verb in _OTHER_VERBS:
            return Statement(verb, Effect.READ)
        return Statement(verb if verb == "EXECUTE" else "QUERY", Effect.UNKNOWN)

    def _describe_select(self) -> Statement:
        if self._words[1:3] == ["?", ""] or self._words[1] == "@@":  # a ping, or MySQL's settings
            return Statement("SELECT", Effect.SETUP)
        if not self._is_mysql and (target := self._find_outside_brackets("INTO")):
            return Statement(self._name("CREATE", target), Effect.WRITE)
        effect = Effect.WRITE if "PG_NOTIFY" in self._words else Effect.READ
        is_blocking = not _WAITS_FOR_LOCK.isdisjoint(self._words)
        return Statement(self._name("SELECT", self._find_source()), effect, is_blocking, repeat="same")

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
        return _kind_of(verb, self._tokens[index])


def _kind_of(verb: str, name: str) -> str:
    return verb if "." in name else name_with_table(verb, name.strip('"`').lower())
