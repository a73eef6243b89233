"""Runs short commands of this machine, such as apt-get and ldd, and returns what they print."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Mapping
from pathlib import Path

from ...errors import Unavailable

SYSTEM_PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
REASON_CHARACTERS_MAX = 300


def output_of(
    *command: str | Path,
    folder: Path = Path("/"),
    variables: Mapping[str, str] | None = None,
    timeout_s: float = 20,
) -> str:
    """Run a command and return its stdout. Raises Unavailable with the last line of its stderr."""
    environment = {**os.environ, "PATH": SYSTEM_PATH, "LC_ALL": "C", **(variables or {})}
    try:
        done = subprocess.run(  # noqa: S603 - no shell, and programs of the system or of the user
            command,
            cwd=folder,
            env=environment,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            encoding="utf-8",
            errors="replace",
            timeout=timeout_s,
            check=False,
        )
    except OSError as error:
        raise Unavailable(f"{command[0]}: {(error.strerror or str(error)).lower()}") from None
    except subprocess.TimeoutExpired:
        raise Unavailable(f"{command[0]} has not ended after {timeout_s:.0f} seconds") from None
    if done.returncode:
        lines = done.stderr.strip().splitlines()
        reason = lines[-1][:REASON_CHARACTERS_MAX] if lines else f"exit code {done.returncode}"
        raise Unavailable(f"{command[0]}: {reason}")
    return done.stdout
