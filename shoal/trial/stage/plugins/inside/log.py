"""Writes the lines that `shoal try` reads after a run of the tests."""

import contextlib
import json
import os
import time
from typing import Any, Dict

VARIABLE, LOG_FILE = "SHOAL_TRY_TESTS", "log"
"""The variable has a JSON list of the tests to run, which is empty for all tests."""
_PATH = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), LOG_FILE)


def now() -> float:
    """Read the clock that the whole machine shares. Libraries that freeze the time leave this call alone."""
    return time.clock_gettime(time.CLOCK_MONOTONIC)


def report(entry: Dict[str, Any]) -> None:
    """Append a line. If that fails, Shoal learns nothing, and the tests go on."""
    with contextlib.suppress(OSError), open(_PATH, "ab", buffering=0) as file:
        file.write(json.dumps(entry).encode() + b"\n")
