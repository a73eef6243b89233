"""Has Docker Compose read a project, which is given as a list of files or as a folder.

For a folder, Compose runs there without --file, and so finds its files and variables by its own rules.
"""

import functools
import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import yaml

from shoal.docker.compose.program import compose_binary
from shoal.docker.compose.program.env_file import env_file_options, env_files_in, utf8_env_files
from shoal.docker.deployment.commands import last_line
from shoal.node.text import decode_text
from shoal.system.masking.written import HIDDEN, safe_to_show
from shoal.testbed.interface import Unsupported

COMPOSE_VARIABLES = (
    "COMPOSE_FILE", "COMPOSE_PATH_SEPARATOR", "COMPOSE_PROFILES", "COMPOSE_PROJECT_NAME", "COMPOSE_ENV_FILES",
    "COMPOSE_DISABLE_ENV_FILE",
)  # fmt: skip
"""The variables with which Compose chooses a project's files and services."""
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


@dataclass(frozen=True, slots=True)
class ProjectLocation:
    """Where Compose runs for a project, and the files in which Shoal looks for secrets and names."""

    working_folder: Path | None
    """The folder in which Compose finds the project by itself; None if it is given the files."""
    compose_files: tuple[Path, ...]
    env_files: list[Path]
    """The values of a later file win."""

    def read_compose_files(self) -> str:
        """Return the text of all Compose files."""
        return "\n".join(map(read_text_if_possible, self.compose_files))


def find_compose_files(given: Sequence[Path] = (), folder: Path | None = None) -> tuple[Path, ...]:
    """Return the absolute paths that stand for a project: its Compose files, or a single folder.

    ``given`` holds the user's paths, relative to ``folder`` or else the working directory, which is also the
    default. A single file with a standard name, such as compose.yaml, is followed by its override file if
    there is one. Raises Unsupported.
    """
    folder = Path(os.path.abspath(folder or Path.cwd()))
    paths = tuple(Path(os.path.abspath(folder / path)) for path in given) or (folder,)
    if len(paths) == 1 and paths[0].name in DEFAULT_NAMES:
        listed = _files_from_compose_file_variable(paths[0].parent)
        paths = (
            listed if listed[:1] == paths else paths + _first_existing_file(OVERRIDE_NAMES, paths[0].parent)
        )
    for file in locate_project(paths).compose_files:
        if not file.is_file():
            advice = "check the path" if given else "correct COMPOSE_FILE, in the environment or in .env"
            raise Unsupported(f"there is no Compose file {file}: {advice}")
    return paths


def locate_project(paths: Sequence[Path]) -> ProjectLocation:
    """Return the location of the project that some files or a folder stand for. Raises Unsupported."""
    files = tuple(Path(os.path.abspath(path)) for path in paths)
    folder: Path | None
    if len(files) == 1 and files[0].is_dir():
        folder = files[0]
        files = _files_from_compose_file_variable(folder) or _default_files(folder)
    else:  # with --file, Compose would miss the other variables of such a .env
        folder = _ancestor_with_env_file(files)
    env_files = env_files_in(filter(None, (files[0].parent, folder)), folder or Path.cwd())
    return ProjectLocation(folder, files, env_files)


def run_compose_config(
    paths: Sequence[Path], *options: str, variables: Mapping[str, str] | None = None
) -> subprocess.CompletedProcess[str]:
    """Run `docker compose config`. ``variables`` override the environment's. Raises Unsupported."""
    variables, location = variables or {}, locate_project(paths)
    environment = {name: value for name, value in os.environ.items() if name not in variables}
    named = []
    if location.working_folder is None:
        named = [word for path in paths for word in ("--file", str(path))]
    else:
        environment["PWD"] = str(location.working_folder)
    with env_file_options(location.env_files, variables) as env_files:
        command = (*compose_command(), *env_files, *named, "config", *options, "--format", "json")
        return run_command(*command, cwd=location.working_folder, env=environment)


def describe_compose_error(stderr: str, written: str) -> str:
    """Return why `docker compose config` has failed on files with the text ``written``, without secrets."""
    lines = [line.strip() for line in safe_to_show(stderr, written).splitlines() if line.strip()]
    if len(lines) > 1 and HIDDEN in lines[-1]:  # the lines before a quoted value say what is wrong with it
        return " ".join(line for line in lines[-3:] if "level=warning" not in line)
    return last_line("\n".join(lines))


def read_env_files(files: Sequence[Path], variables: Mapping[str, str]) -> dict[str, str]:
    """Have Compose parse those env files that exist, and return their values. Raises Unsupported.

    The files can refer to the environment, and to ``variables``.
    """
    existing = [file for file in files if os.path.isfile(file)]
    if not existing:
        return {}
    with utf8_env_files(existing) as readable, env_file_options([], variables) as options:
        service = {"image": "probe", "env_file": [str(file).replace("$", "$$") for file in readable]}
        command = (*compose_command(), "--env-file", os.devnull, *options, "--file", "-", "config")
        probe = json.dumps({"name": "probe", "services": {"probe": service}})
        done = run_command(*command, "--format", "json", input=probe)
    if done.returncode:
        reason = describe_compose_error(done.stderr, "")
        raise Unsupported(f"Compose cannot read {', '.join(map(str, existing))}: {reason}")
    values = json.loads(done.stdout)["services"].get("probe", {}).get("environment", {})
    return {name: value.replace("$$", "$") for name, value in values.items() if value is not None}


def is_project_named_after_folder(paths: Sequence[Path]) -> bool:
    """Return whether a Compose project gets its name from its folder. Raises Unsupported.

    It does unless a file has the key `name`, or COMPOSE_PROJECT_NAME is set.
    """
    location = locate_project(paths)
    if _read_env_variable("COMPOSE_PROJECT_NAME", location.env_files):
        return False
    for file in location.compose_files:
        try:
            documents = list(yaml.compose_all(read_text_if_possible(file), yaml.SafeLoader))
        except yaml.YAMLError:  # Compose accepts more, such as an anchor that is defined twice
            return False
        for root in documents:
            if isinstance(root, yaml.MappingNode) and any(key.value == "name" for key, _ in root.value):
                return False
    return True


def _ancestor_with_env_file(files: tuple[Path, ...]) -> Path | None:
    """Find the ancestor folder whose .env file sets COMPOSE_FILE to exactly ``files``; None if none does."""
    for folder in files[0].parent.parents:
        is_users = read_text_if_possible(folder / ".env") and (folder / ".env").stat().st_uid == os.getuid()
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
    env_files = env_files_in([folder], folder)
    listed = _read_env_variable("COMPOSE_FILE", env_files)
    separator = _read_env_variable("COMPOSE_PATH_SEPARATOR", env_files) or os.pathsep
    return tuple(Path(os.path.abspath(folder / name)) for name in listed.split(separator) if name)


def _read_env_variable(name: str, env_files: Sequence[Path]) -> str:
    """Return a variable's value from the environment, or else from env files; "" if it is not set."""
    if name in os.environ:
        return os.environ[name]
    if not any(name in read_text_if_possible(file) for file in env_files):
        return ""
    return read_env_files(env_files, {}).get(name, "")


def read_text_if_possible(file: Path) -> str:
    """Return a file's text, or "" if it cannot be read. Reporting that error is left to Compose."""
    try:
        return decode_text(file.read_bytes(), strict=False) if file.is_file() else ""
    except OSError:
        return ""


def read_dockerfile(build: Mapping[str, Any]) -> str:
    """Return the text of a Dockerfile; "" if it is not on this machine."""
    return read_text_if_possible(Path(build.get("context", ""), build.get("dockerfile", "Dockerfile")))
