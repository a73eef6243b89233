"""Builds a program with the compiler for its file extension."""

import atexit
import os
import re
import shutil
import tempfile
from collections.abc import Callable, Mapping
from contextlib import closing, suppress
from pathlib import Path

from shoal.course.maelstrom.programs.compiled import go, java, rust
from shoal.course.maelstrom.programs.compiled.builder import BuildError, CompilerRunner
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.programs.jails import program_folder_for_jail
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.node.text import TextDecodeError, check_utf8, decode_text

SOURCE_BYTES_MAX = 16 << 20
"""The encoding of a larger file is not checked."""
COMPILERS: Mapping[str, Callable[[CompilerRunner, Path], ProgramInvocation]] = {
    ".go": go.build,
    ".java": java.build,
    ".rs": rust.build,
}


class WrongEncoding(BuildError):
    """A source file is not in the encoding that its compiler reads."""


def build(program: Path, *, in_jail: bool, place: Path | None = None) -> ProgramInvocation:
    """Compile a Go, Java or Rust program into the empty folder ``place``, and return how to run it.

    If ``place`` is None, a temporary folder is used, and removed when Shoal exits. Raises BuildError for a
    mistake in the source code, and StartError for any other failure.
    """
    if place is None:
        place = Path(tempfile.mkdtemp(prefix="shoal-built-"))
        atexit.register(shutil.rmtree, place, ignore_errors=True)
    try:
        return _compile(program, place, in_jail=in_jail)
    except WrongEncoding as error:
        if program.suffix != ".java":  # Go and Rust define their source as UTF-8
            raise
        with tempfile.TemporaryDirectory(prefix="shoal-source-") as folder:
            try:
                copy = _copy_in_utf8(program.absolute(), Path(folder, "app"))
            except StartError, OSError:
                raise error from None
            return _compile(copy, place, in_jail=in_jail)


def _copy_in_utf8(program: Path, folder: Path) -> Path:
    """Copy a program's folder to ``folder``, and convert the source files to UTF-8.

    Return the path of the copied program. Raises StartError.
    """
    for source in program_folder_for_jail(program, folder, trusts=False).rglob(f"*{program.suffix}"):
        with suppress(TextDecodeError):  # the build names that file if it needs it
            source.write_text(decode_text(source.read_bytes()), "utf-8")
    return (folder / program.name).resolve(strict=True)


def _compile(program: Path, place: Path, *, in_jail: bool) -> ProgramInvocation:
    with closing(CompilerRunner(program, in_jail=in_jail)) as builder:
        try:
            return COMPILERS[program.suffix](builder, place)
        except BuildError as error:
            _check_encodings(builder.program, error.lines.replace(f"{builder.seen_source}/", ""))
            raise


def _check_encodings(program: Path, errors: str) -> None:
    """Raise WrongEncoding if the program, or a source file named in the compiler's ``errors``, is not UTF-8.

    This gives a clearer message than the compiler, which only reports unexpected characters.
    """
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
        except TextDecodeError as error:
            raise WrongEncoding(f"{Path(name)}: {error}") from None
        except OSError:  # the compiler's own message stands
            continue
