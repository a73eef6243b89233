"""Builds the JSON schema of scenario files. The docstring of a field is the description of its key."""

import ast
import inspect
from collections.abc import Iterator
from functools import cache
from itertools import pairwise
from typing import Any

import msgspec

from shoal.node.chaos.durations import span
from shoal.node.model.times import DURATION_PATTERN
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.step import ChaosCliParameter
from shoal.scenario.schema.values import Seconds, Struct
from shoal.system.versions.stored_formats import FIRST, MARK, USER_FILE

_VARIED = r"\$\{\w+\}"


def schema() -> dict[str, Any]:
    """Return the JSON schema of scenario files, for editors and for docs/reference.py."""
    whole = msgspec.json.schema(Scenario, schema_hook=_duration_schema)
    _flatten_unions(whole)
    kinds: list[type[msgspec.Struct]] = [Scenario, *_subclasses(Struct)]
    for kind in kinds:
        if definition := whole["$defs"].get(kind.__name__):
            _add_key_descriptions(kind, definition["properties"])
    whole["$defs"]["Scenario"]["properties"][MARK] = {
        "type": "integer",
        "minimum": FIRST,
        "maximum": USER_FILE.version,
        "default": FIRST,
        "description": "The version of this format. Shoal refuses a file of a newer one.",
    }
    _add_keys_of_files(whole["$defs"])
    _allow_texts(whole["$defs"])
    whole["$defs"]["Scenario"]["patternProperties"] = {"^x-": {}}
    whole["$defs"]["Scenario"]["required"].remove("title")  # a file is named after itself
    return whole


def _add_keys_of_files(definitions: dict[str, Any]) -> None:
    """Add the keys that are resolved as a file is read, so that a Scenario does not have them."""
    definitions["Scenario"]["properties"]["vary"] = {
        "type": "object",
        "additionalProperties": {"type": "array", "items": {}},
        "description": "Names with their values, for a sweep over all combinations. `${name}` stands for the "
        "value, anywhere in this file and in its Compose project.",
    }
    container = definitions["ScenarioContainer"]
    container["properties"]["replicas"] = {
        "type": "integer",
        "description": "In `containers`, makes that many containers: `web-1`, `web-2` and so on. "
        "`web-*` names them all. Without `on`, they are spread over the hosts.",
    }
    container["required"].remove("on")


def _allow_texts(part: object) -> None:
    """Let a varied name stand for each number, boolean and time, and let a quantity have its unit."""
    if isinstance(part, list):
        for item in part:
            _allow_texts(item)
    elif isinstance(part, dict):
        _allow_texts(list(part.values()))
        if part.get("type") in ("number", "integer", "boolean"):
            part["type"] = [part["type"], "string"]
            part["pattern"] = f"{_VARIED}|^[0-9]" if "examples" in part else _VARIED
        elif part.get("type") == "string" and "pattern" in part:
            part["pattern"] += f"|{_VARIED}"


def _flatten_unions(part: object) -> None:
    """Merge each union into the union around it. msgspec nests them where a member is a type alias."""
    if isinstance(part, list):
        for item in part:
            _flatten_unions(item)
    elif isinstance(part, dict):
        _flatten_unions(list(part.values()))
        if "anyOf" in part:
            part["anyOf"] = [inner for member in part["anyOf"] for inner in member.get("anyOf", [member])]


def _duration_schema(kind: type[Any]) -> dict[str, Any]:
    assert kind is Seconds
    return {"type": "string", "pattern": f"^{DURATION_PATTERN}$", "examples": ["250ms", "10s"]}


def _subclasses(base: type[msgspec.Struct]) -> Iterator[type[msgspec.Struct]]:
    for kind in base.__subclasses__():
        yield from (kind, *_subclasses(kind))


def _add_key_descriptions(kind: type[msgspec.Struct], keys: dict[str, Any]) -> None:
    bases = [base for base in reversed(kind.__mro__) if base.__module__.startswith("shoal.")]
    bases = [base for base in bases if base.__doc__]  # a generated class has no source
    texts = {name: text for base in bases for name, text in _field_docstrings(base).items()}
    for field in msgspec.structs.fields(kind):
        helps = (
            annotation.help
            for annotation in getattr(field.type, "__metadata__", ())
            if isinstance(annotation, ChaosCliParameter)
        )
        if text := texts.get(field.name) or next(helps, ""):
            keys[field.encode_name]["description"] = text
        if field.default_factory is not msgspec.NODEFAULT and isinstance(field.default_factory(), Seconds):
            keys[field.encode_name]["default"] = span(field.default_factory())


@cache
def _field_docstrings(kind: type) -> dict[str, str]:
    """Return the docstrings of a class's fields by field name, parsed from its source."""
    docstrings = {}
    (definition,) = ast.parse(inspect.getsource(kind)).body
    assert isinstance(definition, ast.ClassDef)
    for pair in pairwise(definition.body):
        match pair:
            case ast.AnnAssign(target=ast.Name(id=name)), ast.Expr(value=ast.Constant(value=str(text))):
                docstrings[name] = " ".join(text.split())
    return docstrings
