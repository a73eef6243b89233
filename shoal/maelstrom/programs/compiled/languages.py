"""Builds a program with the compiler for its file extension."""

from __future__ import annotations

import atexit
import shutil
import tempfile
from collections.abc import Callable, Mapping
from contextlib import closing
from pathlib import Path

from shoal.maelstrom.programs.choice import Choice
from shoal.maelstrom.programs.compiled import go, java, rust
from shoal.maelstrom.programs.compiled.builder import Builder

COMPILERS: Mapping[str, Callable[[Builder, Path], Choice]] = {
    ".go": go.build,
    ".java": java.build,
    ".rs": rust.build,
}


def build(program: Path, *, in_jail: bool, place: Path | None = None) -> Choice:
    """Build a program into the empty folder ``place``; by default, into one that lasts until exit.

    Raises BuildError for a mistake in the source, and NoStart for other trouble.
    """
    if place is None:
        place = Path(tempfile.mkdtemp(prefix="shoal-built-"))
        atexit.register(shutil.rmtree, place, ignore_errors=True)
    with closing(Builder(program, in_jail=in_jail)) as builder:
        return COMPILERS[program.suffix](builder, place)
