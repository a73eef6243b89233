"""Finds the files of a Compose project as Docker Compose does, and has Compose merge them."""

from __future__ import annotations

import functools
import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import yaml

from shoal.cluster.live import compose_binary
from shoal.cluster.testbed.env_file import compose_options_for_utf8_env_file, compose_options_for_variables
from shoal.node.text import decode_text
from shoal.scenario.docker.commands import last_line
from shoal.scenario.worlds.testbed import Unsupported

DEFAULT_NAMES = ("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml")
OVERRIDE_NAMES = (
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
)
"""Of each list, Compose takes the first file that exists."""


@functools.cache
def compose_command() -> tuple[str, ...]:
    """Return the command that runs Docker Compose. Raises Unsupported if it is missing or too old."""
    try:
        return compose_binary.find_compose()[0]
    except compose_binary.ComposeNotFound as error:
        raise Unsupported(str(error)) from None


def run_command(*command: str, **options: Any) -> subprocess.CompletedProcess[str]:
    """Run a subprocess and capture its output as text. A non-zero exit code does not raise."""
    return subprocess.run(command, capture_output=True, errors="replace", check=False, **options)  # noqa: S603 - no shell


def find_compose_files(given: Sequence[Path] = (), folder: Path | None = None) -> tuple[Path, ...]:
    """Return the absolute paths of a project's Compose files, in the order in which Compose merges them.

    ``given`` holds the user's paths, relative to ``folder`` or else the working directory. With no paths or a
    single directory, the files are discovered as `docker compose` would. A single file with a standard name,
    such as compose.yaml, is followed by its override file if there is one. Raises Unsupported.
    """
    folder = Path(os.path.abspath(folder or Path.cwd()))
    files = tuple(Path(os.path.abspath(folder / path)) for path in given)
    if len(files) == 1 and files[0].is_dir():
        folder, files = files[0], ()
    if not files:
        files = _files_from_compose_file_variable(folder) or _default_files(folder)
    elif len(files) == 1 and files[0].name in DEFAULT_NAMES:
        listed = _files_from_compose_file_variable(files[0].parent)
        files = (
            listed if listed[:1] == files else files + _first_existing_file(OVERRIDE_NAMES, files[0].parent)
        )
    for file in files:
        if not file.is_file():
            advice = "check the path" if given else "correct COMPOSE_FILE, in the environment or in .env"
            raise Unsupported(f"there is no Compose file {file}: {advice}")
    return files


def run_compose_config(
    files: Sequence[Path], *options: str, variables: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Run `docker compose config`. ``variables`` override the environment's. Raises Unsupported."""
    variables = variables or {}
    environment = {name: value for name, value in os.environ.items() if name not in variables}
    paths = tuple(Path(os.path.abspath(file)) for file in files)
    arguments = ("config", *options, "--format", "json")
    if folder := _ancestor_with_env_file(
        paths
    ):  # with --file, Compose would miss the other variables of that .env
        with compose_options_for_variables(folder, variables) as env_file:
            return run_command(*compose_command(), *env_file, *arguments, cwd=folder, env=environment)
    with compose_options_for_variables(files[0].parent, variables) as env_file:
        named = [word for file in files for word in ("--file", str(file))]
        return run_command(*compose_command(), *env_file, *named, *arguments, env=environment)


def is_project_named_after_folder(files: Sequence[Path]) -> bool:
    """Return whether a Compose project gets its name from its folder. Raises Unsupported.

    It does unless a file has the key `name`, or COMPOSE_PROJECT_NAME is set.
    """
    paths = tuple(Path(os.path.abspath(file)) for file in files)
    folders = filter(None, (paths[0].parent, _ancestor_with_env_file(paths)))
    if any(_read_env_variable("COMPOSE_PROJECT_NAME", folder) for folder in folders):
        return False
    for file in files:
        try:
            documents = list(yaml.compose_all(_read_text(file), yaml.SafeLoader))
        except yaml.YAMLError:  # Compose accepts more, such as an anchor that is defined twice
            return False
        for root in documents:
            if isinstance(root, yaml.MappingNode) and any(key.value == "name" for key, _ in root.value):
                return False
    return True


def _ancestor_with_env_file(files: tuple[Path, ...]) -> Path | None:
    """Find the ancestor folder whose .env file sets COMPOSE_FILE to exactly ``files``; None if none does."""
    for folder in files[0].parent.parents:
        is_users = _read_text(folder / ".env") and (folder / ".env").stat().st_uid == os.getuid()
        if is_users and _files_from_compose_file_variable(folder) == files:
            return folder
    return None


def _default_files(start: Path) -> tuple[Path, ...]:
    for folder in (start, *start.parents):
        if found := _first_existing_file(DEFAULT_NAMES, folder):
            return found + _first_existing_file(OVERRIDE_NAMES, folder)
    raise Unsupported(f"there is no compose.yaml in {start} or a folder above it: name your Compose file")


def _first_existing_file(names: Sequence[str], folder: Path) -> tuple[Path, ...]:
    return tuple(folder / name for name in names if (folder / name).is_file())[:1]


def _files_from_compose_file_variable(folder: Path) -> tuple[Path, ...]:
    listed = _read_env_variable("COMPOSE_FILE", folder)
    separator = _read_env_variable("COMPOSE_PATH_SEPARATOR", folder) or os.pathsep
    return tuple(Path(os.path.abspath(folder / name)) for name in listed.split(separator) if name)


def _read_env_variable(name: str, folder: Path) -> str:
    """Return a variable's value from the environment, or else from the folder's .env as Compose reads it."""
    if name in os.environ:
        return os.environ[name]
    env_files = (os.environ.get("COMPOSE_ENV_FILES") or ".env").split(",")
    if not any(name in _read_text(folder / file) for file in env_files):
        return ""
    probe = {
        "name": "probe",
        "services": {"probe": {"image": "probe", "labels": {"value": f"${{{name}:-}}"}}},
    }
    with compose_options_for_utf8_env_file(folder) as env_file:
        command = (*compose_command(), *env_file, "--file", "-", "config", "--format", "json")
        done = run_command(*command, input=json.dumps(probe), cwd=folder)
    if done.returncode:
        raise Unsupported(f"Compose cannot read the variables in {folder}: {last_line(done.stderr)}")
    value = str(json.loads(done.stdout)["services"]["probe"]["labels"]["value"])
    return "" if value == probe["name"] else value  # Compose sets COMPOSE_PROJECT_NAME if nobody else does


def _read_text(file: Path) -> str:
    """Return a file's text, or "" if it cannot be read. Reporting that error is left to Compose."""
    try:
        return decode_text(file.read_bytes(), strict=False) if file.is_file() else ""
    except OSError:
        return ""
