"""Expands templates such as "{{.Node.Hostname}}" in a service's hostname, environment and mounts.

Supports a subset of Go's text/template: fields, with or without spaces, and `index .Service.Labels "zone"`.
Source: swarmkit, template/context.go.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

from msgspec.structs import replace

from ..model.service_spec import TaskContainerSpec

Values = Mapping[str, Any]
"""The template context: "Service", "Node" and "Task", each with its fields."""

EXAMPLE: Values = {
    "Service": {"ID": "serviceid", "Name": "servicename", "Labels": {}},
    "Node": {
        "ID": "nodeid",
        "Hostname": "nodeHostname",
        "Platform": {"Architecture": "architecture", "OS": "os"},
    },
    "Task": {"ID": "taskid", "Name": "taskname", "Slot": "1"},
}
"""The context of a dummy task, for validating templates."""
TYPES = {
    "": "*template.Context",
    ".Service": "struct { ID string; Name string; Labels map[string]string }",
    ".Node": "struct { ID string; Hostname string; Platform template.Platform }",
    ".Node.Platform": "template.Platform",
    ".Task": "struct { ID string; Name string; Slot string }",
}
"""The Go type at each path, as named in the engine's error for a missing field."""
NO_VALUE = "<no value>"
"""What Go prints for a missing label."""

_ACTION = re.compile(r"\{\{(.*?)\}\}", re.DOTALL)
_FIELDS = re.compile(r"(?:\.\w+)+")
_LABEL = re.compile(r'index\s+\.Service\.Labels\s+"([^"]*)"')


def expand(text: str, values: Values) -> str:
    """Expand the templates in ``text``. Raises ValueError with the engine's message."""
    if "{{" not in text:
        return text
    result = _ACTION.sub(lambda match: _value(match, values), text)
    if "{{" in _ACTION.sub("", text):
        raise ValueError("template: expansion:1: unclosed action")
    return result


def _value(match: re.Match[str], values: Values) -> str:
    action = match[1].strip()
    if (label := _LABEL.fullmatch(action)) is not None:
        return str(values["Service"]["Labels"].get(label[1], ""))
    if not _FIELDS.fullmatch(action):
        raise ValueError(
            f"template: expansion:1: {action!r} cannot be expanded: only fields such as .Task.Slot, and "
            'index .Service.Labels "NAME", can'
        )
    value: Any = values
    where = ""
    for name in action[1:].split("."):
        if where == ".Service.Labels":
            return str(value.get(name, NO_VALUE))
        if not isinstance(value, Mapping) or name not in value:
            kind = TYPES.get(where, "string")
            position = match.start(1) + match[1].index(action)
            raise ValueError(
                f'template: expansion:1:{position}: executing "expansion" at <{action}>: '
                f"can't evaluate field {name} in type {kind}"
            )
        value, where = value[name], f"{where}.{name}"
    return str(value)


def expand_container(container: TaskContainerSpec, values: Values) -> TaskContainerSpec:
    """Expand the templates in a container spec's environment, mounts and hostname. Raises ValueError."""
    return replace(
        container,
        env=tuple(_variable(each, values) for each in container.env),
        mounts=tuple(_mount(mount, values) for mount in container.mounts),
        hostname=_expand("expanding hostname failed", container.hostname, values),
    )


def _expand(what: str, text: str, values: Values) -> str:
    try:
        return expand(text, values)
    except ValueError as error:
        raise ValueError(f"{what}: {error}") from None


def _variable(text: str, values: Values) -> str:
    name, equals, value = text.partition("=")
    return name + equals + _expand(f'expanding env failed: expanding env "{text}"', value, values)


def _mount(mount: dict[str, Any], values: Values) -> dict[str, Any]:
    """Expand the templates in a mount's source and target."""
    filled: dict[str, Any] = {
        key: _expand(
            f'expanding mounts failed: expanding mount {key.lower()} "{mount[key]}"', mount[key], values
        )
        for key in ("Source", "Target")
        if key in mount
    }
    return {**mount, **filled}
