"""Finds the version of an installed program by running it with --version."""

import os
import re
import tempfile
from pathlib import Path

from shoal.system.machine import timeouts

Version = tuple[int, ...]

SETTINGS = ("ETCD_", "NODE_OPTIONS")
"""Variables that the user may have set for another purpose, and that can make even --version fail."""


class ProgramVersionUnknown(Exception):
    """A program's version cannot be determined. The message names the program and the reason."""


class VersionTimedOut(ProgramVersionUnknown):
    """A program has not printed its version in time, perhaps only because the machine is slow."""


class NonNumericVersion(ProgramVersionUnknown):
    """Raised when a program reports a version such as "dev" instead of a version number."""


def read_program_version(program: Path | str, arguments: tuple[str, ...] = ("--version",)) -> Version:
    """Return the version of a program as numbers. Raises ProgramVersionUnknown."""
    return parse_version(read_program_version_text(program, arguments))


def read_program_version_text(program: Path | str, arguments: tuple[str, ...] = ("--version",)) -> str:
    """Run a program, and return the first version in its output. Raises ProgramVersionUnknown."""
    command_line = " ".join((str(program), *arguments))
    environment = {name: value for name, value in os.environ.items() if not name.startswith(SETTINGS)}
    try:
        # crun 1.21 makes its state directory even for --version, and fails without a place for it.
        with tempfile.TemporaryDirectory(prefix="shoal-version-") as runtime_directory:
            environment["XDG_RUNTIME_DIR"] = runtime_directory
            done = timeouts.run([program, *arguments], timeouts.Deadline(what=command_line), env=environment)
    except TimeoutError:
        raise VersionTimedOut(f"{command_line} did not end within {timeouts.HANG_S:g} s") from None
    except OSError as error:
        raise ProgramVersionUnknown(f"{program} does not start: {error.strerror}") from None
    if done.returncode:
        reason = done.stderr.strip().rpartition("\n")[2] or f"exit code {done.returncode}"
        raise ProgramVersionUnknown(f"{command_line} fails: {reason}")
    if (found := re.search(r"\d+(\.\d+)+", done.stdout)) is None:
        raise NonNumericVersion(f"{command_line} prints no version")
    return found[0]


def parse_version(text: str) -> Version:
    """Return the numbers of a version such as "19.03.1"."""
    return tuple(int(part) for part in text.split("."))


def format_version(version: Version) -> str:
    """Return a version as text, such as "3.5.16"."""
    return ".".join(map(str, version))
