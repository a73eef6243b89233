"""Expands Go templates such as "{{.Node.Hostname}}" in service specs, secrets and configs.

In a service, templates may appear in the hostname, in environment values, and in mounts (source, target, and
the values of volume labels and driver options). The data of a secret or config is a template if its template
driver is "golang". Such data can also call the functions `env`, `secret` and `config`.

Source: swarmkit, template/context.go and expand.go.
"""

from collections.abc import Callable, Mapping
from typing import Any

from msgspec.structs import replace

from ..model.service_spec import TaskContainerSpec
from .go_template.functions import TemplateFunction
from .go_template.printing import go_quote, join_with_size_limit
from .go_template.runner import TemplateRunner
from .go_template.values import Struct, Value, from_bytes, to_bytes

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
    "Service": "struct { ID string; Name string; Labels map[string]string }",
    "Node": "struct { ID string; Hostname string; Platform template.Platform }",
    "Platform": "template.Platform",
    "Task": "struct { ID string; Name string; Slot string }",
}
"""The Go type of each field that is a struct, as named in the engine's error for a missing field."""


def with_service_labels(values: Values, labels: Mapping[str, str]) -> Values:
    """Return a copy of the template data ``values`` in which `.Service.Labels` is set to ``labels``."""
    return {**values, "Service": {**values["Service"], "Labels": labels}}


def _join_with_separator(*texts: str) -> str:
    """Join all arguments but the first, which is the separator."""
    if not texts:
        raise ValueError("the separator is missing")
    return join_with_size_limit(texts[0] + text for text in texts[1:])[len(texts[0]) :]


def _to_go_struct(type_name: str, values: Values) -> Struct:
    fields: dict[str, Value] = {
        name: _to_go_struct(TYPES[name], value) if name in TYPES else value for name, value in values.items()
    }
    return Struct(type_name, fields)


def _new_template_runner(
    values: Values, type_name: str = "*template.Context", **more: TemplateFunction
) -> TemplateRunner:
    join = TemplateFunction(_join_with_separator, 0, is_variadic=True, strings=None)
    return TemplateRunner("expansion", _to_go_struct(type_name, values), {"join": join, **more})


def expand_template(text: str, values: Values) -> str:
    """Expand the templates in ``text``. Raises ValueError with the engine's message."""
    return _new_template_runner(values).render_template(text)


def expand_secret_or_config(
    data: bytes, values: Values, lookups: Mapping[str, Callable[[str], str]]
) -> bytes:
    """Expand the data of a secret or config as a Go template. Raises ValueError.

    ``lookups`` holds extra functions that the template may call, such as `env` and `secret`.
    """
    functions = {name: TemplateFunction(lookup, 1, strings=1) for name, lookup in lookups.items()}
    return to_bytes(
        _new_template_runner(values, "*template.PayloadContext", **functions).render_template(
            from_bytes(data)
        )
    )


def expand_container_templates(container: TaskContainerSpec, values: Values) -> TaskContainerSpec:
    """Expand the templates in a container spec's environment, mounts and hostname. Raises ValueError."""
    runner = _new_template_runner(values)  # one for all, so that they share its limits
    return replace(
        container,
        env=tuple(_expand_env_variable(variable, runner) for variable in container.env),
        mounts=tuple(_expand_mount(mount, runner) for mount in container.mounts),
        hostname=_expand_field(container.hostname, runner, "expanding hostname failed"),
    )


def _expand_field(text: str, runner: TemplateRunner, what: str, *names: str) -> str:
    """Expand the Go template in one field of a container spec, replacing any invalid UTF-8 in the result.

    On failure, raise ValueError with a message that starts with ``what`` and ``names``, to identify the
    field.
    """
    try:
        return to_bytes(runner.render_template(text)).decode(errors="replace")
    except ValueError as error:
        raise ValueError(f"{what} {'='.join(map(go_quote, names))}".rstrip() + f": {error}") from None


def _expand_env_variable(text: str, runner: TemplateRunner) -> str:
    name, equals, value = text.partition("=")
    return name + equals + _expand_field(value, runner, "expanding env failed: expanding env", text)


def _expand_mount(mount: dict[str, Any], runner: TemplateRunner) -> dict[str, Any]:
    def expand_map_values(holder: Mapping[str, Any], key: str, what: str) -> dict[str, Any]:
        what = f"expanding mounts failed: expanding volume {what}: expanding map entry"
        entries = (holder.get(key) or {}).items()
        expanded = {name: _expand_field(text, runner, what, name, text) for name, text in entries}
        return {**holder, key: expanded} if expanded else dict(holder)

    filled = dict(mount)
    for key in ("Source", "Target"):
        if text := mount.get(key):
            filled[key] = _expand_field(
                text, runner, f"expanding mounts failed: expanding mount {key.lower()}", text
            )
    if mount.get("VolumeOptions"):
        options = filled["VolumeOptions"] = expand_map_values(mount["VolumeOptions"], "Labels", "labels")
        if options.get("DriverConfig"):
            options["DriverConfig"] = expand_map_values(options["DriverConfig"], "Options", "driver config")
    return filled
