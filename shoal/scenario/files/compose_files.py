"""Tells a Compose project from a scenario file."""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path

import yaml

from shoal.scenario.schema.model import Scenario

FILE_BYTES_MAX = 1 << 20
"""Any file can be named by mistake, so only its beginning is parsed."""
_ONLY_IN_SCENARIOS = frozenset(Scenario.__struct_encode_fields__) - {"services", "networks"}


def has_keys_of_compose_file(keys: Collection[str]) -> bool:
    """Return whether the top-level keys of a file are those of a Compose file."""
    return ("services" in keys or "include" in keys) and _ONLY_IN_SCENARIOS.isdisjoint(keys)


def is_compose_project(path: Path) -> bool:
    """Return whether a path is a folder or a Compose file. The reader of scenarios explains any other path.

    Only the keys are read, because Compose has tags and merges that a scenario may not have.
    """
    if not path.is_file():  # a pipe can be read only once
        return path.is_dir()
    try:
        with path.open("rb") as file:
            root = yaml.compose(file.read(FILE_BYTES_MAX), Loader=yaml.SafeLoader)
    except (OSError, yaml.YAMLError, RecursionError):
        return False
    pairs = root.value if isinstance(root, yaml.MappingNode) else ()
    return has_keys_of_compose_file([key.value for key, _ in pairs if isinstance(key, yaml.ScalarNode)])
