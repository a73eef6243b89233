"""Writes the reference of scenario files from their JSON schema: python docs/reference.py.

The texts are the docstrings in shoal/scenario/schema/. A key without one is an error.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, TypeAlias

ROOT = Path(__file__).resolve().parents[1]
SCHEMA = ROOT / "shoal" / "scenario" / "scenario.schema.json"
PAGE = ROOT / "docs/reference/experiments/scenario-reference.md"
Schema: TypeAlias = dict[str, Any]

HEAD = """\
<!-- docs/reference.py writes this page. Its texts are the docstrings in shoal/scenario/schema/. -->

# Reference of scenario files

This page defines every key and step; other keys are errors. [Scenarios](scenarios.md) shows how to use them.

A *time* is a number with its unit: `500us`, `250ms`, `10s`, `2m`, `1h`.
A *map* has names of your choice as its keys. An optional key without a default is empty or unset.

## Top level
"""
STEPS = """\
## Steps

Each entry of `timeline` is a step, such as `{do: heal, at: 5s}`. `do` names its kind. All steps have:
"""
FAULTS = """\
## Steps for faults

These steps inject the [faults](../cluster/faults.md) of `shoal chaos`. Each of them accepts these keys:
"""
TYPES = {"string": "text", "boolean": "true or false", "integer": "integer", "number": "number"}


def page(schema: Schema) -> str:
    """Return the page in Markdown."""
    known = schema["$defs"]
    top = _resolve_reference(schema, known)
    steps = [_resolve_reference(step, known) for step in top["properties"]["timeline"]["items"]["anyOf"]]
    faults = [step for step in steps if "planes" in step["properties"]]
    others = [step for step in steps if step not in faults]
    of_all, of_faults = _shared_keys(steps), _shared_keys(faults)

    blocks = [HEAD, _key_table(top, list(top["properties"]), known)]
    for part in {
        child["title"]: child for child in _nested_objects(top, known) if child not in steps
    }.values():
        blocks += [
            f"## {_title(part)}",
            _description(part),
            _key_table(part, list(part["properties"]), known),
        ]
    blocks += [STEPS, _key_table(steps[0], of_all, known), *_step_sections(others, of_all, known)]
    blocks += [FAULTS, _key_table(faults[0], [key for key in of_faults if key not in of_all], known)]
    blocks += _step_sections(faults, of_faults, known)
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


def _step_sections(steps: Sequence[Schema], shared: Sequence[str], known: Schema) -> Iterator[str]:
    named = {step["properties"]["do"]["enum"][0]: step for step in steps}
    yield " · ".join(f"[`{name}`](#{name})" for name in named)
    for name, step in named.items():
        own = [key for key in step["properties"] if key not in ("do", *shared)]
        yield from (f"### {name}", _description(step), _key_table(step, own, known))


def _title(part: Schema) -> str:
    return re.sub(r"(?<=.)(?=[A-Z])", " ", part["title"].removeprefix("Scenario")).capitalize()


def _description(node: Schema) -> str:
    return " ".join(node["description"].split())


def _key_table(part: Schema, keys: Sequence[str], known: Schema) -> str:
    rows = []
    for key in sorted(keys, key=lambda key: key not in part["required"]):
        node = part["properties"][key]
        if "description" not in node:
            raise ValueError(f"the key {key} of {part['title']} needs a docstring")
        default = "**required**" if key in part["required"] else _format_default(node.get("default"))
        rows.append(f"| `{key}` | {_format_type(node, known)} | {default} | {_description(node)} |")
    return "\n".join(["| key | type | default | meaning |", "|---|---|---|---|", *rows]) if rows else ""


def _format_default(value: object) -> str:
    if value is None or value == "" or isinstance(value, list | dict):
        return ""
    return "`" + json.dumps(value).strip('"').removesuffix(".0") + "`"


def _format_type(node: Schema, known: Schema) -> str:
    if "$ref" in node and "properties" in (node := _resolve_reference(node, known)):
        title = _title(node).lower()
        return f"[{title}](#{title.replace(' ', '-')})"
    if "discriminator" in node:
        return "[step](#steps)"
    if "anyOf" in node:
        return ", or ".join(
            _format_type(option, known) for option in node["anyOf"] if option.get("type") != "null"
        )
    if "enum" in node:
        return " / ".join(f"`{value}`" for value in node["enum"] if value)
    if "prefixItems" in node:
        return f"\\[{', '.join(_format_type(child, known) for child in node['prefixItems'])}\\]"
    for key, word in (("items", "list"), ("additionalProperties", "map")):
        if key in node:
            return f"{word} of {_format_type(node[key], known)}"
    return "time" if "pattern" in node else TYPES[node["type"]]


if __name__ == "__main__":
    PAGE.write_text(page(json.loads(SCHEMA.read_text())))
