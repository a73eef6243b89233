"""Shows the progress of slow preparations before a run, such as building the kernel."""

import functools
import sys
from collections.abc import Callable
from dataclasses import dataclass

WIDTH = 30
REMEMBERED_LINES_MAX = 1000


def _to_stderr(text: str) -> None:
    print(text, file=sys.stderr)


@dataclass(frozen=True, slots=True)
class Progress:
    """The callbacks that show progress to the user.

    ``log`` prints a permanent line. ``status`` replaces the current status line, and "" erases it.
    """

    log: Callable[[str], None] = _to_stderr
    status: Callable[[str], None] = lambda _: None

    def show_bar(self, what: str, share: float) -> None:
        """Show a progress bar with the label ``what``. ``share`` is the completed fraction, from 0 to 1."""
        self.status(f"{what} [{'#' * round(share * WIDTH):{WIDTH}}] {share:.0%}")


def without_repeats(log: Callable[[str], None]) -> Callable[[str], None]:
    """Return a log that prints each line only once, although every run of a sweep gives it."""
    return functools.lru_cache(REMEMBERED_LINES_MAX)(log)
