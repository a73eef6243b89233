"""The registry of stub programs, with functions to look them up and run them. applets.py registers them."""

from collections.abc import Mapping

from .files import NoSpaceLeftError
from .options import UnsupportedUsage
from .process import Process, Program
from .resolve import NameNotResolved

PROGRAMS: dict[str, Program] = {}


def find(name: str, own: Mapping[str, Program]) -> Program | None:
    """Return the stub program for a command such as "ping" or "/bin/ping", or None if there is none.

    ``own`` holds the container's additional programs by name, which take precedence. A program that is
    registered under a path, such as "/whoami", is found only by that path.
    """
    short = name.rpartition("/")[2]
    return own.get(short) or PROGRAMS.get(name) or PROGRAMS.get(short)


def find_program_or_report_missing(name: str, process: Process) -> Program | None:
    """Return the stub program that implements a command, or None if there is no such stub.

    A missing stub is also reported as a feature that Shoal does not emulate.
    """
    program = find(name, process.userland.programs)
    if program is None:
        process.userland.report_missing_program(name, process.working_directory)
    return program


async def run_stub_program(program: Program, process: Process) -> int:
    """Run a program and return its exit code. Common exceptions become error messages on stderr."""
    name = process.arguments[0].rpartition("/")[2]
    try:
        code = await program(process)
        await process.stdout.drain()
        return code
    except UnsupportedUsage as refusal:
        return refusal.print_error(process, name)
    except NameNotResolved as error:
        return process.fail(f"{name}: bad address '{error}'")
    except NoSpaceLeftError:
        return process.fail(f"{name}: write error: No space left on device")
    except OSError as error:
        return process.fail(f"{name}: {error.strerror or error or 'timed out'}")
