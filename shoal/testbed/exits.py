"""Defines ProgramExit: how one run of a container's main program has ended."""

import re
from signal import Signals
from typing import NamedTuple

STOPPED = (0, 128 + Signals.SIGKILL, 128 + Signals.SIGTERM)
"""The exit codes that are not errors: success, SIGKILL and SIGTERM."""
FATAL_SIGNALS = {128 + Signals[name]: name for name in ("SIGSEGV", "SIGABRT", "SIGBUS", "SIGILL", "SIGFPE")}
"""The names of the signals that indicate a crash, by exit code."""
_NUMBER = re.compile(r"\w*\d\w*")


class ProgramExit(NamedTuple):
    """The end of one run of a program. Times are seconds."""

    started: float
    at: float
    code: int
    message: str = ""
    """The program's last error message, or else the last line that it printed."""
    is_stopped: bool = False
    """The engine was told to stop or kill it, or its host went down."""
    is_out_of_memory: bool = False
    is_panic: bool = False
    """Whether the language's runtime has reported a panic, a failed assertion or an uncaught exception."""
    was_healthy: bool = False
    """Whether the container became healthy during this run."""
    wrote_stderr_last: bool = False
    """Whether the last output of this run went to stderr."""
    last_line: str = ""
    is_unhealthy: bool = False
    """Whether the swarm has ended it because its health check failed."""
    error_report: str = ""
    """The whole line of ``message``, with the lines around it that belong to the same error."""

    @property
    def ran_s(self) -> float:
        """How many seconds the program ran before it exited."""
        return self.at - self.started

    @property
    def is_error(self) -> bool:
        """Whether the program exited with an error, as opposed to finishing normally or being stopped."""
        is_killed_for_memory = self.is_out_of_memory and self.code != 0
        return not self.is_stopped and (self.code not in STOPPED or is_killed_for_memory)

    @property
    def cause(self) -> str:
        """What equal crashes share: the exit code, and the error line without its times and addresses."""
        return f"{self.code} {_NUMBER.sub('0', self.message)}"

    def __str__(self) -> str:
        if self.code in FATAL_SIGNALS:
            how = f"died of {FATAL_SIGNALS[self.code]}"
        elif self.is_unhealthy:
            how = "was stopped as unhealthy"
        elif self.is_out_of_memory:
            how = "ran out of memory"
        else:
            how = f"exited with code {self.code}"
        said = f'saying "{self.message}"' if self.message else "without a message"
        return f"{how} at {self.at:z.1f} s, {said}"
