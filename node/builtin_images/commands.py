"""Runs short commands of this machine, such as apt-get and ldd, and returns what they print."""

import os
from collections.abc import Mapping
from pathlib import Path

from shoal.system.machine import timeouts

from ..errors import TimedOut, Unavailable

SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
REASON_CHARACTERS_MAX = 300


def output_of(
    *command: str | Path,
    folder: Path = Path("/"),
    variables: Mapping[str, str] | None = None,
    timeout_s: float = timeouts.HANG_S,
) -> str:
    """Run a command and return its stdout. Raises Unavailable with the reason from its stderr."""
    environment = {**os.environ, "PATH": SYSTEM_PATH, "LC_ALL": "C", **(variables or {})}
    try:
        deadline = timeouts.Deadline(timeout_s, str(command[0]))
        done = timeouts.run(command, deadline, cwd=folder, env=environment, encoding="utf-8")
    except TimeoutError:
        raise TimedOut(f"{command[0]} has not ended in time: {timeouts.REMEDY}") from None
    except OSError as error:
        raise Unavailable(f"{command[0]}: {(error.strerror or str(error)).lower()}") from None
    if done.returncode:
        lines = done.stderr.strip().splitlines()
        # apt's first error is the cause. Details and a summary follow it.
        causes = [line for line in lines if line.startswith("E: ")] or lines[-1:]
        reason = causes[0][:REASON_CHARACTERS_MAX] if causes else f"exit code {done.returncode}"
        raise Unavailable(f"{command[0]}: {reason}")
    return done.stdout
