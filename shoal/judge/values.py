"""Compares and shows the JSON values of a history."""

import enum
from typing import Any

import msgspec


class JsonBoolean(enum.Enum):
    """A boolean in a history. Unlike Python's True and False, it equals neither 1 nor 0."""

    FALSE = False
    TRUE = True

    def __repr__(self) -> str:
        return str(self.value)

    __str__ = __repr__


_MAY_HOLD_BOOLEANS = frozenset({bool, list, tuple, dict})


def with_distinct_booleans(value: Any) -> Any:
    """Return a JSON value with a JsonBoolean in place of each bool."""
    if isinstance(value, bool):
        return JsonBoolean(value)
    if isinstance(value, dict):
        return {key: with_distinct_booleans(item) for key, item in value.items()}
    if type(value) in (list, tuple) and not _MAY_HOLD_BOOLEANS.isdisjoint(map(type, value)):
        return type(value)(map(with_distinct_booleans, value))
    return value


def canonical_json(value: object) -> str:
    """Serialize a JSON value canonically, so that a value of any type can be a dict key."""
    return msgspec.json.encode(value, order="sorted").decode()


def short_repr(value: object) -> str:
    """Return the repr of a value, truncated to 100 characters."""
    text = repr(value)
    return text if len(text) <= 100 else f"{text[:97]}..."


def format_time(seconds: float) -> str:
    """Format a time in the run, such as "1.25 s"."""
    return f"{seconds:.2f} s"


def counted(number: int, unit: str) -> str:
    """Format a number with its unit: "1 packet", "1,200 packets"."""
    return f"{number:,} {unit}{'' if number == 1 else 's'}"
