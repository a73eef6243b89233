"""Makes all output of `shoal` safe for the terminal, and masks the known secrets in it.

A name, an event or a log line can contain control characters that move the cursor, hide text or reverse its
direction. They are printed as \\u001b, so that JSON stays valid. The escape sequences of `shoal` itself pass
through: they are marked with a random token that is known only to this process.
"""

import io
import os
import sys
import time
from typing import Any, TextIO

import click

from shoal.node.model.visible import escape_control_characters
from shoal.system.masking.known import known_secrets

LOG_EVERY_S = 15.0
_OWN = f"<{os.urandom(8).hex()}>"
"""Stands for the escape character in our own escape sequences."""


class SanitizedOutput(io.TextIOWrapper):
    """A wrapper for stdout or stderr that escapes control characters, so that untrusted text is harmless."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream  # if it were garbage-collected, it would close the shared buffer
        # Always UTF-8: click does not use an ASCII stream.
        super().__init__(
            stream.buffer,
            encoding="utf-8",
            errors="backslashreplace",
            line_buffering=bool(stream.line_buffering),
        )

    def write(self, text: str) -> int:
        """Write text with its secrets masked and its control characters escaped.

        Shoal's own ANSI sequences, such as colours, carry a secret marker and are not escaped.
        """
        parts = map(known_secrets.mask_text, text.split(_OWN))
        return super().write("\x1b".join(map(escape_control_characters, parts)))


def sanitize_stdout_and_stderr() -> None:
    """Wrap sys.stdout and sys.stderr to escape control characters in all output, even tracebacks."""
    sys.stdout, sys.stderr = SanitizedOutput(sys.stdout), SanitizedOutput(sys.stderr)


def mark_escapes_trusted(text: str) -> str:
    """Mark the ANSI escape sequences in a text as trusted, so that Shoal's output filter lets them through.

    Never use this on untrusted input.
    """
    return text.replace("\r", "\x1b[G").replace("\x1b", _OWN)


def styled(text: str, **look: Any) -> str:
    """Colour a text, as click.style does. With NO_COLOR or without a terminal, it stays plain."""
    if not look or os.environ.get("NO_COLOR") or not _is_terminal(sys.stdout):
        return text
    before, after = click.style("\n", **look).split("\n")
    return mark_escapes_trusted(before) + text + mark_escapes_trusted(after)


def set_status_line(text: str, *, err: bool = True) -> None:
    """Overwrite the terminal's current line with ``text``; do nothing if the output is not a terminal.

    The text goes to stderr, or to stdout if ``err`` is false.
    """
    if _is_terminal(sys.stderr if err else sys.stdout):
        click.echo(mark_escapes_trusted("\r\x1b[K") + text, nl=False, err=err)


def print_progress(text: str) -> None:
    """Print a progress message on stderr. On a terminal, it overwrites the previous message."""
    if _is_terminal(sys.stderr):
        set_status_line(text)
    else:
        click.echo(text, err=True)


class StatusLine:
    """Shows the progress of a long task on stderr.

    On a terminal, one line is updated in place. In a file or pipe, new lines are printed instead, at least
    LOG_EVERY_S seconds apart.
    """

    def __init__(self) -> None:
        self._logged_at = time.monotonic()

    def __call__(self, text: str) -> None:
        """Show a new status. An empty text clears the line on a terminal."""
        if _is_terminal(sys.stderr):
            set_status_line(text)
        elif text and time.monotonic() - self._logged_at >= LOG_EVERY_S:
            self._logged_at = time.monotonic()
            click.echo(text, err=True)


def print_stderr_line(text: str) -> None:
    """Clear the terminal's status line, and print a permanent line on stderr."""
    set_status_line("")
    click.echo(text, err=True)


def _is_terminal(stream: object) -> bool:
    return isinstance(stream, SanitizedOutput) and stream.isatty()
