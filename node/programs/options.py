"""Parses the command lines of stub programs. An unsupported option is an error, never ignored."""

import getopt
import re
from dataclasses import dataclass

from .process import Process

REFUSED_CODE = 2
REAL_ONES = "real programs run under `shoal up`, on machines that allow it"


class UnsupportedUsage(Exception):
    """A stub program does not support an option or argument; the exception's text names it."""

    def error_message(self, program: str) -> str:
        """Return the error message that ``program`` prints."""
        return f"{program}: {self} is not known to this stub of {program}: {REAL_ONES}"

    def print_error(self, process: Process, program: str) -> int:
        """Print this usage error on stderr, and return the exit code that the stub program should use.

        Unless the error is just a missing argument, it is also reported as a feature that Shoal does not
        emulate.
        """
        if not isinstance(self, MissingArgument):
            process.userland.report_gap(program, str(self))
        return process.fail(self.error_message(program), REFUSED_CODE)


class MissingArgument(UnsupportedUsage):
    """A required argument is missing from the command line."""

    def error_message(self, program: str) -> str:
        """Return the error message that ``program`` prints."""
        return (
            f"{program}: an argument is missing: "
            f'the page "Simulation" of the manual shows what this small {program} knows'
        )


class WrongUsage(UnsupportedUsage):
    """A command line is invalid even for the real program that a stub imitates.

    The exception's text is the error message that the real program would print.
    """

    def print_error(self, process: Process, program: str) -> int:
        """Print the error and return the exit code."""
        return process.fail(f"{program}: {self}")


@dataclass(frozen=True, slots=True)
class ParsedArguments:
    """A parsed command line: options in ``given``, positional arguments in ``words``."""

    given: dict[str, str]
    words: tuple[str, ...]

    def __contains__(self, option: str) -> bool:
        return option in self.given

    def number(self, option: str, default: float, most: float = 1e9) -> float:
        """Return an option's value as a number from 0 to ``most``. Raises UnsupportedUsage."""
        text = self.given.get(option, str(default))
        if not re.fullmatch(r"\d{1,12}(\.\d{1,9})?", text) or float(text) > most:
            raise UnsupportedUsage(f"{option} {text}")
        return float(text)

    def integer_option(self, option: str, default: int, most: int = 1_000_000_000) -> int:
        """Return an option's value as an integer from 0 to ``most``. Raises UnsupportedUsage."""
        return whole(self.given.get(option, str(default)), most, option)


def whole(text: str, most: int, what: str) -> int:
    """Parse a command-line argument as an integer between 0 and ``most``.

    Raises UnsupportedUsage for any other text. ``what`` is the argument's name in the error message.
    """
    if not re.fullmatch(r"[0-9]{1,12}", text) or int(text) > most:
        raise UnsupportedUsage(f"{what} {text}")
    return int(text)


def read(
    process: Process, known: str = "", least: int = 0, most: int = 1_000, *, until_word: bool = False
) -> ParsedArguments:
    """Parse a stub program's command line into options and positional arguments. Raises UnsupportedUsage.

    ``known`` lists the supported options in getopt(3) syntax. The number of positional arguments must be
    between ``least`` and ``most``. If ``until_word`` is set, options are recognized only before the first
    positional argument.
    """
    reading = getopt.getopt if until_word else getopt.gnu_getopt
    try:
        given, words = reading(list(process.arguments[1:]), known)
    except getopt.GetoptError as error:
        option = f"-{error.opt}" if len(error.opt) == 1 else f"--{error.opt}"
        raise UnsupportedUsage(f"{option} without a value" if "argument" in error.msg else option) from None
    if len(words) > most:
        raise UnsupportedUsage(f"the argument {words[most]!r}")
    if len(words) < least:
        raise MissingArgument
    return ParsedArguments(dict(given), tuple(words))
