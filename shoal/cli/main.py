"""The entry point of the `shoal` command. It prints `shoal --help` without importing click."""

import atexit
import gc
import os
import sys

from shoal.cli.lazy_imports import is_brief, make_imports_lazy
from shoal.cli.overview import COLUMNS, COMMANDS, SECTIONS, help_text
lazy from shoal.cli.group import run, shoal

__all__ = ["COMMANDS", "SECTIONS", "main", "shoal"]


def main() -> None:
    """Run the `shoal` command line, and exit. Expected errors are printed without a traceback."""
    if sys.argv[1:] in (["--help"], ["-h"]) and _print_help():
        sys.exit(0)
    gc.set_threshold(100_000)  # imports and simulated worlds make many objects, and hardly any garbage
    atexit.register(gc.freeze)  # or Python searches all modules for garbage, several times, as it exits
    if is_brief(sys.argv[1:]):
        make_imports_lazy()
    run()


def _print_help() -> bool:
    """Try to print `shoal --help` without the slow import of click, and return whether that worked.

    It fails if the terminal is narrow, stdout is closed, or the program was started under another name. The
    caller must then let click print the help.
    """
    program = os.path.basename(sys.argv[0])
    if program == "__main__.py":
        program = "python -m shoal"
    elif program != "shoal":
        return False
    if _terminal_width() < COLUMNS:
        return False
    try:
        os.write(1, help_text(program).encode())  # less than PIPE_BUF, so it is written whole
    except OSError:
        return False
    return True


def _terminal_width() -> int:
    """Return the terminal's width, or 0 if COLUMNS is invalid. This avoids the slow import of shutil."""
    if given := os.environ.get("COLUMNS"):
        return int(given) if given.isdecimal() else 0
    return (os.get_terminal_size(1).columns if os.isatty(1) else 0) or COLUMNS
