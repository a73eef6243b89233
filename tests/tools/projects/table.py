"""Reads the table of projects, a TOML file with a section for each."""

from __future__ import annotations

from pathlib import Path
from typing import Literal

import msgspec


class Image(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """An image that a project names, and the packages from which it is assembled."""

    like: Literal["python", "node", "postgres", "postgres-18", "redis", "mongo", "mailpit", "mailhog", "scratch"]
    """The official image whose entrypoint and variables it has."""
    packages: tuple[str, ...] = ()
    """Packages of conda-forge, such as "python=3.9"."""
    fill: str = ""
    """A script that adds files below $ROOT. It runs on this machine, in a copy of the project's files."""


class Bug(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A few lines that are planted in a file of a project, and the findings that name their mistake."""

    file: str
    after_line: int | None = None
    """The line after which they are inserted; by default the last one."""
    text: str
    kinds: tuple[str, ...]
    callee: str = ""
    """The server whose faults show the mistake."""

    def plant(self, checkout: Path) -> None:
        """Insert the lines."""
        lines = (checkout / self.file).read_text().splitlines()
        place = len(lines) if self.after_line is None else self.after_line
        lines[place:place] = self.text.splitlines()
        (checkout / self.file).write_text("".join(f"{line}\n" for line in lines))


class Project(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A public project at one commit."""

    repository: str
    """OWNER/NAME on GitHub."""
    commit: str
    style: Literal["host", "in-process", "exec", "service"]
    """Where its tests run; see the README."""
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
