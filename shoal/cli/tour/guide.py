"""Prints the titles, commands and results of the guided tour, and counts its checks."""

import re
import shutil
import textwrap
import time
from collections.abc import Callable
from typing import Any

import click

from shoal.cli.terminal import set_status_line, styled
from shoal.cli.trace_text import wrap_to_width
from shoal.cluster.processes import find_cluster_processes
from shoal.cluster.record import Cluster, cluster_directory_path
from shoal.docker.api.client import EngineClient
from shoal.system.advice.suggestions import suggested_command
from shoal.system.machine import timeouts

POLL_S = 0.05
INDENT = 4
"""The indentation of command output and of continuation lines, in columns."""
QUESTION = "-- press any key to continue, q to quit --"
PING_SUMMARY = "packet loss"
"""Matches the line of ping's output that says whether there was an answer."""


class TourEnded(Exception):
    """The user has quit the guided tour early by pressing q."""


class Tour:
    """Presents the guided tour of `shoal demo`: prints its text, and records which of its checks passed.

    With ``step``, it waits for a key press before each part of the tour, and whenever the screen is full.
    Without it, only the key lines of each output are shown, unless a check fails.
    """

    def __init__(self, parts: int = 0, *, step: bool = False) -> None:
        self.checks: list[tuple[str, bool]] = []
        self.cluster: Cluster | None = None
        self._columns, self._rows = shutil.get_terminal_size()
        self._step = step
        self._parts = parts
        self._part = 0
        self._heading = ""
        self._printed = 0
        """Lines printed since the last key press."""
        self._outputs: list[str] = []
        """All lines of output since the last heading."""
        self._has_hidden_lines = False

    # -- output -----------------------------------------------------------------------------------

    def print_message(self, text: str) -> None:
        """Print a message, wrapped to the terminal."""
        self._print_paged(self._wrap_text(text, 0))

    def print_title(self, title: str, *commands: str) -> None:
        """Print a heading of the tour, and the commands being demonstrated, such as "$ shoal drops"."""
        self._outputs, self._has_hidden_lines = [], False
        self._print_paged([""])
        self._print_paged(self._wrap_text(self._heading + title, len(self._heading)), bold=True)
        self._heading = ""
        for command in commands:
            self.print_command(command)

    def print_command(self, command: str) -> None:
        """Print a command, on several lines if it is long."""
        lines = self._wrap_text(f"  {command}", INDENT + 2, spare=len(" \\"))
        self._print_paged([f"{line} \\" for line in lines[:-1]] + lines[-1:], fg="cyan")

    def format_shoal_command(self, words: str) -> str:
        """Return the command line "$ shoal WORDS" for display, addressed to the demo cluster."""
        assert self.cluster is not None, "the cluster is up during the tour"
        return f"$ {suggested_command(words, self.cluster.name)}"

    def print_output(self, text: str, key_lines: str = "") -> None:
        """Print output of a command, indented.

        Without ``step``, print only the lines that match the pattern ``key_lines``, or all if none does.
        """
        lines = text.rstrip().splitlines()
        self._outputs += lines
        if (
            key_lines
            and not self._step
            and (chosen := [line for line in lines if re.search(key_lines, line)])
        ):
            self._has_hidden_lines |= chosen != lines
            lines = [line.strip() for line in chosen]
        self._print_indented(lines)

    def print_detail(self, text: str) -> None:
        """Print output that has no key lines: only with ``step``, or later if a check fails."""
        if self._step:
            self.print_output(text)
        else:
            self._outputs += text.rstrip().splitlines()
            self._has_hidden_lines = True

    def _print_indented(self, lines: list[str]) -> None:
        for whole in lines:
            self._print_paged([" " * INDENT + line for line in wrap_to_width(whole, self._columns - INDENT)])

    def report_check_result(self, text: str, held: bool, note: str = "") -> bool:
        """Record and print the result of a check. Return ``held``, which says whether the check passed."""
        self.checks.append((text, held))
        first, *more = self._wrap_text(f"  [ok] {text}" + (f" ({note})" if note else ""), len("  [ok] "))
        mark = styled("ok", fg="green") if held else styled("NO", fg="red", bold=True)
        self._print_paged([first.replace("ok", mark, 1), *more])
        if not held and self._has_hidden_lines:
            self.print_message("  The whole output of these commands:")
            self._print_indented(self._outputs)
            self._outputs, self._has_hidden_lines = [], False
        return held

    def _wrap_text(self, text: str, indent: int, spare: int = 0) -> list[str]:
        """Wrap text to the width of the terminal without splitting words."""
        width = self._columns - spare
        behind = " " * indent
        return textwrap.wrap(
            text, width, subsequent_indent=behind, break_long_words=False, break_on_hyphens=False
        )

    def _print_paged(self, lines: list[str], **style: Any) -> None:
        for line in lines:
            if self._step and self._printed >= self._rows - 1:
                self._wait_for_key()
            click.echo(styled(line, **style))
            self._printed += 1

    def _wait_for_key(self) -> None:
        """Wait for a key press. Raises TourEnded if it is q."""
        click.echo(styled(QUESTION, reverse=True), nl=False)
        key = click.getchar()
        set_status_line("", err=False)
        self._printed = 0
        if key in ("q", "Q"):
            self._step = False
            raise TourEnded

    # -- actions ----------------------------------------------------------------------------------

    def play_scene(self, play: Callable[[Tour], None]) -> None:
        """Play the next part of the tour. Raises TourEnded."""
        self._part += 1
        self._heading = f"{self._part}/{self._parts}  "
        if self._step:
            self._wait_for_key()
        play(self)

    def engine_client(self, node: str) -> EngineClient:
        """Return a client of a node's Engine API."""
        assert self.cluster is not None, "the cluster is up during the tour"
        return EngineClient(self.cluster.node_by_name(node).config.socket_path, timeouts.HANG_S)

    def wait_until(self, condition: Callable[[], bool]) -> float | None:
        """Wait for a condition; return how many seconds it took, or None after the timeout."""
        begun, deadline = time.monotonic(), timeouts.Deadline(what="the hosts")
        while not deadline.is_over():
            if condition():
                return time.monotonic() - begun
            time.sleep(POLL_S)
        return None

    def retry_until_success(
        self, command: Callable[[], tuple[int, str]], wanted: str = ""
    ) -> tuple[int, str]:
        """Retry a command until it exits with 0 and its output contains ``wanted``, or until a timeout.

        Return the last exit code and output. Retries are needed because programs such as ping can time out on
        a slow machine.
        """
        results: list[tuple[int, str]] = []

        def succeeds() -> bool:
            results[:] = [command()]
            return results[0][0] == 0 and wanted in results[0][1]

        self.wait_until(succeeds)
        return results[0]

    def is_cleaned_up(self, name: str) -> bool:
        """Return whether no process and no directory of a cluster is left."""
        directory = cluster_directory_path(name)
        return not directory.exists() and not list(find_cluster_processes(directory))
