"""Runs a program of any language in a jail, without the shim.

    process 1: this module --fork, exec--> the program
        '-- waits, and tells the exit code

It uses the modules under os and signal, which the shim has not replaced.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
import posix
from typing import Any, NoReturn

NOT_STARTED_CODE = 127


def run(execution: dict[str, Any], status: int, files: list[int]) -> NoReturn:
    """Run a program, and write its exit code to ``status``. A negative code is a signal.

    ``execution`` has: command, environment, directory, and the numbers that ``files`` get in the program.
    """
    child = posix.fork()
    if child == 0:
        posix.close(status)
        _exec(execution, files)
    for file in files:
        posix.close(file)
    while True:  # process 1 also buries those whose parents have ended
        ended, how = posix.wait()
        if ended == child:
            posix.write(status, b"%d" % posix.waitstatus_to_exitcode(how))
            posix._exit(0)


def _exec(execution: dict[str, Any], files: list[int]) -> NoReturn:
    target_fds, command = execution["numbers"], execution["command"]
    free = max(*files, *target_fds) + 1  # a file can have the number that another one is to get
    for spare_fd, file in enumerate(files, free):
        posix.dup2(file, spare_fd, False)
        posix.close(file)
    for spare_fd, fd in enumerate(target_fds, free):
        posix.dup2(spare_fd, fd)
    _signal.signal(_signal.SIGPIPE, _signal.SIG_DFL)  # Python ignores it
    _signal.signal(_signal.SIGXFSZ, _signal.SIG_IGN)  # after a handler, it would end the new program
    try:
        posix.chdir(execution["directory"])
        posix.execve(command[0], command, execution["environment"])
    except OSError as error:
        posix.write(2, f"shoal: {command[0]} does not start in its jail: {error.strerror}\n".encode())
    posix._exit(NOT_STARTED_CODE)
