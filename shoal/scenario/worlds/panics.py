"""Recognizes the report that a language's runtime prints when a panic ends a program."""

from __future__ import annotations

from collections.abc import Sequence


def find_panic(lines: Sequence[tuple[float, str]], exit_code: int, exited_at: float) -> str:
    """Return the error line of the report with which a program ended, or "" if there is no report.

    ``lines`` holds the program's last output as (time, text) pairs.
    """
    if exit_code == 2 and lines and lines[-1][1].startswith("panic: "):
        return lines[-1][1]
    return ""
