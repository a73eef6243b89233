"""Runs `shoal` in a new process, and finds out which modules it loads."""

import os
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

SCRIPT = str(Path(sys.executable).with_name("shoal"))
HEAVY = (
    *("aetcd", "aiohttp", "cryptography", "matplotlib", "numpy", "re2", "rich", "scipy", "structlog", "yaml"),
    *("shoal.engines", "shoal.runs", "shoal.node.agent", "shoal.node.state", "shoal.testbed.interface"),
    "google.protobuf.internal.python_message",
)
"""What no everyday command needs."""


class Started(NamedTuple):
    code: int
    text: str
    modules: set[str]


def run_shoal(*words: str, **variables: str) -> Started:
    """Return the exit code of the command, all that it prints, and its modules."""
    done = subprocess.run(
        [sys.executable, "-X", "importtime", SCRIPT, *words],
        env=os.environ | variables,
        capture_output=True,
        text=True,
    )
    lines = done.stderr.splitlines(keepends=True)
    modules = {line.rpartition("|")[2].strip() for line in lines if line.startswith("import time:")}
    errors = "".join(line for line in lines if not line.startswith("import time:"))
    return Started(done.returncode, done.stdout + errors, modules)


def loaded_among(modules: set[str], packages: tuple[str, ...]) -> list[str]:
    """Return the packages of which a module is loaded."""
    return [name for name in packages if any(f"{module}.".startswith(f"{name}.") for module in modules)]
