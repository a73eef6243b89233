"""Keeps the values of the secrets and configs that come from variables, which Compose does not print.

The Compose that starts the project on a host runs in another folder, or in the guest kernel, and so has
neither the project's .env nor the variables of a scenario.
"""

import os
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from shoal.docker.compose.names import Model
from shoal.docker.compose.program.project_files import locate_project, read_env_files

VALUE = "x-shoal-value"
KINDS = ("secrets", "configs")


def with_values_of_variables(model: Model, paths: Sequence[Path], chosen: Mapping[str, str]) -> Model:
    """Return a project in which each such entry has its value, if that is set. Raises Unsupported."""
    if not any(_entries(model)):
        return model
    values = {**read_env_files(locate_project(paths).env_files, chosen), **os.environ, **chosen}
    changed = dict(model)
    for kind, name, entry in _entries(model):
        if (value := values.get(entry["environment"])) is not None:
            changed[kind] = {**changed[kind], name: {**entry, VALUE: value.replace("$", "$$")}}
    return changed


def describe_unset_variables(model: Model) -> Iterator[str]:
    """Yield a message for each secret or config of a service whose variable has no value."""
    for kind, name, entry in _entries(model):
        used = (one["source"] for service in model["services"].values() for one in service.get(kind, ()))
        if VALUE not in entry and name in used:
            yield f"{kind}.{name}.environment names {entry['environment']}, which is not set: set it"


def variables_for_files(model: Model) -> dict[str, str]:
    """Return the variables that Compose needs for the secrets and configs of a project."""
    entries = (entry for _, _, entry in _entries(model) if VALUE in entry)
    return {entry["environment"]: entry[VALUE].replace("$$", "$") for entry in entries}


def _entries(model: Model) -> Iterator[tuple[str, str, Mapping[str, Any]]]:
    for kind in KINDS:
        for name, entry in model.get(kind, {}).items():
            if entry.get("environment") and not entry.get("content"):
                yield kind, name, entry
