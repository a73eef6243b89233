"""Passes the output of a program to its container, whether Python or C code has written it."""

from __future__ import annotations

import re

import msgspec

from shoal.node.programs.process import Process
from shoal.simulator.kernel import calls
from shoal.simulator.kernel.fork_server import ProgramProcess

REFUSAL = re.compile(rb"[\w.]+: (?:\[Errno \d+\] )?shoal: (.*)")
"""The last line of a traceback, if the shim has refused something."""
LINE_BYTES_MAX = 1000


class GuestOutput:
    """The standard output and error of one run of a program."""

    def __init__(self, process: Process, running: ProgramProcess) -> None:
        self._process = process
        self._running = running
        self._last_errors = b""

    def write(self, call: calls.Output) -> None:
        """Pass on what Python code has printed."""
        if call.stream == 2:
            self._last_errors = (self._last_errors + call.data[-LINE_BYTES_MAX:])[-LINE_BYTES_MAX:]
        (self._process.stdout if call.stream == 1 else self._process.stderr).write(call.data)

    def forward_c_output(self) -> None:
        """Pass on what C code has written to the file descriptors 1 and 2. Both are one pipe."""
        if written := self._running.errors():
            self._process.stderr.write(written)

    def recover_unsent(self) -> None:
        """Pass on what the program has printed since its last message: it sends no other."""
        for call in self._running.unsent_output():
            try:
                self.write(calls.decode_output(call))
            except msgspec.DecodeError:
                self.log("the program has corrupted its output buffer")
                break
        self.forward_c_output()

    def log(self, message: str) -> None:
        """Write a line of Shoal's own to standard error."""
        is_in_line = self._last_errors[-1:] not in (b"", b"\n")
        self._last_errors = b""
        self._process.stderr.write("\n" * is_in_line + f"shoal: {message}\n")

    def refusal(self) -> str:
        """Return what the shim has refused, if the output ends with that exception; else ""."""
        found = REFUSAL.match(self._last_errors.rstrip().rpartition(b"\n")[2])
        return found[1].decode(errors="replace") if found else ""
