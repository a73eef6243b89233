"""Says what a SQL statement does if it is executed again."""

from collections.abc import Iterator, Sequence

from ..model.call_protocols import Repeat
from .sql_functions import word_set

_ARITHMETIC = word_set("+ - * / NOT CONCAT CONCAT_WS ARRAY_APPEND ARRAY_PREPEND DATE_ADD DATE_SUB")
_UNCLEAR = word_set("| ^ % CASE IF SELECT")
_ENDS_ASSIGNMENTS = word_set("WHERE FROM RETURNING ORDER LIMIT")
_PICKS_NEXT_ROWS = word_set("LIMIT FETCH MIN MAX")
_NEW_ROW = word_set("EXCLUDED NEW")


def repeat_of_change(tokens: Sequence[str]) -> Repeat:
    """Classify an INSERT, UPDATE, DELETE or REPLACE. ``tokens`` begin with its verb."""
    words = [token.upper().strip('"`') for token in tokens]
    verb, outer = words[0], _outside_brackets(words)
    # A statement that takes the first rows of a queue finds others when it comes again.
    unless_it_adds: Repeat = "same" if _PICKS_NEXT_ROWS.isdisjoint(words) else "unknown"
    if verb == "DELETE":
        return unless_it_adds
    if verb == "REPLACE":
        return "keyed"
    if verb == "UPDATE" and "SET" in outer:
        repeat = _repeat_of_assignments(words[outer.index("SET") + 1 :])
        return unless_it_adds if repeat == "same" else repeat
    if verb != "INSERT":
        return "unknown"
    if "UPDATE" not in outer:  # with DO NOTHING or IGNORE, the reply tells whether a row was added
        return "adds"
    start = outer.index("UPDATE") + 1
    if words[start : start + 1] == ["SET"]:
        start += 1
    repeat = _repeat_of_assignments(words[start:])
    return "keyed" if repeat == "same" else repeat


def _outside_brackets(words: Sequence[str]) -> list[str]:
    """Return the words with "" for each one in brackets."""
    outer, depth = [], 0
    for word in words:
        depth += (word == "(") - (word == ")")
        outer.append(word if depth <= 0 else "")
    return outer


def _repeat_of_assignments(words: Sequence[str]) -> Repeat:
    """Return "adds" if a column's new value is computed from its old one, as in `n = n + 1`."""
    repeat: Repeat = "same"
    for column, value in _assignments(words):
        if not _uses_old_value(column, value):
            continue
        if not _UNCLEAR.isdisjoint(value):
            repeat = "unknown"
        elif not _ARITHMETIC.isdisjoint(value):
            return "adds"
    return repeat


def _assignments(words: Sequence[str]) -> Iterator[tuple[str, list[str]]]:
    parts: list[list[str]] = [[]]
    for word, outer in zip(words, _outside_brackets(words), strict=True):
        if outer in _ENDS_ASSIGNMENTS:
            break
        if outer == ",":
            parts.append([])
        else:
            parts[-1].append(word)
    for part in parts:
        if "=" in part[1:]:
            equals = part.index("=", 1)
            yield part[equals - 1], part[equals + 1 :]


def _uses_old_value(column: str, value: Sequence[str]) -> bool:
    padded = ["", "", *value]
    for source, sign, word in zip(padded, padded[1:], value, strict=False):
        is_of_new_row = (sign == "." and source in _NEW_ROW) or (sign == "(" and source == "VALUES")
        if word == column and not is_of_new_row:
            return True
    return False
