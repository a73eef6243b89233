"""Builds a program with the compiler for its file extension."""

from __future__ import annotations

import atexit
import os
import re
import shutil
import tempfile
from collections.abc import Callable, Mapping
from contextlib import closing
from pathlib import Path

from shoal.maelstrom.programs.choice import Choice
from shoal.maelstrom.programs.compiled import go, java, rust
from shoal.maelstrom.programs.compiled.builder import Builder, BuildError
from shoal.node.text import NotText, check_utf8

SOURCE_BYTES_MAX = 16 << 20
"""The encoding of a larger file is not checked."""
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
        try:
            return COMPILERS[program.suffix](builder, place)
        except BuildError as error:
            _check_encodings(builder.program, error.lines.replace(f"{builder.seen_source}/", ""))
            raise


def _check_encodings(program: Path, errors: str) -> None:
    """Raise BuildError for a source in the wrong encoding, which compilers report as stray characters."""
    folder = program.parent.resolve()
    named = re.findall(rf"[\w./-]+{re.escape(program.suffix)}\b", errors)
    for name in dict.fromkeys((program.name, *named)):
        try:
            source = Path(os.path.realpath(folder / name))
            if (
                source.is_relative_to(folder)
                and source.is_file()
                and source.stat().st_size <= SOURCE_BYTES_MAX
            ):
                check_utf8(source.read_bytes(), allows_bom=program.suffix != ".java")
        except NotText as error:
            raise BuildError(f"{Path(name)}: {error}") from None
        except OSError:  # the compiler's own message stands
            continue
