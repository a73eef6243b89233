"""Writes the reference of scenario files from their JSON schema: python docs/reference.py.

The texts are the docstrings in shoal/scenario/schema/. A key without one is an error.
Keys that several steps share are described once, above those steps. Neighbouring keys with the same type,
default and docstring share a row.
"""

import json
import re
from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from pathlib import Path
from typing import Any, NamedTuple

ROOT = Path(__file__).resolve().parents[1]
SCHEMA = ROOT / "shoal" / "scenario" / "scenario.schema.json"
PAGE = ROOT / "docs/reference/experiments/scenario-reference.md"
type Schema = dict[str, Any]

HEAD = """\
<!-- docs/reference.py writes this page from the docstrings in shoal/scenario/schema/. -->

# Reference of scenario files

This page defines every key and step, and [Scenarios](scenarios.md) shows how to use them.
Other keys are errors, except top-level keys that begin with `x-`.

A *time* is a number with its unit: `500us`, `250ms`, `10s`, `2m`, `1h`.
A *list* or a *map* holds text, unless another type follows. You choose the keys of a map.
Unless a default is given, a boolean is false, and any other optional key is empty or unset.

## Top level
"""
STEPS = """\
## Steps

Each entry of `timeline` is a step, such as `{do: heal, at: 5s}`. `do` names its kind.
If a step's description names a key with its type, that key is required. All steps have:
"""
TABLE_ROWS_MIN = 3
"""Fewer keys are easier to read as a list."""
OPERATIONS = "The commands for [the operations of the `model`](workloads.md#workloads)."
TYPES = {"string": "text", "boolean": "boolean", "integer": "integer", "number": "number"}
TITLES = {"ScenarioCommand": "Operation"}
"""The anchor `command` belongs to the step of that name."""
SHARES_KEYS_WITH = {"ScenarioService": "ScenarioContainer", "ExpectStep": "ScenarioTraffic"}


class StepGroup(NamedTuple):
    """A section of the page. ``includes`` gets the keys of a step, which joins the last group that fits."""

    title: str
    introduction: str
    includes: Callable[[Schema], bool]


GROUPS = (
    StepGroup("General steps", "", lambda keys: True),
    StepGroup("Kills, pauses and restarts", "These steps share their targets:", lambda keys: "pick" in keys),
    StepGroup("Steps for containers and networks", "These steps share a key:", lambda keys: "fails" in keys),
    StepGroup(
        "Steps for the swarm",
        "Besides [`fails`](#steps-for-containers-and-networks), these steps have:",
        lambda keys: "fails" in keys and "default" in keys.get("on", {}),
    ),
    StepGroup(
        "Steps for faults",
        "These steps inject the [faults](../cluster/faults.md) of `shoal chaos`, and share these keys:",
        lambda keys: "planes" in keys,
    ),
    StepGroup(
        "Faults of single calls",
        "List the clients in `containers`. Besides [the keys of all faults](#steps-for-faults), these have:",
        lambda keys: "planes" in keys and "request" in keys,
    ),
)


def page(schema: Schema) -> str:
    """Return the page in Markdown."""
    known = schema["$defs"]
    top = _resolve_reference(schema, known)
    steps = [_resolve_reference(step, known) for step in top["properties"]["timeline"]["items"]["anyOf"]]
    parts = {child["title"]: child for child in _nested_objects(top, known) if child not in steps}

    blocks = [HEAD, _key_table(top, list(top["properties"]), known)]
    for part in parts.values():
        blocks += [f"## {_title(part)}", *_section_body(part, list(part["properties"]), known)]
    blocks += [STEPS, _key_table(steps[0], _shared_keys(steps), known)]
    for group in GROUPS:
        blocks += _group_section(group, steps, known)
    return "\n\n".join(block.strip() for block in blocks if block) + "\n"


def _resolve_reference(reference: Schema, known: Schema) -> Schema:
    target: Schema = known[reference["$ref"].rpartition("/")[2]]
    return target


def _nested_objects(node: Schema, known: Schema) -> Iterator[Schema]:
    """Yield the objects below a node, each before its own parts."""
    if "$ref" in node and "properties" in (node := _resolve_reference(node, known)):
        yield node
    inner = [*node.get("properties", {}).values(), *node.get("anyOf", ())]
    for child in (*inner, node.get("items"), node.get("additionalProperties")):
        if isinstance(child, dict):
            yield from _nested_objects(child, known)


def _shared_keys(steps: Sequence[Schema]) -> list[str]:
    """Return the keys that are the same in all these steps."""
    keys = steps[0]["properties"]
    return [key for key in keys if all(step["properties"].get(key) == keys[key] for step in steps)]


def _groups_of(step: Schema) -> list[StepGroup]:
    return [group for group in GROUPS if group.includes(step["properties"])]


def _group_section(group: StepGroup, steps: Sequence[Schema], known: Schema) -> Iterator[str]:
    members = [step for step in steps if _groups_of(step)[-1] is group]
    shared = _shared_keys(members)
    wider = next((other for other in reversed(_groups_of(members[0])) if other is not group), group)
    described_above = _shared_keys([step for step in steps if wider in _groups_of(step)])
    yield from (f"## {group.title}", group.introduction)
    yield _key_table(members[0], [key for key in shared if key not in described_above], known)
    for step in members:
        yield f"### {step['properties']['do']['enum'][0]}"
        yield from _section_body(
            step, [key for key in step["properties"] if key not in ("do", *shared)], known
        )


