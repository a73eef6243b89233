"""Finds the source line at which a simulated program is stuck, for example in an infinite loop."""

import re
import signal
import time

from shoal.engines.simulator.kernel.fork_server import ProgramProcess
from shoal.system.machine import timeouts

ANSWER_S_MAX = 1.0
"""How long to wait for the process's stack dump."""
_FRAME = re.compile(r'File "(?P<file>[^"]+)", line (?P<line>\d+) in (?P<function>.+)\n')
_OWN = "/shim/"
_WAITS = " in _wait_until_scheduled\n"
"""This frame is on the stack of every thread except the running one."""


def describe_hang(running: ProgramProcess) -> str:
    """Return an error message that names the source line at which a program is stuck.

    To find the line, this function sends SIGUSR2, which makes the program dump its stack.
    """
    running.send_signal(signal.SIGUSR2)
    text, end = "", time.monotonic() + ANSWER_S_MAX * timeouts.timeout_scale_factor()
    while (left := end - time.monotonic()) > 0:
        text += running.read_native_output(left)
        running_threads = [stack for stack in text.split("\n\n") if _WAITS not in stack]
        for frame in _FRAME.finditer("\n\n".join(running_threads)):
            if _OWN not in frame["file"]:
                return (
                    "the program has computed for too long without waiting for anything: it is in "
                    f"{frame['function']}, {frame['file']} line {frame['line']}"
                )
    return "the program has computed for too long without waiting for anything"
