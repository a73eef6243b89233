"""Reads a request's JSON object with the semantics of Go's decoder.

Keys are case-insensitive (docker-py sends "replicated" for "Replicated"). Null means absent. A value of the
wrong type is rejected. Fields that are never read are not validated.
"""

from collections.abc import Mapping
from typing import Any

from ..errors import InvalidParameter

_NAMES = {
    bool: "a boolean",
    int: "a whole number",
    str: "a string",
    list: "a list",
    dict: "an object",
}


class JsonFieldReader:
    """Reads the fields of a JSON object in an API request, and checks their types.

    Error messages refer to the object as ``where``, which is empty for the top-level object.
    """

    def __init__(self, raw: Mapping[str, Any], where: str = "") -> None:
        self._raw = {key.lower(): value for key, value in raw.items()}
        self._where = where

    def get[Value](self, key: str, kind: type[Value], default: Value) -> Value:
        """Return the JSON field ``key``, or ``default`` if the field is absent or null.

        Raises InvalidParameter if the value is not of type ``kind``.
        """
        value = self._raw.get(key.lower())
        if value is None:
            return default
        if not _has_type(value, kind):
            raise InvalidParameter(f"invalid JSON: {self.name_of(key)} must be {_NAMES[kind]}")
        return value  # type: ignore[no-any-return] # _has_type has checked its type

    def name_of(self, key: str) -> str:
        """Return a field's dotted path for error messages."""
        return f"{self._where}.{key}" if self._where else key

    def is_set(self, key: str) -> bool:
        """Return True if a field is present and not null."""
        return self._raw.get(key.lower()) is not None

    def read_string(self, key: str) -> str:
        """Return the JSON string field ``key``, or "" if the field is absent."""
        return self.get(key, str, "")

    def read_bool(self, key: str, *, default: bool = False) -> bool:
        """Return the boolean JSON field ``key``, or ``default`` if the field is absent."""
        return self.get(key, bool, default)

    def read_int(self, key: str, default: int = 0) -> int:
        """Return the integer JSON field ``key``, or ``default`` if the field is absent."""
        return self.get(key, int, default)

    def read_object(self, key: str) -> JsonFieldReader:
        """Return a reader for the nested JSON object ``key``. A missing object is treated as empty."""
        return JsonFieldReader(self.get(key, dict, {}), self.name_of(key))

    def read_plain_dict(self, key: str) -> dict[str, Any]:
        """Return a nested object as a plain dict, keeping the case of its user-defined keys."""
        return self.get(key, dict, {})

    def read_object_list(self, key: str) -> list[JsonFieldReader]:
        """Read a list of objects."""
        return [JsonFieldReader(item, self.name_of(key)) for item in self.read_list(key, dict, "objects")]

    def read_object_map(self, key: str) -> dict[str, JsonFieldReader]:
        """Read a map from user-defined names to objects; a null value means an empty object."""
        items = self.get(key, dict, {})
        if not all(item is None or isinstance(item, dict) for item in items.values()):
            raise InvalidParameter(f"invalid JSON: {self.name_of(key)} must hold objects")
        return {
            name: JsonFieldReader(item or {}, f"{self.name_of(key)}.{name}") for name, item in items.items()
        }

    def read_strings(self, key: str) -> tuple[str, ...]:
        """Read a list of strings."""
        return tuple(self.read_list(key, str, "strings"))

    def read_string_or_list(self, key: str) -> tuple[str, ...]:
        """Return the strings in a JSON field that holds either one string or a list (moby: strslice)."""
        value = self._raw.get(key.lower())
        return (value,) if isinstance(value, str) else self.read_strings(key)

    def read_int_list(self, key: str) -> tuple[int, ...]:
        """Read a list of integers."""
        return tuple(self.read_list(key, int, "whole numbers"))

    def read_list[Value](self, key: str, kind: type[Value], what: str) -> list[Value]:
        """Return the JSON list ``key``, and check that each element is of type ``kind``.

        ``what`` describes the expected elements in the error message, such as "strings".
        """
        items = self.get(key, list, [])
        if not all(_has_type(item, kind) for item in items):
            raise InvalidParameter(f"invalid JSON: {self.name_of(key)} must be a list of {what}")
        return items

    def read_string_map(self, key: str) -> dict[str, str]:
        """Read a map from user-defined names to strings; a null value means an empty string."""
        items = self.get(key, dict, {})
        if not all(value is None or isinstance(value, str) for value in items.values()):
            raise InvalidParameter(f"invalid JSON: {self.name_of(key)} must hold strings")
        return {name: value or "" for name, value in items.items()}


def _has_type(value: object, kind: type) -> bool:
    """Return True if a value has this type. An integer must also fit into an int64."""
    if kind is int:
        return isinstance(value, int) and not isinstance(value, bool) and -(2**63) <= value < 2**63
    return isinstance(value, kind)
