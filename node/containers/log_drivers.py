"""Validates the log driver and its options, with Docker's error messages.

    json-file, local    `docker logs` reads the output
    none                no output is kept

Sources: moby daemon/logger/factory.go, jsonfilelog/jsonfilelog.go, local/local.go.
"""

from collections.abc import Mapping
from typing import Any

import msgspec

from .. import errors
from ..drivers.options import parse_int
from ..errors import Failed, InvalidParameter
from ..model.container import ContainerRecord
from ..model.output import Output
from ..runtime.console import LogRotation
from ..settings import parse_size_in_bytes

DEFAULT = "json-file"
NONE = "none"
_COMMON = ("mode", "max-buffer-size")
_OPTIONS: Mapping[str, tuple[str, ...]] = {
    DEFAULT: ("max-file", "max-size", "compress", "labels", "labels-regex", "env", "env-regex", "tag"),
    "local": ("max-file", "max-size", "compress"),
}
DRIVERS = tuple(_OPTIONS)
"""The supported log drivers, as `docker info` lists them."""
_UNKNOWN = {
    DEFAULT: "unknown log opt '{}' for json-file log driver",
    "local": "unknown log opt '{}' for log driver local",
}


def with_default_log_driver(host_config: dict[str, Any]) -> dict[str, Any]:
    """Fill in the default log driver if LogConfig names none, keeping its options."""
    if (given := host_config.get("LogConfig")) is None:
        return host_config
    log = {"Type": given.get("Type") or DEFAULT, "Config": given.get("Config", {})}
    return {**host_config, "LogConfig": log}


def check_log_config(host_config: Mapping[str, Any]) -> None:
    """Raise InvalidParameter for an unknown log driver or option."""
    log = host_config.get("LogConfig", {})
    driver, options = log.get("Type") or DEFAULT, log.get("Config", {})
    if driver == NONE:
        return
    mode = options.get("mode", "")
    if mode not in ("", "blocking", "non-blocking"):
        raise InvalidParameter(f"logger: logging mode not supported: {mode}")
    if "max-buffer-size" in options and mode != "non-blocking":
        raise InvalidParameter("logger: max-buffer-size option is only supported with 'mode=non-blocking'")
    if driver not in _OPTIONS:
        raise InvalidParameter(f'error looking up logging plugin {driver}: plugin "{driver}" not found')
    for name in options:
        if name not in (*_COMMON, *_OPTIONS[driver]):
            raise InvalidParameter(_UNKNOWN[driver].format(name))


def parse_log_rotation(host_config: Mapping[str, Any]) -> LogRotation | None:
    """Return a container's log rotation settings; None if the log option `max-size` is not set.

    Raises Failed if `max-size` or `max-file` is invalid.
    """
    options = host_config.get("LogConfig", {}).get("Config", {})
    try:
        size = _parse_max_size(options["max-size"]) if options.get("max-size") else 0
        files = parse_int(options.get("max-file", "1"))
        if files < 1:
            raise ValueError("max-file cannot be less than 1")
    except ValueError as error:
        raise Failed(
            f"failed to create task for container: failed to initialize logging driver: {error}"
        ) from None
    if not options.get("max-size"):
        return None
    return LogRotation(
        size, files, _json_line_size if uses_json_file_driver(host_config) else lambda line: len(line.data)
    )


def uses_json_file_driver(host_config: Mapping[str, Any]) -> bool:
    """Return whether the log driver is json-file, which keeps only valid UTF-8."""
    return (host_config.get("LogConfig", {}).get("Type") or DEFAULT) == DEFAULT


def _json_line_size(line: Output) -> int:
    """Return how many bytes a line of output would take in Docker's json-file log."""
    text = msgspec.json.encode(line.data.decode(errors="replace"))
    return len(text) + len(line.time) + len('{"log":,"stream":"stdout","time":""}\n')


def _parse_max_size(text: str) -> int:
    """Parse the option max-size, in which Docker's "k" is 1,000 bytes. Raises ValueError."""
    size = parse_size_in_bytes(text, base=1000)
    if size == 0:
        raise ValueError("max-size must be a positive number")
    return size


def check_log_readable(container: ContainerRecord) -> None:
    """Raise NotImplemented if the container's log driver is "none"."""
    if container.spec.host_config.get("LogConfig", {}).get("Type") == NONE:
        raise errors.NotImplemented("configured logging driver does not support reading")
