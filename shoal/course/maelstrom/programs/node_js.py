"""Finds Node.js, and rejects a version that is too old for the shim."""

import functools
import os
import re
import shutil
from pathlib import Path

from shoal.course.maelstrom.programs.launcher import StartError, StartTimedOut
from shoal.system.machine import timeouts
from shoal.system.machine.program_versions import (
    ProgramVersionUnknown,
    Version,
    VersionTimedOut,
    format_version,
    read_program_version,
)

OLDEST = (26,)
RESERVE_STEP_BYTES = 128 << 20
"""Rounding down to this leaves only V8's reservation, and gives each run the same limit."""
REMEDY = "get it from https://nodejs.org"
"""Most distributions have only an older version."""


def find(command: str = "node") -> str:
    """Return the path of a Node.js that can run programs. Raises StartError."""
    if (path := shutil.which(command)) is None:
        raise StartError(
            f"JavaScript needs Node.js {format_version(OLDEST)}, which is not installed: {REMEDY}"
        )
    require_supported_version(path)
    return path


def require_supported_version(path: str) -> Version:
    """Return the version of a Node.js. Raises StartError if it is too old or does not run."""
    try:
        version = read_program_version(path)
    except VersionTimedOut:
        raise StartTimedOut(f"{path} has not started in time: {timeouts.REMEDY}") from None
    except ProgramVersionUnknown as error:
        raise StartError(f"this machine's Node.js does not work ({error}): {REMEDY}") from None
    if version < OLDEST:
        raise StartError(
            f"this machine's Node.js is too old: {path} has version {format_version(version)}, "
            "and Shoal needs "
            f"{format_version(OLDEST)} or newer: {REMEDY}"
        )
    return version


@functools.cache
def reserved_bytes(path: str) -> int:
    """Return the memory that this Node.js reserves at its start, and that RLIMIT_DATA counts although unused.

    Node.js 26 reserves 512 MiB for compiled code in this way. Raises StartError.
    """
    command = [path, "--print", "require('fs').readFileSync('/proc/self/status', 'utf8')"]
    environment = {name: value for name, value in os.environ.items() if name != "NODE_OPTIONS"}
    try:
        done = timeouts.run(command, timeouts.Deadline(what=path), env=environment)
    except TimeoutError:
        raise StartTimedOut(f"{path} has not started in time: {timeouts.REMEDY}") from None
    if (found := re.search(r"^VmData:\s*(\d+) kB", done.stdout, re.MULTILINE)) is None:
        raise StartError(f"{path} cannot run a script: {done.stderr.strip()[-200:]}")
    return int(found[1]) * 1024 // RESERVE_STEP_BYTES * RESERVE_STEP_BYTES


def paths_to_mount(path: str) -> list[Path]:
    """Return the paths that a jail must mount for this Node.js; nvm and conda install it under $HOME."""
    libraries = Path(path).resolve().parent.parent / "lib"
    has_own = not libraries.is_relative_to("/usr") and any(libraries.glob("libnode.so*"))
    if has_own:
        return [Path(path), libraries]
    return [Path(path)]
