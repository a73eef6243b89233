"""Tells which programs of a submission can be its answer. Students leave old attempts and binaries behind."""

from collections.abc import Iterator, Mapping
from pathlib import Path

from shoal.course.checks.student_program import prepare_program_invocation
from shoal.course.maelstrom.programs.compiled.languages import COMPILERS
from shoal.course.maelstrom.programs.invocation import ProgramInvocation
from shoal.course.maelstrom.programs.launcher import StartError
from shoal.course.students import EXECUTABLE, PROGRAMS

COMPILER_MARKS = {"main.go": b"\xff Go buildinf:", "main.rs": b"/rustc/"}
"""What a compiler writes into each executable, by the source file that it turns into a file "main"."""


def prepare_programs(
    files: Mapping[str, bytes], folder: Path, builds: Path | None = None
) -> Iterator[tuple[str, ProgramInvocation | StartError]]:
    """Yield the name of each program, with the way to run it, or the reason why it was not built.

    ``folder`` has the ``files``. Source comes first, and an executable is left out if it is an earlier build
    of source that Shoal has built. Builds go below ``builds``, if that is given. Raises StartError.
    """
    is_leftover = False
    for name in PROGRAMS:
        if name not in files or (name == EXECUTABLE and is_leftover):
            continue
        if builds:
            (builds / name).mkdir()
        try:
            invocation = prepare_program_invocation(folder / name, builds / name if builds else None)
        except StartError as error:
            if Path(name).suffix not in COMPILERS and len(files.keys() & PROGRAMS) == 1:
                raise
            yield name, error
        else:
            is_leftover |= name in COMPILER_MARKS and COMPILER_MARKS[name] in files.get(EXECUTABLE, b"")
            yield name, invocation
