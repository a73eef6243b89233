"""Writes the lines that `shoal try` reads after a run of the tests."""

import contextlib
import json
import os
import time
from typing import Any, Dict

VARIABLE, LOG_FILE = "SHOAL_TRY_TESTS", "log"
"""The variable has a JSON list of the tests to run, which is empty for all tests."""
_PATH = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), LOG_FILE)


# The tests may replace these functions with mocks, and count their calls.
_open, _write, _close, _dumps, _read_clock = os.open, os.write, os.close, json.dumps, time.clock_gettime


def now() -> float:
    """Read the clock that the whole machine shares. Libraries that freeze the time leave this call alone."""
    return _read_clock(time.CLOCK_MONOTONIC)


def report(entry: Dict[str, Any]) -> None:
    """Append a line. If that fails, Shoal learns nothing, and the tests go on."""
    with contextlib.suppress(OSError):
        descriptor = _open(_PATH, os.O_WRONLY | os.O_APPEND)
        try:
            _write(descriptor, _dumps(entry).encode() + b"\n")
        finally:
            _close(descriptor)