def _section_body(part: Schema, keys: Sequence[str], known: Schema) -> Iterator[str]:
    """Yield the description and the keys. Required keys that the description names get their types there."""
    text = _description(part)
    if other := known.get(SHARES_KEYS_WITH.get(part["title"], "")):
        shared = _shared_keys([part, other])
        text += f" It shares {_names(shared)} with {_link(other)}."
        keys = [key for key in keys if key not in shared]
    if all(key in part["required"] and f"`{key}`" in text for key in keys):
        for key in keys:
            text = text.replace(f"`{key}`", f"`{key}` ({_format_type(part['properties'][key], known)})", 1)
        yield text
    else:
        yield from (text, _key_table(part, keys, known))


def _names(keys: Sequence[str]) -> str:
    return ", ".join(f"`{key}`" for key in keys)


def _title(part: Schema) -> str:
    words = re.sub(r"(?<=.)(?=[A-Z])", " ", part["title"].removeprefix("Scenario"))
    return TITLES.get(part["title"], words.capitalize())


def _link(part: Schema) -> str:
    title = _title(part).lower()
    return f"[{title}](#{title.replace(' ', '-')})"


def _description(node: Schema) -> str:
    return " ".join(node["description"].split())


def _key_table(part: Schema, keys: Sequence[str], known: Schema) -> str:
    """Return a table of the keys, or a list if they are few."""
    rows = list(_key_rows(part, keys, known))
    if len(rows) < TABLE_ROWS_MIN:
        return "\n".join(f"* {names} ({kind}): {meaning}" for names, kind, meaning in rows)
    return "\n".join(
        ["| key | type | meaning |", "|---|---|---|", *(f"| {' | '.join(row)} |" for row in rows)]
    )


def _key_rows(part: Schema, keys: Sequence[str], known: Schema) -> Iterator[tuple[str, str, str]]:
    """Yield the cells of each row: first the required keys, and last the operations of a workload."""

    def is_operation(key: str) -> bool:
        return _link(known["ScenarioCommand"]) in _format_type(part["properties"][key], known)

    def cells(key: str) -> tuple[str, str]:
        node = part["properties"][key]
        if "description" not in node:
            raise ValueError(f"the key {key} of {part['title']} needs a docstring")
        kind = _format_type(node, known)
        if key in part["required"]:
            kind += "; **required**"
        elif default := _format_default(node):
            is_listed = default in kind
            kind = (
                kind.replace(default, f"{default} (default)") if is_listed else f"{kind}; default {default}"
            )
        return kind, OPERATIONS if is_operation(key) else _description(node)

    ordered = sorted(keys, key=lambda key: (key not in part["required"], is_operation(key)))
    for (kind, meaning), alike in groupby(ordered, cells):
        yield _names(list(alike)), kind, meaning


def _format_default(node: Schema) -> str:
    """Return the default, or nothing if the head of the page implies it."""
    value = node.get("default")
    if value is None and any("boolean" in option.get("type", ()) for option in node.get("anyOf", ())):
        return "unset"
    if value is None or value is False or value == "" or isinstance(value, list | dict):
        return ""
    return "`" + json.dumps(value).strip('"').removesuffix(".0") + "`"


def _format_type(node: Schema, known: Schema) -> str:
    *others, last = _alternatives(node, known)
    return f"{', '.join(others)} or {last}" if others else last


def _alternatives(node: Schema, known: Schema) -> list[str]:
    """Return the types and the literal values that a node allows."""
    if "$ref" in node and "properties" in (node := _resolve_reference(node, known)):
        return [_link(node)]
    if "discriminator" in node:
        return ["[step](#steps)"]
    if "anyOf" in node:
        options = (option for option in node["anyOf"] if option.get("type") != "null")
        return [name for option in options for name in _alternatives(option, known)]
    if "enum" in node:
        return [f"`{value}`" for value in node["enum"] if value]
    return [_format_single_type(node, known)]


def _format_single_type(node: Schema, known: Schema) -> str:
    if "type" not in node:
        return "any value"
    if isinstance(node["type"], list):  # the second type is for texts such as `${name}`
        return TYPES[node["type"][0]]
    if "prefixItems" in node:
        return f"\\[{', '.join(_format_type(child, known) for child in node['prefixItems'])}\\]"
    if node["type"] not in ("array", "object"):
        return "time" if "pattern" in node else TYPES[node["type"]]
    word, key = ("list", "items") if node["type"] == "array" else ("map", "additionalProperties")
    content = node.get(key, {})
    inner = _format_type(content, known)
    if inner == TYPES["string"]:
        return word
    is_mixed = " or " in inner and "anyOf" in content and "discriminator" not in content
    return f"{word} of ({inner})" if is_mixed else f"{word} of {inner}"


if __name__ == "__main__":
    PAGE.write_text(page(json.loads(SCHEMA.read_text())))
