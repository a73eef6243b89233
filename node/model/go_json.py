"""Decodes the JSON of requests, images and registries into structs, with the semantics of Go's decoder.

Keys are case-insensitive, null means absent, and unknown keys are ignored.
"""

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, cast

import msgspec
from msgspec import inspect

from shoal.system.decoding import prepared

from ..errors import InvalidParameter

NUMBER_MAX = 2**63
"""The exclusive bound of an int64, the limit for both Go and the store."""


def json_object_to_struct[Struct: msgspec.Struct](raw: Mapping[str, Any], kind: type[Struct]) -> Struct:
    """Convert a JSON object to the struct type ``kind``.

    Raises InvalidParameter for a wrongly typed field.
    """
    try:
        return convert(raw, kind)
    except msgspec.ValidationError as error:
        raise InvalidParameter(f"invalid JSON: {error}") from None


def decode[T](data: bytes, kind: type[T]) -> T:
    """Decode a JSON document into the type ``kind``. Raises msgspec.DecodeError."""
    try:
        return convert(msgspec.json.decode(data), kind)
    except (UnicodeError, RecursionError) as error:
        raise msgspec.DecodeError(str(error)) from None


def convert[T](value: Any, kind: type[T]) -> T:
    """Convert decoded JSON to the type ``kind``. Raises msgspec.ValidationError."""
    return msgspec.convert(_normalize_value(value, _type_info(cast(type, kind))), prepared(kind))


@lru_cache(256)
def _type_info(kind: type) -> inspect.Type:
    return inspect.type_info(kind)


def _normalize_value(value: Any, shape: inspect.Type) -> Any:
    """Prepare a JSON value for decoding into the type ``shape``, following the rules of Go's decoder.

    At every level, this corrects the case of field names, drops null fields, and rejects integers that do not
    fit in 64 bits.
    """
    match shape:
        case inspect.UnionType():
            return _normalize_value(
                value, next(member for member in shape.types if not isinstance(member, inspect.NoneType))
            )
        case inspect.StructType() if isinstance(value, dict):
            given = _by_lower_case_key(value)
            return {
                field.encode_name: _normalize_value(given[field.encode_name.lower()], field.type)
                for field in shape.fields
                if field.encode_name.lower() in given
            }
        case inspect.VarTupleType() | inspect.ListType() if isinstance(value, list):
            return [_normalize_value(item, shape.item_type) for item in value]
        case inspect.DictType() if isinstance(value, dict):
            empty = "" if isinstance(shape.value_type, inspect.StrType) else None
            return {key: empty if inner is None else inner for key, inner in value.items()}
        case inspect.IntType() if isinstance(value, int) and not -NUMBER_MAX <= value < NUMBER_MAX:
            raise msgspec.ValidationError(f"{value} is not a 64-bit integer")
    return value


def _by_lower_case_key(fields: Mapping[str, Any]) -> dict[str, Any]:
    """Return the fields that are not null. Of two spellings of a key the later wins, but objects merge.

    >>> _by_lower_case_key({"User": "a", "user": "b", "Labels": {"x": ""}, "labels": {"y": ""}})
    {'user': 'b', 'labels': {'x': '', 'y': ''}}
    """
    found: dict[str, Any] = {}
    for key, value in fields.items():
        earlier = found.get(key.lower())
        if isinstance(earlier, dict) and isinstance(value, dict):
            found[key.lower()] = earlier | value
        elif value is not None:
            found[key.lower()] = value
    return found
