"""The built-in functions of Go templates (text/template/funcs.go). Bad arguments raise ValueError."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from urllib.parse import quote_plus

from .printing import sprint, sprintf, sprintln
from .values import GoUint8, Struct, Value, from_bytes, to_bytes, type_name

_HTML = str.maketrans({"\0": "\ufffd", '"': "&#34;", "'": "&#39;", "&": "&amp;", "<": "&lt;", ">": "&gt;"})
INCOMPATIBLE = "incompatible types for comparison"


@dataclass(frozen=True, slots=True)
class TemplateFunction:
    """A function that Go templates can call, with the number and types of arguments that it accepts."""

    call: Callable[..., Value]
    required: int
    is_variadic: bool = False
    strings: int | None = 0
    """How many of the first arguments must be strings; None: all."""


def _length(value: Value) -> int:
    if not isinstance(value, str | Mapping):
        raise ValueError(f"len of type {type_name(value)}")
    return len(to_bytes(value) if isinstance(value, str) else value)


def _check_index(index: Value, highest: int) -> int:
    if not isinstance(index, int) or isinstance(index, bool):
        raise ValueError(f"cannot index slice/array with type {type_name(index)}")
    if not 0 <= index <= highest:
        raise ValueError(f"index out of range: {index}")
    return index


def _index(value: Value, *keys: Value) -> Value:
    for key in keys:
        if isinstance(value, str):
            data = to_bytes(value)
            value = GoUint8(data[_check_index(key, len(data) - 1)])
        elif not isinstance(value, Mapping):
            raise ValueError(f"can't index item of type {type_name(value)}")
        elif not isinstance(key, str):
            raise ValueError(f"value has type {type_name(key)}; should be string")
        else:
            value = value.get(key, "")
    return value


def _slice(value: Value, *bounds: Value) -> str:
    if not isinstance(value, str):
        raise ValueError(f"can't slice item of type {type_name(value)}")
    if len(bounds) > 2:
        raise ValueError("cannot 3-index slice a string")
    data = to_bytes(value)
    start = _check_index(bounds[0], len(data)) if bounds else 0
    end = _check_index(bounds[1], len(data)) if len(bounds) == 2 else len(data)
    if start > end:
        raise ValueError(f"invalid slice index: {start} > {end}")
    return from_bytes(data[start:end])


def _comparison_type(value: Value) -> type:
    return int if isinstance(value, GoUint8) else type(value)


def _equal(value: Value, *others: Value) -> bool:
    if not others:
        raise ValueError("missing argument for comparison")
    for other in others:
        if value is not None and other is not None:
            if _comparison_type(value) is not _comparison_type(other):
                raise ValueError(INCOMPATIBLE)
            if isinstance(value, Mapping):
                raise ValueError(f"non-comparable type {sprint(other)}: {type_name(other)}")
        if value == other:
            return True
    return False


def _less(left: Value, right: Value) -> bool:
    if any(value is None or isinstance(value, Mapping | Struct) for value in (left, right)):
        raise ValueError("invalid type for comparison")
    if _comparison_type(left) is not _comparison_type(right):
        raise ValueError(INCOMPATIBLE)
    if isinstance(left, str) and isinstance(right, str):
        return to_bytes(left) < to_bytes(right)
    if isinstance(left, int | float) and isinstance(right, int | float) and not isinstance(left, bool):
        return left < right
    raise ValueError("invalid type for comparison")


def _escape_javascript(*values: Value) -> str:
    def escape_character(character: str) -> str:
        if character in "\\'\"":
            return f"\\{character}"
        is_plain = character not in "<>&=" and (character.isprintable() or character == "\x7f")
        return character if is_plain else f"\\u{ord(character):04X}"

    return "".join(map(escape_character, sprint(*values)))


def _reject_call_builtin(value: Value, *_arguments: Value) -> Value:
    raise ValueError(f"non-function of type {type_name(value)}")


BUILT_IN: Mapping[str, TemplateFunction] = {
    # The runner stops at the argument that decides `and` or `or`, so that one is the last.
    "and": TemplateFunction(lambda *values: values[-1], 1, is_variadic=True),
    "or": TemplateFunction(lambda *values: values[-1], 1, is_variadic=True),
    "not": TemplateFunction(lambda value: not value, 1),
    "eq": TemplateFunction(_equal, 1, is_variadic=True),
    "ne": TemplateFunction(lambda left, right: not _equal(left, right), 2),
    "lt": TemplateFunction(_less, 2),
    "le": TemplateFunction(lambda left, right: _less(left, right) or left == right, 2),
    "gt": TemplateFunction(lambda left, right: _less(right, left), 2),
    "ge": TemplateFunction(lambda left, right: not _less(left, right), 2),
    "len": TemplateFunction(_length, 1),
    "index": TemplateFunction(_index, 1, is_variadic=True),
    "slice": TemplateFunction(_slice, 1, is_variadic=True),
    "call": TemplateFunction(_reject_call_builtin, 1, is_variadic=True),
    "print": TemplateFunction(sprint, 0, is_variadic=True),
    "println": TemplateFunction(sprintln, 0, is_variadic=True),
    "printf": TemplateFunction(sprintf, 1, is_variadic=True, strings=1),
    "html": TemplateFunction(lambda *values: sprint(*values).translate(_HTML), 0, is_variadic=True),
    "js": TemplateFunction(_escape_javascript, 0, is_variadic=True),
    "urlquery": TemplateFunction(lambda *values: quote_plus(to_bytes(sprint(*values))), 0, is_variadic=True),
}
