"""Reads the table of projects, a TOML file with a section for each."""

from pathlib import Path
from typing import Literal

import msgspec

from tests.tools.projects.packages import NotPrepared


class Image(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """An image that a project names, and the packages from which it is assembled."""

    like: Literal[
        "python", "node", "postgres", "postgres-18", "redis", "mongo", "mailpit", "mailhog", "scratch"
    ]
    """The official image whose entrypoint and variables it has."""
    packages: tuple[str, ...] = ()
    """Packages of conda-forge, such as "python=3.9"."""
    variables: dict[str, str] = {}
    """Further variables of the official image that the project reads, such as PYTHON_VERSION."""
    fill: str = ""
    """A script that adds files below $ROOT. It runs on this machine, in a copy of the project's files."""


class Bug(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A change that is planted in a file of a project, and the findings that name its mistake."""

    file: str
    old: str
    """A text that occurs once in the file."""
    new: str
    kinds: tuple[str, ...]
    callee: str = ""
    """The server whose faults show the mistake."""

    def plant(self, checkout: Path) -> None:
        """Replace the old text with the new one. Raises NotPrepared."""
        file = checkout / self.file
        text = file.read_text() if file.is_file() else ""
        if (count := text.count(self.old)) != 1:
            raise NotPrepared(f"{self.file} must have the bug's old text once, but has it {count} times")
        file.write_text(text.replace(self.old, self.new))


class Project(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A public project at one commit."""

    repository: str
    """OWNER/NAME on GitHub."""
    commit: str
    command: tuple[str, ...]
    """The project's own test command."""
    folder: str = "."
    """The folder in which the command runs."""
    files: tuple[str, ...] = ()
    """The Compose files, as seen from ``folder``, if Compose does not find them by itself."""
    without: tuple[str, ...] = ()
    """The services that the project does not start for its tests. This needs ``files``."""
    variables: dict[str, str] = {}
    tools: tuple[str, ...] = ()
    """Packages of conda-forge that ``prepare`` and the command need on this machine."""
    prepare: str = ""
    """A script with the steps that the project orders before its tests."""
    images: dict[str, Image]
    bug: Bug


def read_table(file: Path) -> dict[str, Project]:
    """Return the projects by name. Raises OSError and msgspec.DecodeError."""
    return msgspec.toml.decode(file.read_bytes(), type=dict[str, Project])
