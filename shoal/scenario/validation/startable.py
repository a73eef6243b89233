"""Finds what would keep a scenario's containers from starting: their names, folders and programs."""

import re
from collections.abc import Iterator
from pathlib import Path

from shoal.node.model.ids import NAME_PATTERN
from shoal.node.text import TextDecodeError, check_script_encoding
from shoal.scenario.schema.declared import all_programs
from shoal.scenario.schema.model import RunStep, Scenario
from shoal.scenario.validation.problems import Key, Problem

HEAD_BYTES = 1024


def container_name_problems(scenario: Scenario) -> Iterator[Problem]:
    """Yield (path, message) for each container name that Docker rejects, unless its step is meant to fail."""
    names: dict[Key, str] = {("containers", name): name for name in scenario.containers}
    for number, step in enumerate(scenario.timeline):
        if isinstance(step, RunStep) and step.name and not step.fails:
            names["timeline", number, "name"] = step.name
    for key, name in names.items():
        if not re.fullmatch(f"/?{NAME_PATTERN}+", name):
            yield key, f'Docker refuses the name "{name}": use 2 or more letters, digits, "_", "." or "-"'


def folder_problems(scenario: Scenario, beside: Path) -> Iterator[Problem]:
    """Yield (path, message) for each `files` folder that is missing, or is outside the scenario's folder.

    ``beside`` is the folder that contains the scenario file. Folders outside it are rejected so that an
    untrusted scenario cannot mount the user's other files.
    """
    for key, program in all_programs(scenario):
        folder = (beside / program.files).resolve()
        if not folder.is_relative_to(beside.resolve()):
            yield (*key, "files"), f'"{program.files}" does not lie beside the scenario file: move it there'
        elif not folder.is_dir():
            yield (*key, "files"), f'there is no folder "{program.files}" beside the scenario file'


def script_encoding_problems(scenario: Scenario, beside: Path) -> Iterator[Problem]:
    """Yield each script in a command that is saved in an encoding which its interpreter cannot read."""
    for key, program in all_programs(scenario):
        if not program.files:
            continue
        for word in program.command:
            if word.endswith((".py", ".js", ".sh")):
                try:
                    path = beside / program.files / word.removeprefix("/app/")
                    if path.is_file():
                        with path.open("rb") as file:
                            check_script_encoding(file.read(HEAD_BYTES))
                except TextDecodeError as error:
                    yield (*key, "command"), f"{word}: {error}"
                except OSError:
                    continue  # the word is no file name, or the interpreter will tell the error
