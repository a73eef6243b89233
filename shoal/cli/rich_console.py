"""Sets up the `rich` library's console, which prints tables and progress bars.

This is kept apart from terminal.py because the library is slow to import.
"""

import io
import sys
from typing import Any

from rich.console import Console
from rich.text import Text

from shoal.cli.terminal import SanitizedOutput, mark_escapes_trusted
from shoal.node.model.visible import escape_control_characters


class RichConsole(Console):
    """A rich Console that escapes control characters in text, but keeps rich's own escape sequences."""

    def __init__(self, *, width: int | None = None) -> None:
        file = _AnsiPassthroughWriter(sys.stdout) if isinstance(sys.stdout, SanitizedOutput) else sys.stdout
        # rich would make emoji of ":cd:" and ":ab:" in MAC and IPv6 addresses.
        super().__init__(file=file, width=width, highlight=False, markup=False, emoji=False)  # type: ignore[arg-type]

    def render_str(self, text: str, **settings: Any) -> Text:
        return super().render_str(escape_control_characters(text), **settings)


class _AnsiPassthroughWriter(io.TextIOBase):
    """A file object through which the rich library prints colours and cursor movements.

    Shoal normally escapes all control characters on stdout, to protect the terminal from untrusted text. This
    wrapper exempts rich's ANSI sequences from that escaping.
    """

    def __init__(self, terminal: SanitizedOutput) -> None:
        self._terminal = terminal

    def write(self, text: str) -> int:
        return self._terminal.write(mark_escapes_trusted(text))

    def flush(self) -> None:
        self._terminal.flush()

    def isatty(self) -> bool:
        return self._terminal.isatty()

    def fileno(self) -> int:
        return self._terminal.fileno()
