"""Finds the numbers in a write, and tells those that name a thing from other values.

`shoal try` learns from them whether the answer of a counter is an id. Only checksums leave the parser.
"""

import re
import zlib
from collections.abc import Sequence
from typing import NamedTuple

MAX_NUMBERS = 32
MAX_TEXT_BYTES = 4096
_NUMBER = re.compile(rb"0*(\d+)")
_ID_NAME = rb"(?:(?<![A-Za-z0-9])(?i:id|key)|(?<=[a-z])I[dD])"
_IS_ID_NAME = re.compile(_ID_NAME + rb"""["`\s]*$""")
_ID_FIELD = re.compile(_ID_NAME + rb"""["'`]?\s{0,4}[:=]\s{0,4}["']?([\w.:-]+)""")
_INSERT = re.compile(rb"""\bINTO\s+[\w."`]+\s*(?:\(([^()]*)\)\s*)?VALUES?\s*\(""", re.IGNORECASE)
_VALUE = re.compile(rb"((?:'[^']*'|\([^()]*\)|[^,()'])*),?")
_PLACEHOLDER = re.compile(rb"\$(\d{1,5})")


class Numbers(NamedTuple):
    """Checksums of numbers. Each equals the checksum of a Redis reply with that number."""

    of_key: tuple[int, ...] = ()
    others: tuple[int, ...] | None = None
    """None if some of the write was not read, so that it may hold any number."""


def numbers_in(key: bytes, rest: bytes) -> Numbers:
    """Return the numbers of a write, given the text that names its target and the text of its values."""
    of_key = tuple(map(zlib.crc32, _NUMBER.findall(key[:MAX_TEXT_BYTES])[:MAX_NUMBERS]))
    others = _NUMBER.findall(rest[:MAX_TEXT_BYTES])
    if len(rest) >= MAX_TEXT_BYTES or len(others) > MAX_NUMBERS:
        return Numbers(of_key)
    return Numbers(of_key, tuple(map(zlib.crc32, others)))


def numbers_in_http(text: bytes) -> Numbers:
    """Read a request's target and body, with a space between them. Its path and its id fields are its key."""
    path = text.partition(b" ")[0].partition(b"?")[0]
    return numbers_in(b" ".join([path, *_ID_FIELD.findall(text)]), text)


def numbers_in_sql(sql: bytes, parameters: Sequence[bytes] = ()) -> Numbers:
    """Read a statement. Its key is in its id columns, or in the first value of a row without column names."""
    digits = [b"-".join(_NUMBER.findall(value[:MAX_TEXT_BYTES])) for value in parameters]
    head = sql[:MAX_TEXT_BYTES]
    text = _PLACEHOLDER.sub(lambda found: b"".join(digits[int(found[1]) - 1 : int(found[1])]), head)
    text = text[:MAX_TEXT_BYTES]
    keys = _ID_FIELD.findall(text)
    if insert := _INSERT.search(text):
        columns, values = (insert[1] or b"id").split(b","), _VALUE.findall(text, insert.end())
        keys += [value for name, value in zip(columns, values, strict=False) if _IS_ID_NAME.search(name)]
    numbers = numbers_in(b" ".join(keys), text)
    return numbers if len(head) < MAX_TEXT_BYTES else Numbers(numbers.of_key)
