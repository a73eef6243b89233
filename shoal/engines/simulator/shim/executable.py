"""Runs a program of any language in a jail, without the shim.

    PID 1: this module --fork, exec--> the program
        '-- waits, and reports the exit code

It uses posix and _signal, the C modules behind os and signal, because the shim leaves them unpatched.
"""

from __future__ import annotations

import _signal  # type: ignore[import-not-found]
import posix
from typing import Any, NoReturn

NOT_STARTED_CODE = 127


def run(execution: dict[str, Any], status: int, files: list[int]) -> NoReturn:
    """Run a program in a child process, and write its exit code to the descriptor ``status``.

    The code is -N for signal N. ``execution`` has the keys "command", "environment", "directory" and
    "numbers". The program inherits the descriptors ``files``, renumbered to those numbers.
    """
    child = posix.fork()
    if child == 0:
        posix.close(status)
        _remap_fds_and_exec(execution, files)
    for file in files:
        posix.close(file)
    while True:  # as PID 1, also reap orphans
        ended, how = posix.wait()
        if ended == child:
            posix.write(status, b"%d" % posix.waitstatus_to_exitcode(how))
            posix._exit(0)


def _remap_fds_and_exec(execution: dict[str, Any], files: list[int]) -> NoReturn:
    target_fds, command = execution["numbers"], execution["command"]
    free = max(*files, *target_fds) + 1  # move them aside first: sources and targets may overlap
    for spare_fd, file in enumerate(files, free):
        posix.dup2(file, spare_fd, False)
        posix.close(file)
    for spare_fd, fd in enumerate(target_fds, free):
        posix.dup2(spare_fd, fd)
    _signal.signal(_signal.SIGPIPE, _signal.SIG_DFL)  # Python ignores it
    _signal.signal(_signal.SIGXFSZ, _signal.SIG_IGN)  # exec would reset our handler to a fatal SIG_DFL
    try:
        posix.chdir(execution["directory"])
        posix.execve(command[0], command, execution["environment"])
    except OSError as error:
        posix.write(2, f"shoal: {command[0]} does not start in its jail: {error.strerror}\n".encode())
    posix._exit(NOT_STARTED_CODE)
