"""Turns msgspec's errors about scenario files into helpful messages, and lists the kinds of step.

For example, an unknown field `rates` gets the hint: did you mean "rate"? The allowed keys and values are read
from the types in model.py, so nothing is listed twice.
"""

import difflib
import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, get_args

from msgspec import inspect, structs

from shoal.scenario.schema import model
from shoal.scenario.schema.step import FaultStep, Step
from shoal.system.advice.suggestions import suggested_command

_FIELD = re.compile(r"Object (contains unknown|missing required) field `([^`]+)`")
_VALUE = re.compile(r"Invalid (?:enum )?value '([^']*)'")
_KIND = re.compile(r"Expected `(\w+)[^`]*`, got `\w+`")
_KINDS = {
    "array": "a list is expected here, as in [one, two]",
    "object": "keys with values are expected here, as in {key: value}",
    "int": "a whole number is expected here",
    "float": "a number is expected here, as in 0.1",
    "bool": "true or false is expected here",
    "str": 'a text is expected here: put it between quotes, as in "8080"',
}

FAULT_KEYS = tuple(
    field.encode_name for field in structs.fields(FaultStep) if field.name not in Step.__struct_fields__
)
"""The keys that all faults have. The first one, `for`, is required."""


@dataclass(frozen=True, slots=True)
class StepSyntax:
    """The description of a kind of step: its value for `do`, and its required and optional keys."""

    name: str
    needs: tuple[str, ...]
    may_have: tuple[str, ...]
    is_fault: bool
    sentence: str


def explain_validation_error(
    reason: str, root: Any, key: Sequence[str | int | None], whole: type = model.Scenario
) -> str:
    """Rewrite a msgspec validation error for the user, with suggestions for unknown keys and values.

    ``root`` is the whole file, and ``key`` is the path to the error.
    """
    if (field := _FIELD.match(reason)) is not None:
        if field[1] == "missing required":
            return f'"{field[2]}" is missing here'
        suggestion = suggest_alternative(field[2], _allowed_keys_or_values(root, key, whole))
        return f'"{field[2]}" means nothing here{suggestion}'
    if (value := _VALUE.match(reason)) is not None:
        steps_are = f' ("{suggested_command("scenario list-steps")}" describes them)'
        more = steps_are if key and key[-1] == "do" else ""
        suggestion = suggest_alternative(value[1], _allowed_keys_or_values(root, key, whole))
        return f'"{value[1]}" means nothing here{suggestion}{more}'
    kind = _KIND.match(reason)
    if kind is not None and "object | array" in reason:  # a command: the list is its usual form
        return _KINDS["array"]
    return _KINDS.get(kind[1], reason) if kind is not None else reason


def list_step_syntaxes() -> Iterator[StepSyntax]:
    """Yield the name, keys and description of each kind of timeline step.

    The keys `at` and `id` are left out, because every step has them.
    """
    for kind in get_args(model.AnyStep):
        shape = inspect.type_info(kind)
        assert isinstance(shape, inspect.StructType)
        fields = [field for field in shape.fields if field.name not in Step.__struct_fields__]
        yield StepSyntax(
            str(shape.tag),
            tuple(field.encode_name for field in fields if field.required),
            tuple(field.encode_name for field in fields if not field.required),
            issubclass(kind, FaultStep),
            " ".join((kind.__doc__ or "").split()),
        )


def suggest_alternative(wrong: str, known: Sequence[str]) -> str:
    """Return the end of an error message: the known word that is near to a wrong one, or else all."""
    known = [word for word in known if word]  # an empty value stands for a key that is left out
    by_lower_case = {word.lower(): word for word in known}
    if close := difflib.get_close_matches(wrong.lower(), by_lower_case, 1, cutoff=0.7):
        return f': did you mean "{by_lower_case[close[0]]}"?'
    return f": write one of {', '.join(known)}" if known else ""


def _allowed_keys_or_values(root: Any, key: Sequence[str | int | None], whole: type) -> list[str]:
    """Return the keys or enum values that are allowed at a path."""
    kind, value = inspect.type_info(whole), root
    for part in key:
        match kind:
            case inspect.UnionType() if part == "do":
                return [str(member.tag) for member in kind.types if isinstance(member, inspect.StructType)]
            case inspect.StructType():
                kind = next(field.type for field in kind.fields if field.encode_name == part)
            case inspect.DictType():
                kind = kind.value_type
            case inspect.VarTupleType():
                kind = kind.item_type
        value = value[part] if part is not None and value is not None else None
        kind = _resolve_union(kind, value)
    match kind:
        case inspect.StructType():
            return [field.encode_name for field in kind.fields]
        case inspect.EnumType():
            return [str(member.value) for member in kind.cls]
        case inspect.LiteralType():
            return [str(word) for word in kind.values]
    return []


def _resolve_union(kind: inspect.Type, value: Any) -> inspect.Type:
    """Return the member of a union type that fits the parsed YAML ``value``.

    For a union of steps, the value's `do` key selects the member. For an optional field, it is the inner
    type.
    """
    kind = kind.type if isinstance(kind, inspect.Metadata) else kind
    if not isinstance(kind, inspect.UnionType):
        return kind
    tag = value.get("do") if isinstance(value, dict) else None
    for member in sorted(
        kind.types, key=lambda member: isinstance(member, inspect.StructType) != isinstance(value, dict)
    ):
        has_words = isinstance(member, inspect.StructType | inspect.LiteralType | inspect.VarTupleType)
        if has_words and getattr(member, "tag", None) == tag:
            return member
    return kind
