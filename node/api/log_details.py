"""Builds the attributes that `docker logs --details` and `service logs --details` put before each line.

The options `labels`, `env`, `labels-regex`, `env-regex` and `tag` of the log driver choose them.
Sources: moby daemon/logger/loginfo.go, api/server/httputils/write_log_stream.go.
"""

from collections.abc import Mapping
from urllib.parse import quote_plus

from ..errors import Failed
from ..model.container import ContainerSpec
from ..model.ids import short
from ..model.pattern import InvalidRegex, compile_regex
from ..services.go_template.runner import TemplateRunner
from ..services.go_template.values import Struct, to_bytes


def log_attributes(spec: ContainerSpec, identity: str, name: str) -> dict[str, str]:
    """Return the attributes that `docker logs --details` shows for a container.

    The log driver's options select them: labels, environment variables and a tag. Raises Failed if those
    options are invalid.
    """
    options = spec.host_config.get("LogConfig", {}).get("Config") or {}
    variables = dict(variable.split("=", 1) for variable in spec.environment if "=" in variable)
    facts = {"ID": short(identity), "FullID": identity, "Name": name, "ImageName": spec.image}
    context = Struct("*logger.Info", {**facts, "DaemonName": "docker", "ContainerLabels": spec.labels})
    try:
        chosen = _select_by_log_option(spec.labels, options, "labels") | _select_by_log_option(
            variables, options, "env"
        )
        tag = TemplateRunner("log-tag", context, {}).render_template(options.get("tag", ""))
    except (InvalidRegex, ValueError) as error:
        raise Failed(f"the log options of {name} give no details: {error}") from None
    return {**chosen, "tag": tag} if tag else chosen


def _select_by_log_option(
    values: Mapping[str, str], options: Mapping[str, str], option: str
) -> dict[str, str]:
    names, pattern = options.get(option, "").split(","), options.get(f"{option}-regex")
    return {
        name: value
        for name, value in values.items()
        if name in names or (pattern and compile_regex(pattern).is_found_in(name))
    }


def encode_attributes(pairs: Mapping[str, str]) -> str:
    """Return attributes as "a=1,b=2", sorted and escaped."""
    return ",".join(f"{quote_plus(name)}={quote_plus(to_bytes(pairs[name]))}" for name in sorted(pairs))
