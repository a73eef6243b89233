"""Tells the user about long work before a run."""

from __future__ import annotations

import sys
from collections.abc import Callable
from dataclasses import dataclass

WIDTH = 30


def _to_stderr(text: str) -> None:
    print(text, file=sys.stderr)


@dataclass(frozen=True, slots=True)
class Progress:
    """``log`` gets whole lines. ``status`` gets a line that replaces the one before it; "" erases it."""

    log: Callable[[str], None] = _to_stderr
    status: Callable[[str], None] = lambda _: None

    def bar(self, what: str, share: float) -> None:
        """Show how much of some work is done, from 0 to 1."""
        self.status(f"{what} [{'#' * round(share * WIDTH):{WIDTH}}] {share:.0%}")
