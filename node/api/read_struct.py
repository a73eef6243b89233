"""Decodes a request's JSON object into a struct with the semantics of Go's decoder.

Keys are case-insensitive, null means absent, and unknown keys are ignored.
"""

from __future__ import annotations

from collections.abc import Mapping
from functools import lru_cache
from typing import Any, TypeVar

import msgspec
from msgspec import inspect

from ..errors import InvalidParameter

Struct = TypeVar("Struct", bound=msgspec.Struct)

NUMBER_MAX = 2**63
"""The exclusive bound of an int64, the limit for both Go and the store."""


def json_object_to_struct(raw: Mapping[str, Any], kind: type[Struct]) -> Struct:
    """Convert a JSON object to the struct type ``kind``.

    Raises InvalidParameter for a wrongly typed field.
    """
    try:
        return msgspec.convert(_normalize_value(raw, _type_info(kind)), kind)
    except msgspec.ValidationError as error:
        raise InvalidParameter(f"invalid JSON: {error}") from None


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
            given = {key.lower(): inner for key, inner in value.items() if inner is not None}
            return {
                field.encode_name: _normalize_value(given[field.encode_name.lower()], field.type)
                for field in shape.fields
                if field.encode_name.lower() in given
            }
        case inspect.VarTupleType() if isinstance(value, list):
            return [_normalize_value(item, shape.item_type) for item in value]
        case inspect.DictType() if isinstance(value, dict):
            empty = "" if isinstance(shape.value_type, inspect.StrType) else None
            return {key: empty if inner is None else inner for key, inner in value.items()}
        case inspect.IntType() if isinstance(value, int) and not -NUMBER_MAX <= value < NUMBER_MAX:
            raise InvalidParameter(f"invalid JSON: {value} is not a 64-bit integer")
    return value
