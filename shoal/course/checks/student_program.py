"""Chooses how a student's program runs, and with which limits."""

import sys
from pathlib import Path

from shoal.course.lab import LabError
from shoal.course.maelstrom.programs import javascript
from shoal.course.maelstrom.programs.choose import ProgramInvocation, find_interpreter
from shoal.course.maelstrom.programs.compiled.languages import COMPILERS, build
from shoal.course.maelstrom.settings import Limits
from shoal.engines.simulator.kernel.fork_server import get_or_start_fork_server
from shoal.system.advice.suggestions import suggested_command

LIMITS = Limits(memory_bytes=512 << 20, processes=64, cpu_s=60, timeout_s=10.0)


def prepare_program_invocation(program: Path, place: Path | None = None) -> ProgramInvocation:
    """Choose how to run a student's program, by its file extension. Raises StartError, BuildError.

    The shebang is ignored, because a student must not choose what starts outside the jail. Go, Java and Rust
    are compiled into the empty folder ``place``; by default, into a temporary folder that is removed when
    Shoal exits.
    """
    if program.suffix in COMPILERS:
        return build(program, in_jail=jail_limits() is not None, place=place)
    command = (str(program.absolute()),)
    if program.suffix == ".py":
        return ProgramInvocation("python", sys.executable, command)
    if program.suffix == ".js":
        return javascript.invocation(find_interpreter("", "javascript"), command)
    return ProgramInvocation("", "", command)


def jail_limits() -> Limits | None:
    """Return the limits for a student's program; None if this machine cannot create jails."""
    return None if "files" in get_or_start_fork_server(sys.executable).missing else LIMITS


def require_jails() -> None:
    """Raise LabError if this machine cannot create jails. A lab's folder can be anybody's submission."""
    missing = get_or_start_fork_server(sys.executable).missing
    if "files" in missing:
        raise LabError(
            f"this machine does not allow jails ({missing['files']}), so a submission could reach your "
            f'{", ".join(missing)}: grade on another one, or add --trust to "{suggested_command("grade")}"'
        )
