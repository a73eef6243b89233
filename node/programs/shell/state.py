"""The state of a shell, and the exceptions that implement its control flow."""

import asyncio
from dataclasses import replace

from ..process import Process, ShellLimitExceeded

VARIABLES_MAX = 1_000
VARIABLES_LENGTH_MAX = 1_048_576


class ShellExit(Exception):
    """Raised to exit the shell with an exit code."""

    def __init__(self, code: int) -> None:
        super().__init__(code)
        self.code = code


class BreakOrContinue(Exception):
    """Raised by `break`, and by `continue` (``is_continued``), to leave a loop's body."""

    def __init__(self, *, is_continued: bool) -> None:
        super().__init__(is_continued)
        self.is_continued = is_continued


class ShellState:
    """The state of a running shell: its variables, arguments, last exit code and background jobs.

    The variables are stored in the environment of the shell's process.
    """

    def __init__(self, process: Process, above: ShellState | None = None) -> None:
        """Create a shell's state.

        For a subshell, ``above`` is the parent shell, whose variables are copied.
        """
        now = above.process if above else process
        self.process: Process = replace(
            process, environment=dict(now.environment), working_directory=now.working_directory
        )
        self.name: str = above.name if above else process.arguments[0].rpartition("/")[2]
        self.arguments: tuple[str, ...] = above.arguments if above else ()
        self.status: int = above.status if above else 0
        """The last exit code."""
        self.exits_on_error: bool = above.exits_on_error if above else False
        """The option -e."""
        self.tests: int = above.tests if above else 0
        """How many conditions enclose the running command. In a condition, -e has no effect."""
        self.background: list[asyncio.Task[int]] = above.background if above else []

    def set_variable(self, name: str, value: str) -> None:
        """Set a shell variable.

        Raises ShellLimitExceeded if the shell's variables would exceed the limit on their number or total
        size.
        """
        environment = self.process.environment
        environment[name] = value
        if len(environment) > VARIABLES_MAX or sum(map(len, environment.values())) > VARIABLES_LENGTH_MAX:
            del environment[name]
            raise ShellLimitExceeded("out of memory")
