"""Parses EDN, Clojure's data format, into JSON-compatible Python values.

Keywords, symbols and characters become strings. Vectors, lists and sets become lists, and a tagged value
loses its tag. The library edn-format is not used, because it is many times slower and rejects unknown tags.
"""

import decimal
import json
import math
import re
from typing import Any

DEPTH_MAX = 500
INTEGER_DIGITS_MAX = 400
"""A longer whole decimal, such as 1e99999M, is not expanded into an int."""
_SPACE = r"[\s,]*+(?:;[^\n]*+[\s,]*+)*+"
_LETTER = r'[^\s,;"()\[\]{}]'
SPACE = re.compile(_SPACE)
"""Matches what can stand between two values: white space, commas and comments."""
_TOKEN = re.compile(
    rf"""{_SPACE}(?:
        :(?P<keyword>{_LETTER}++)
      | (?P<integer>[-+]?[0-9]++)N?(?!{_LETTER})
      | \[(?P<integers>[0-9 ]*+)\]
      | (?P<open>[\[({{]|\#[{{_])
      | (?P<close>[\])}}])
      | \#?(?P<string>"(?:[^"\\]++|\\.)*+")
      | \\(?P<character>.\w*+)
      | (?P<tag>\#[A-Za-z:]{_LETTER}*+)
      | (?P<word>\#<(?:(?!\#<)[^\n>])*+>|{_LETTER}++)  # stopping at the next opener keeps the time linear
      | (?P<end>)
    )""",
    re.VERBOSE | re.DOTALL,
)
_DISCARD = "#_"
_CLOSERS = {"[": "]", "(": ")", "{": "}", "#{": "}"}
_CONSTANTS = {"nil": None, "true": True, "false": False, "##Inf": math.inf, "##-Inf": -math.inf}
_DECIMAL = re.compile(r"[-+]?[0-9]+(\.[0-9]*)?([eE][-+]?[0-9]+)?M?")


class BadEdn(ValueError):
    """Raised when a text is not valid EDN. ``pos`` is the character offset of the syntax error."""

    def __init__(self, reason: str, pos: int) -> None:
        super().__init__(reason)
        self.pos = pos


def decode(text: str, start: int = 0) -> tuple[Any, int]:
    """Parse one EDN value at index ``start``. Return the value and the index after it. Raises BadEdn.

    >>> decode('#my.Op{:f :read, :value #{2 1}} ...')
    ({'f': 'read', 'value': [1, 2]}, 31)
    """
    outer: list[tuple[str, list[Any]]] = []
    items: list[Any] = []
    opener = ""
    value: Any
    for token in _TOKEN.finditer(text, start):
        kind = token.lastgroup or "end"
        value = token[kind]
        if kind == "end":
            break
        if kind == "tag":
            continue
        if kind == "open":
            if len(outer) >= DEPTH_MAX:
                raise BadEdn(f"a value is nested more than {DEPTH_MAX} deep", token.end())
            outer.append((opener, items))
            opener, items = value, []
            continue
        try:
            if kind == "close":
                value = _build_collection(opener, items, value)
                opener, items = outer.pop()
            elif kind != "keyword":
                value = _parse_atom(kind, value)
        except ValueError as error:
            raise BadEdn(str(error), token.end()) from None
        if opener == _DISCARD:
            opener, items = outer.pop()
        elif opener:
            items.append(value)
        else:
            return value, token.end()
    raise BadEdn("a value has no end: was the file cut off?", start)


def _build_collection(opener: str, items: list[Any], closer: str) -> Any:
    if _CLOSERS.get(opener) != closer:
        raise ValueError(f'"{closer}" has no matching bracket')
    if opener == "#{":
        return sorted(items, key=repr)  # equal sets must give equal lists
    if opener != "{":
        return items
    if len(items) % 2:
        raise ValueError("a map has a key without a value")
    return dict(zip(map(str, items[::2]), items[1::2], strict=True))


def _parse_atom(kind: str, text: str) -> Any:
    if kind == "integer":
        return int(text)
    if kind == "integers":  # most of a history's bytes, so they are one token
        return list(map(int, text.split()))
    if kind == "string":
        try:
            return json.loads(text, strict=False) if "\\" in text else text[1:-1]
        except ValueError:  # a regular expression has escapes of its own
            return text[1:-1]
    if kind == "word" and _DECIMAL.fullmatch(text):
        return _parse_exact_decimal(text[:-1]) if text.endswith("M") else float(text)
    return _CONSTANTS.get(text, text)


def _parse_exact_decimal(text: str) -> int | float | str:
    """Parse a BigDecimal so that different numbers stay different. Raises ValueError.

    A number that a float would round becomes its canonical text, such as "0.10000000000000000001M".
    """
    try:
        exact = decimal.Context(prec=len(text), traps=[decimal.Inexact]).normalize(decimal.Decimal(text))
    except decimal.DecimalException:
        raise ValueError("the exponent of a decimal is out of range") from None
    if exact == exact.to_integral_value() and exact.adjusted() < INTEGER_DIGITS_MAX:
        return int(exact)
    rounded = float(exact)
    return rounded if decimal.Decimal(repr(rounded)) == exact else f"{exact}M"
