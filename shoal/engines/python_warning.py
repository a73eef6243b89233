"""Warns before a scenario plays, if its Python programs would get Shoal's packages."""

import functools
import sys
import warnings
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any

import msgspec

from shoal.node.runtime import catalogue
from shoal.scenario.files.node_settings import has_internet
from shoal.scenario.schema.declared import all_programs, is_python
from shoal.scenario.schema.model import Scenario
from shoal.scenario.schema.variables import variable_values_for_seed
from shoal.system.advice import borrowed_packages
lazy from shoal.cluster.record import load
lazy from shoal.docker.compose.program.builds import needs_of_build
lazy from shoal.docker.compose.program.project_files import run_compose_config

CACHED_MAX = 256


def warn_in_command(
    scenario: Scenario, file: Path, cluster: str | None = None, *, prefers_originals: bool = False
) -> None:
    """Print the warning, if any, of a command that plays ``file``. It may use a running ``cluster``.

    With ``prefers_originals``, the name `python` means Docker Hub's image while there is a registry.
    """
    remedy = borrowed_packages.OPTION
    if scenario.settings.get("python") or borrowed_packages.is_example(file):
        return
    if cluster:
        if (record := load(cluster)) is None or record.nodes[0].config.python:
            return
        remedy = borrowed_packages.remedy_for_cluster(cluster)
    if (programs := _python_programs(scenario, prefers_originals)) is not None:
        users_environment = borrowed_packages.find_users_environment([file.parent])
        if warning := borrowed_packages.describe_borrowed_packages(*programs, remedy, users_environment):
            print(f"Warning: {warning}", file=sys.stderr)


class ScriptWarner:
    """Warns a script or a test, which has no --python. Any environment but Shoal's own is the user's."""

    def __init__(self, settings: Mapping[str, str]) -> None:
        self._is_needed = not settings.get("python") and borrowed_packages.is_environment_made_for_shoal()
        self._has_python = False

    def look_at(self, part: Scenario) -> None:
        """Warn of a whole scenario, or of one more step of a script. Its paths must be absolute."""
        if not self._is_needed:
            return
        if (programs := _python_programs(part, prefers_originals=False)) is not None:
            self._has_python = True
            self.look_at_command(programs[0])
            for source in programs[1]:
                _warn_of_source(source)
        elif self._has_python:
            self.look_at_command(_commands_of(part))

    def look_at_command(self, words: Iterable[str]) -> None:
        """Warn of a command, if the script has started a container with Shoal's Python."""
        if self._has_python:
            _show_once(borrowed_packages.describe_borrowed_packages(words, (), borrowed_packages.SETTING))


@functools.lru_cache(CACHED_MAX)  # every seed of a test runs the same folders
def _warn_of_source(source: Path) -> None:
    _show_once(borrowed_packages.describe_borrowed_packages((), [source], borrowed_packages.SETTING))


@functools.lru_cache(CACHED_MAX)
def _show_once(warning: str) -> None:
    """Show a warning, also in the summary of pytest. Filters are left out, so that it fails no test."""
    if warning:
        warnings.showwarning(UserWarning(warning), UserWarning, "shoal", 0)


def _python_programs(scenario: Scenario, prefers_originals: bool) -> tuple[list[str], list[Path]] | None:
    """Return the commands and folders that the image python may run; None if nothing has that image."""
    programs = [program for _, program in all_programs(scenario) if is_python(program)]
    services = list(_python_services(scenario, prefers_originals)) if scenario.compose else []
    if not (programs or services):
        return None
    sources = [Path(program.files) for program in programs if program.files]
    for service in services:
        sources += [Path(each["source"]) for each in service.get("volumes", ()) if each["type"] == "bind"]
        if "build" in service:
            sources.append(Path(service["build"]["context"]))
    return [*_commands_of(scenario), *_texts_in(services)], sources


def _commands_of(scenario: Scenario) -> list[str]:
    """Return all texts of a scenario. Steps, workloads and checks each have commands."""
    return list(_texts_in(msgspec.to_builtins(scenario, enc_hook=str)))


def _python_services(scenario: Scenario, prefers_originals: bool) -> Iterator[Mapping[str, Any]]:
    """Yield the Compose services that run the image python, or are built from it."""
    variables = variable_values_for_seed(scenario, 0)
    config = run_compose_config(scenario.compose_files, variables=variables)
    if config.returncode:
        return  # the run reports that
    for service in msgspec.json.decode(config.stdout)["services"].values():
        is_built = "build" in service
        images = needs_of_build(service["build"]).bases if is_built else [service.get("image", "")]
        names = [f"python:{catalogue.TAG}"]
        if not (has_internet() and (is_built or prefers_originals)):
            names += ["python", "python:latest"]
        if any(image.removeprefix("docker.io/").removeprefix("library/") in names for image in images):
            yield service


def _texts_in(value: object) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, dict | list | tuple):
        items = value.values() if isinstance(value, dict) else value
        for item in items:
            yield from _texts_in(item)
