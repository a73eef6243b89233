"""The values of a template, and how they relate to Go's types.

A Go string is represented as a Python str. Bytes that are not valid UTF-8 are kept as surrogate escapes.
"""

from collections.abc import Mapping
from dataclasses import dataclass

TEXT_MAX = 4 * 1024 * 1024
"""The most characters in the result of a template, and in each of its values."""
TOO_LONG = f"the text is longer than {TEXT_MAX} characters"


@dataclass(frozen=True, slots=True)
class Struct:
    """A Go struct. Error messages show its ``type_name``."""

    type_name: str
    fields: Mapping[str, Value]


class GoUint8(int):
    """Go's uint8, which `index` returns for a string."""


type Value = str | bool | int | float | Mapping[str, str] | Struct | None
_NAMES: Mapping[type, str] = {str: "string", bool: "bool", int: "int", float: "float64", GoUint8: "uint8"}


def type_name(value: Value) -> str:
    """Return the name of a value's type in Go."""
    if isinstance(value, Struct):
        return value.type_name
    return "<nil>" if value is None else _NAMES.get(type(value), "map[string]string")


def to_bytes(text: str) -> bytes:
    """Encode a template string as UTF-8, turning surrogate escapes back into the original bytes."""
    return text.encode(errors="surrogateescape")


def from_bytes(data: bytes) -> str:
    """Decode bytes as UTF-8, keeping invalid bytes as surrogate escapes."""
    return data.decode(errors="surrogateescape")
