"""Lets a last check change the exit code of the user's script from 0 to 1.

Python has no API for this. An atexit handler can neither read nor set the exit code, and os._exit would skip
the other handlers and lose the buffers of open files.
"""

import atexit
import ctypes
import os
import signal
import sys
from collections.abc import Callable


def check_at_exit(describe_failure: Callable[[], str]) -> None:
    """Call ``describe_failure`` after all threads and atexit handlers. Any text that it returns is an error.

    The text goes to stderr, and an exit code of 0 becomes 1.
    """
    atexit.register(id, _AfterExitHandlers(describe_failure))


class _AfterExitHandlers:
    """Runs a check when atexit, its only owner, drops its handlers' arguments after calling the last one."""

    def __init__(self, describe_failure: Callable[[], str]) -> None:
        self._describe_failure = describe_failure

    def __del__(self) -> None:
        if failure := self._describe_failure():
            try:
                sys.stderr.write(f"shoal: {failure}\n")
            finally:
                _replace_exit_code_zero()


def _replace_exit_code_zero() -> None:
    """Let a forked child finish Python's shutdown, and exit with the child's code, or with 1 instead of 0."""
    # Python refuses os.fork during shutdown. PyDLL also holds the GIL, which stops daemon threads.
    libc = ctypes.PyDLL(None)
    signal.signal(signal.SIGCHLD, signal.SIG_DFL)  # if the script ignores it, the child leaves no status
    child = libc.fork()
    if child == 0:
        return
    status = ctypes.c_int(0)
    if child > 0:
        libc.waitpid(child, ctypes.byref(status), 0)
    code = os.waitstatus_to_exitcode(status.value)
    if code < 0:  # a signal, which a shell reports in this way
        code = 128 - code
    os._exit(code or 1)
