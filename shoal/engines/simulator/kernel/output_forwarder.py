"""Forwards a program's output, from Python or from C code, to its container's stdout and stderr."""

import re

import msgspec

from shoal.engines.simulator.kernel import calls
from shoal.engines.simulator.kernel.fork_server import ProgramProcess
from shoal.node.programs.process import Process

REFUSAL = re.compile(rb"[\w.]+: (?:\[Errno \d+\] )?shoal: (.*)")
"""Matches the last line of the traceback for a call that the shim does not support."""
LINE_BYTES_MAX = 1000
SEGFAULT = "Fatal Python error: Segmentation fault"
"""What faulthandler writes before the process dies."""


class OutputForwarder:
    """Forwards the output of one running Python program to its container's stdout and stderr."""

    def __init__(self, process: Process, running: ProgramProcess) -> None:
        self._process = process
        self._running = running
        self._last_errors = b""
        self.has_segfaulted = False

    def write(self, call: calls.Output) -> None:
        """Forward output that Python code has written."""
        if call.stream == 2:
            self._last_errors = (self._last_errors + call.data[-LINE_BYTES_MAX:])[-LINE_BYTES_MAX:]
        stream = self._process.stdout if call.stream == 1 else self._process.stderr
        stream.write(call.data)

    def forward_native_output(self) -> None:
        """Forward what C code has written to the real file descriptors 1 and 2.

        Both descriptors lead to the same pipe, so all of this output goes to the container's stderr.
        """
        if written := self._running.read_native_output():
            self.has_segfaulted |= SEGFAULT in written
            self._process.stderr.write(written)

    def forward_unsent_output(self) -> None:
        """Forward the output that a program had printed, but not yet sent, when it crashed or hung."""
        for call in self._running.unsent_output():
            try:
                self.write(calls.decode_output(call))
            except msgspec.DecodeError:
                self.write_shoal_message("the program has corrupted its output buffer")
                break
        self.forward_native_output()

    def write_shoal_message(self, message: str) -> None:
        """Write a "shoal: ..." message to standard error, on a line of its own."""
        is_in_line = self._last_errors[-1:] not in (b"", b"\n")
        self._last_errors = b""
        line_break = "\n" if is_in_line else ""
        self._process.stderr.write(f"{line_break}shoal: {message}\n")

    def unsupported_call_message(self) -> str:
        """Return the error message if the program has failed on a call that the simulator does not support.

        The message is taken from the last line of the program's stderr. Return "" if it has no such error.
        """
        found = REFUSAL.match(self._last_errors.rstrip().rpartition(b"\n")[2])
        return found[1].decode(errors="replace") if found else ""
