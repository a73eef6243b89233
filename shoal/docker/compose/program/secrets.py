"""Finds the variables and secrets of a Compose project, so that reports can name them and mask them."""

import itertools
import json
import os
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from shoal.docker.compose.program.project_files import (
    locate_project,
    read_env_files,
    read_text_if_possible,
    run_compose_config,
)
from shoal.system.masking.known import known_secrets
from shoal.system.masking.rules import Source
from shoal.testbed.interface import Unsupported

SECRET_FILE_BYTES_MAX = 1 << 20
CONFIGURATION_BYTES_MAX = 64 << 10
MOUNTED_FILES_MAX = 200
"""How many configuration files are read of a mounted folder."""
CONFIGURATION_SUFFIXES = (
    ".acl", ".cfg", ".cnf", ".conf", ".config", ".env", ".ini", ".json", ".properties", ".sql", ".toml",
    ".xml", ".yaml", ".yml", "netrc", "pgpass",
)  # fmt: skip
_NAME_OF_A_NAME = re.compile(r"(.*_|PG)?(USER|USERNAME|DB|DATABASE|HOST)")
_IDENTIFIER = re.compile(r"[a-z][a-z_.]*")
_ASSIGNMENT = re.compile(r"""^(?:export +)?(\w+) *= *["']?([^\s"']+)""", re.MULTILINE)
_VARIABLE_REFERENCE = re.compile(r"\$(\{|[A-Z_]+\b)")


def learn_unparsed_env_files(paths: Sequence[Path]) -> None:
    """Add the values of a project's env files as they are written, before Compose reads those files.

    Compose's message about a missing quote or a stray "$" quotes the value.
    """
    for file in locate_project(paths).env_files:
        _learn_values_as_written(file, Source.AMBIENT)


def _learn_values_as_written(file: Path, source: Source) -> None:
    for name, value in _ASSIGNMENT.findall(read_text_if_possible(file)):
        if not (_VARIABLE_REFERENCE.search(value) or value.startswith("-----")):
            known_secrets.add_variables({f".env/{name}": value}, source)


def read_all_profiles(
    paths: Sequence[Path], chosen: Mapping[str, str], warn: Callable[[str], None]
) -> Mapping[str, Any] | None:
    """Return a project with all its profiles; None if it has no profile, or an invalid one."""
    written = locate_project(paths).read_compose_files()
    if "profiles" not in written:
        return None
    done = run_compose_config(paths, variables={**chosen, "COMPOSE_PROFILES": "*"})
    if done.returncode:
        known_secrets.add_written_secrets("compose", written)
        warn("reports do not mask the secret files of inactive profiles, because one of them is not valid")
        return None
    return dict(json.loads(done.stdout))


def learn_project_secrets(
    paths: Sequence[Path], model: Mapping[str, Any], chosen: Mapping[str, str], warn: Callable[[str], None]
) -> None:
    """Add the variables and secrets of a project to ``known_secrets``, and warn of any that stay unknown.

    ``model`` is what `docker compose config` has printed for the files or the folder in ``paths``, with the
    ``chosen`` values of a scenario's `variables`.
    """
    location = locate_project(paths)
    written = location.read_compose_files()
    known_secrets.add_public_names([*_public_names(model), *chosen.values()])
    variables: dict[str, str] = {}
    env_files = location.env_files
    if Path.cwd() / ".env" not in env_files:  # the user's tests may load it, even where Compose does not
        env_files = [Path.cwd() / ".env", *env_files]
    for file in env_files:
        try:
            of_file = read_env_files([file], {**variables, **chosen})
        except Unsupported:  # Compose's reason quotes the line, which may have a secret
            _learn_values_as_written(file, Source.PASSED_IN)
        else:
            known_secrets.add_variables(of_file, Source.PASSED_IN)
            variables |= of_file
    variables |= os.environ
    known_secrets.add_environment()
    used = os.environ.keys() & re.findall(r"\w+", written)
    known_secrets.add_variables({name: os.environ[name] for name in used}, Source.PASSED_IN)
    for name, secret in model.get("secrets", {}).items():
        if (variable := secret.get("environment")) in variables:
            known_secrets.add_variables({variable: variables[variable]}, Source.DECLARED)
        elif os.path.isfile(file_name := secret.get("file", "")):
            content = _read_secret_file(Path(file_name), warn)
            known_secrets.add_variables({f"secrets/{name}": content}, Source.DECLARED)
    for service, name, value in _service_variables(model):
        # A value that is not in the Compose file has come from an `env_file`, or from other variables.
        source = Source.AMBIENT if value in written else Source.PASSED_IN
        known_secrets.add_variables({f"{service}/{name}": value.replace("$$", "$")}, source)
    for origin, text in _commands_and_mounted_files(model):
        known_secrets.add_written_secrets(origin, text)


