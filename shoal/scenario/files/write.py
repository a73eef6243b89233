"""Writes a scenario as YAML."""

from enum import Enum
from typing import Any

import msgspec
import yaml
from msgspec.structs import replace

from shoal.node.chaos import durations
from shoal.scenario.files.yaml12 import (
    Yaml12Dumper,
)
from shoal.scenario.schema.fault_steps import PartitionStep
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.step import with_default_id
from shoal.scenario.schema.values import Seconds

UNLIMITED_WIDTH = 1 << 30


def scenario_to_yaml(scenario: Scenario, *, is_compact: bool = False) -> str:
    """Serialize a scenario as YAML. With ``is_compact``, each top-level key and each step takes one line."""
    keys = Scenario.__struct_encode_fields__  # a ScenarioWithChangedFaults has more
    plain = {key: value for key, value in _to_builtins(scenario).items() if key in keys}
    for number, step in enumerate(scenario.timeline):
        if step == with_default_id(replace(step, id=""), number):
            del plain["timeline"][number]["id"]
    if not is_compact:
        return yaml.dump(plain, Dumper=Yaml12Dumper, sort_keys=False, allow_unicode=True, width=110)
    steps = [f"  - {to_flow_yaml(step)}\n" for step in plain.pop("timeline", ())]
    head = "".join(f"{key}: {to_flow_yaml(value)}\n" for key, value in plain.items())
    return f"{head}timeline:\n{''.join(steps)}" if steps else head


def scenario_to_short_yaml(scenario: Scenario) -> str:
    """Serialize a scenario for editing: each key takes a line, and so does each entry of `traffic`."""
    lines = []
    for key, value in _to_builtins(scenario).items():
        if isinstance(value, list) and value and isinstance(value[0], dict):
            lines += [f"{key}:", *(f"  - {to_flow_yaml(entry)}" for entry in value)]
        else:
            lines.append(f"{key}: {to_flow_yaml(value)}")
    return "".join(f"{line}\n" for line in lines)


def to_flow_yaml(value: object) -> str:
    """Serialize a plain value as one line of YAML."""
    listed = yaml.dump(
        [value],
        Dumper=Yaml12Dumper,
        sort_keys=False,
        allow_unicode=True,
        default_flow_style=True,
        width=UNLIMITED_WIDTH,
    )
    return listed.strip()[1:-1]


def _to_builtins(value: object) -> Any:
    match value:
        case msgspec.Struct():
            return _non_default_fields(value)
        case Seconds():
            return durations.span(value)
        case Enum():
            return value.value
        case dict():
            return {key: _to_builtins(item) for key, item in value.items()}
        case tuple() | list():
            return [_to_builtins(item) for item in value]
    return value


def _non_default_fields(value: msgspec.Struct) -> dict[str, Any]:
    settings = type(value).__struct_config__
    shown: dict[str, Any] = {}
    for field in msgspec.structs.fields(value):
        content = getattr(value, field.name)
        if field.default is not msgspec.NODEFAULT:
            default = field.default
        elif field.default_factory is not msgspec.NODEFAULT:
            default = field.default_factory()
        else:
            default = msgspec.NODEFAULT
        if content != default:
            shown[field.encode_name] = _to_builtins(content)
    if isinstance(value, PartitionStep) and value.cuts_whole_hosts:
        shown["majority"] = value.majority  # see earlier_releases.py
    if settings.tag is not None:
        at = {"at": shown.pop("at")} if "at" in shown else {}
        shown = {**at, str(settings.tag_field): settings.tag, **shown}
    return shown
