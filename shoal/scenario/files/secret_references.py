"""Replaces the secrets in a scenario with references before it is saved, and resolves them after loading."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import msgspec

from shoal.masking.known import known_secrets
from shoal.scenario.schema.model import Scenario

PATH_FIELDS = ("compose", "files", "folder")
"""The fields that must stay as they are, because Shoal needs them to find the project and its secrets."""


def with_secret_references(scenario: Scenario) -> Scenario:
    """Return the scenario with <secret:NAME> in place of each known secret."""
    masked: Scenario = _map_texts(scenario, known_secrets.replace_with_references)
    return masked


def with_secret_values(scenario: Scenario) -> Scenario:
    """Return the scenario with the value in place of each <secret:NAME>. Raises UnknownSecret."""
    known_secrets.add_environment()
    known_secrets.add_public_names([*scenario.containers, *scenario.services, *scenario.networks])
    resolved: Scenario = _map_texts(scenario, known_secrets.resolve_references)
    return resolved


def _map_texts(value: Any, change: Callable[[str], str]) -> Any:
    if type(value) is str:
        return change(value)
    if type(value) is tuple:
        return tuple(_map_texts(item, change) for item in value)
    if isinstance(value, dict):
        return {key: _map_texts(item, change) for key, item in value.items()}
    if isinstance(value, msgspec.Struct):
        fields = {name: getattr(value, name) for name in value.__struct_fields__ if name not in PATH_FIELDS}
        return msgspec.structs.replace(value, **_map_texts(fields, change))
    return value