def _commands_and_mounted_files(model: Mapping[str, Any]) -> Iterator[tuple[str, str]]:
    """Yield a name and the text of each command and configuration file that a project gives its services."""
    for name, config in model.get("configs", {}).items():
        yield f"configs/{name}", config.get("content") or _read_start(Path(config.get("file", "")))
    for name, service in model["services"].items():
        commands = {
            "command": service.get("command"),
            "entrypoint": service.get("entrypoint"),
            "healthcheck": service.get("healthcheck", {}).get("test"),
        }
        for key, words in commands.items():
            if words:
                yield f"{name}/{key}", words if isinstance(words, str) else " ".join(map(str, words))
        for mount in service.get("volumes", ()):
            if mount.get("type") == "bind":
                for file in _configuration_files(Path(mount.get("source", ""))):
                    yield name + "/" + re.sub(r"[^\w.-]", "_", file.name), _read_start(file)


def _configuration_files(source: Path) -> list[Path]:
    """Return a mounted file, or the configuration files in a mounted folder or one level below."""
    if not os.path.isdir(source):
        return [source]
    entries = itertools.chain(source.glob("*"), source.glob("*/*"))
    named = (
        file
        for file in itertools.islice(entries, 50 * MOUNTED_FILES_MAX)
        if file.name.endswith(CONFIGURATION_SUFFIXES)
    )
    return sorted(named, key=lambda file: (len(file.parts), file))[:MOUNTED_FILES_MAX]


def _read_start(file: Path) -> str:
    """Return the start of a regular file; "" for anything else, and for a file that cannot be read."""
    if not os.path.isfile(file):
        return ""
    try:
        with file.open(errors="replace") as opened:
            return opened.read(CONFIGURATION_BYTES_MAX)
    except OSError:
        return ""


def _service_variables(model: Mapping[str, Any]) -> Iterator[tuple[str, str, str]]:
    """Yield (service, name, value) for each environment variable and build argument of a project."""
    for service_name, service in model["services"].items():
        for variables in (service.get("build", {}).get("args"), service.get("environment")):
            for name, value in (variables or {}).items():
                if value:
                    yield service_name, name, value


def _public_names(model: Mapping[str, Any]) -> Iterator[str]:
    """Yield the names of a project's parts, images, users and databases."""
    yield model.get("name", "")
    for section in ("services", "networks", "volumes"):
        yield from model.get(section, {})
    for service in model["services"].values():
        image = service.get("image", "")
        yield from (image, *image.rpartition("/"), *image.rpartition(":"), *re.split("[/:@]", image))
        yield from (service.get("container_name", ""), service.get("hostname", ""))
    for _, name, value in _service_variables(model):
        if _NAME_OF_A_NAME.fullmatch(name) and _IDENTIFIER.fullmatch(value):
            yield value


def _read_secret_file(file: Path, warn: Callable[[str], None]) -> str:
    try:
        with file.open("rb") as opened:
            content = opened.read(SECRET_FILE_BYTES_MAX)
            if opened.read(1):
                raise Unsupported(
                    f"the secret {file} has more than the {SECRET_FILE_BYTES_MAX >> 20} MiB that reports can "
                    "mask: shorten it, or mount it as a volume if it is not secret"
                )
    except OSError as error:
        warn(f"reports do not mask the secret {file}, because it cannot be read: {error.strerror}")
        return ""
    return content.decode(errors="surrogateescape").removeprefix("\ufeff")
