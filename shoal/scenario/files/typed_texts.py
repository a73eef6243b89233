"""Reads the texts of a parsed file that stand for other types, such as `5%` where a number is expected."""

from functools import cache
from typing import Any

import yaml
from msgspec import inspect

from shoal.scenario.files.yaml12 import Yaml12Loader, parse_scalar_node
from shoal.scenario.schema.values import PARSER

_TEXT_TYPES = (inspect.StrType, inspect.CustomType, inspect.EnumType)
_SCALAR_TYPES = (inspect.IntType, inspect.FloatType, inspect.BoolType, inspect.AnyType)


class UntypedText(str):
    """A value whose type depends on its place: `3` is a number in `nodes`, and a text in a command."""

    __slots__ = ()


def with_typed_texts(value: Any, kind: object) -> Any:
    """Return a parsed value, with its quantities and untyped texts converted as the type ``kind`` needs.

    A text that does not fit stays as it is, so that the validation names its place.
    """
    return _convert(value, _type_info(kind))


@cache
def _type_info(kind: Any) -> inspect.Type:
    return inspect.type_info(kind)


def _convert(value: Any, kind: inspect.Type) -> Any:
    if isinstance(value, UntypedText):
        value = _read_untyped(str(value), kind)
    if isinstance(value, str):
        return _read_quantity(value, kind)
    if isinstance(value, list):
        item_types = (each.item_type for each in _members(kind) if isinstance(each, inspect.VarTupleType))
        item_type = next(item_types, inspect.AnyType())
        return [_convert(item, item_type) for item in value]
    if isinstance(value, dict):
        return _convert_mapping(value, kind)
    return value


def _convert_mapping(value: dict[str, Any], kind: inspect.Type) -> dict[str, Any]:
    for member in _members(kind):
        if isinstance(member, inspect.DictType):
            return {key: _convert(item, member.value_type) for key, item in value.items()}
        if isinstance(member, inspect.StructType) and member.tag == value.get(member.tag_field or ""):
            types = {field.encode_name: field.type for field in member.fields}
            return {key: _convert(item, types.get(key, inspect.AnyType())) for key, item in value.items()}
    return {key: _convert(item, inspect.AnyType()) for key, item in value.items()}


def _members(kind: inspect.Type) -> list[inspect.Type]:
    """Return the types that a value of ``kind`` can have."""
    if isinstance(kind, inspect.Metadata):
        return _members(kind.type)
    if isinstance(kind, inspect.UnionType):
        return [inner for member in kind.types for inner in _members(member)]
    return [kind]


def _read_quantity(text: str, kind: inspect.Type) -> object:
    members = kind.types if isinstance(kind, inspect.UnionType) else (kind,)
    for member in members:
        if isinstance(member, inspect.Metadata) and (parse := (member.extra or {}).get(PARSER)):
            try:
                return parse(text)
            except ValueError:
                break
    return text


def _read_untyped(text: str, kind: inspect.Type) -> Any:
    """Return the value that the text would be at this place of the file, unless only a text fits there."""
    members = [member for member in _members(kind) if not isinstance(member, inspect.NoneType)]
    try:
        node = yaml.compose(text, Loader=Yaml12Loader)
        if isinstance(node, yaml.ScalarNode):
            takes_scalar = any(isinstance(member, _SCALAR_TYPES) for member in members)
            scalar = parse_scalar_node(node)
            return scalar if takes_scalar and not isinstance(scalar, str | None) else text
        takes_only_text = all(isinstance(member, _TEXT_TYPES) for member in members)
        if node is not None and text.startswith(("[", "{")) and not takes_only_text:
            return _untyped_collection(node)
    except yaml.YAMLError, ValueError:
        pass
    return text


def _untyped_collection(node: yaml.Node) -> Any:
    if isinstance(node, yaml.SequenceNode):
        return [_untyped_collection(item) for item in node.value]
    if isinstance(node, yaml.MappingNode):
        return {str(key.value): _untyped_collection(item) for key, item in node.value}
    return UntypedText(node.value)
