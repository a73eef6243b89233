"""Replaces the secrets in a scenario with references before it is saved, and resolves them at loading."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec

from shoal.node.text import TextDecodeError, decode_text
from shoal.scenario.files.env_values import InvalidEnvFile, parse_env_values
from shoal.scenario.files.project_reader import ReadModel
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.variables import is_permitted_variable
from shoal.system.decoding import prepared
from shoal.system.masking.known import REFERENCE, UnknownSecret, known_secrets
from shoal.system.masking.rules import Source

UNMASKED_FIELDS = ("compose", "variables", "files", "folder")
"""Shoal needs these fields to find the project and its secrets, and a path moves with its file."""


class _ProjectKeys(msgspec.Struct):
    compose: str | list[str] = ""
    variables: dict[str, list[str]] = msgspec.field(default_factory=dict)


def with_secret_references(scenario: Scenario) -> Scenario:
    """Return the scenario with <secret:NAME> in place of each known secret."""
    masked: Scenario = _map_texts(scenario, known_secrets.replace_with_references)
    return masked


def with_secret_values(parsed: Any, beside: Path, read_model: ReadModel | None) -> Any:
    """Return a parsed scenario file with the value in place of each <secret:NAME>. Raises UnknownSecret.

    ``beside`` is the file's folder. If it has a Compose project, the references stay without ``read_model``.
    A value comes from the environment, the project, the .env in ``beside``, or that of the working directory.
    """
    known_secrets.add_environment()
    if not REFERENCE.search(str(parsed)):
        return parsed
    try:
        project = msgspec.convert(parsed, prepared(_ProjectKeys))
    except msgspec.ValidationError:
        return parsed  # the validation of the whole file names the line
    if project.compose and read_model is None:
        return parsed
    names = {reference["name"] for reference in REFERENCE.finditer(str(parsed))}
    problems = _learn_env_files(names - os.environ.keys(), [beside, Path.cwd()])
    if project.compose and read_model is not None:
        files = [project.compose] if isinstance(project.compose, str) else project.compose
        first_values = {
            name: values[0]
            for name, values in project.variables.items()
            if values and is_permitted_variable(name)
        }
        read_model([beside / file for file in files], variables=first_values)  # this learns its secrets
    try:
        return _map_texts(parsed, known_secrets.resolve_references)
    except UnknownSecret as error:
        raise UnknownSecret(". ".join([str(error), *problems])) from None


def _learn_env_files(missing: set[str], folders: list[Path]) -> list[str]:
    """Learn the .env of one folder after another, until no name is missing. Return why a file is unusable."""
    problems, given = [], dict(os.environ)
    for file in dict.fromkeys(folder.absolute() / ".env" for folder in folders):
        if not (missing - given.keys() and os.path.isfile(file)):
            continue
        try:
            values = parse_env_values(decode_text(file.read_bytes()), given)
        except (OSError, TextDecodeError, InvalidEnvFile) as error:
            problems.append(f"{file} cannot be read: {getattr(error, 'strerror', error)}")
            continue
        new = {name: value for name, value in values.items() if name not in given}
        known_secrets.add_variables(new, Source.PASSED_IN)
        given |= new
    return problems


def _map_texts(value: Any, change: Callable[[str], str]) -> Any:
    if type(value) is str:
        return change(value)
    if type(value) in (tuple, list):
        return type(value)(_map_texts(item, change) for item in value)
    if isinstance(value, dict):
        return {key: _map_texts(item, change) for key, item in value.items()}
    if isinstance(value, msgspec.Struct):
        fields = {
            name: getattr(value, name) for name in value.__struct_fields__ if name not in UNMASKED_FIELDS
        }
        return msgspec.structs.replace(value, **_map_texts(fields, change))
    return value
