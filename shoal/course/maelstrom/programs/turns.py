"""Runs JavaScript, Go, Java and Rust programs on virtual time, through a shim inside the program's process.

A program runs in turns. A turn starts with new input or a due timer, and ends when the program is idle. The
shim reports each step of a turn on a socket, and the program stands still until the response comes. Each row
below shows a message of this protocol and its meaning:

    SHOAL_START=CHANNEL NOW EPOCH SEED PID      in the environment; CHANNEL is the socket's file descriptor
    ready NOW                                   the shim runs, and the program's own code has not begun
    line NOW TEXT                               the program has written a line to stdout
    write NOW                                   it has renamed a file
    idle NOW WAKE                               it waits for input, or until WAKE; -1 is never
    response: NOW SIZE                          and after this line SIZE bytes of stdin, only for "idle"

Times are nanoseconds of the program's monotonic clock. Its date is EPOCH + NOW.
"""

import asyncio
import fcntl
import hashlib
import os
import re
import socket
import struct
import tempfile
import time
from dataclasses import replace
from pathlib import Path

from shoal.course.maelstrom.messages import LINE_BYTES_MAX
from shoal.course.maelstrom.programs.launcher import (
    Execute,
    OutputHandler,
    ProgramStartSpec,
    RunningNodeProgram,
    StartTimedOut,
    describe_exit,
)
from shoal.engines.simulator.kernel.processes import has_ended
from shoal.node.interfaces import Clock, Timer
from shoal.system.machine import timeouts
from shoal.system.machine.processes import cpu_seconds_if_runnable

JAVASCRIPT_SHIM = Path(__file__).with_name("shim.js")
GO_SETTINGS = {
    "GOMAXPROCS": "1",
    "GOGC": "off",
    "GOMEMLIMIT": "384MiB",
    "GODEBUG": "asynctimerchan=0,cpu.aes=off",
}
"""One goroutine runs at a time, the shim collects garbage between turns, and old modules get new timers.

With AES instructions, Go would hash the keys of maps differently on x86-64 and on ARM.
"""
SHORTEST_S = 0.001
"""JavaScript's shortest timer. As the minimum sleep, it keeps a busy program from stalling the clock."""
TURN_BYTES_MAX = 64 << 20
"""The most output that a program may write in one turn."""
PIECE_BYTES = 1 << 18
READY_S_MAX = 120.0
"""How long an interpreter or a JVM may take to reach the shim, in real seconds."""
POLL_S = 0.25
STEP = re.compile(rb"(ready|line|write|idle) (\d{1,18})(?: |$)")
WAKE = re.compile(rb"-1|\d{1,19}")
CREDENTIALS = struct.Struct("iII")
"""struct ucred (unix(7))."""


class ProgramAborted(Exception):
    """Raised when a node's program has exited or exceeded a limit.

    The message is a phrase without a subject, such as "was ended by SIGSEGV".
    """


class VirtualTimeLauncher:
    """Starts JavaScript, Go, Java and Rust programs on virtual time, each controlled through its shim."""

    def __init__(self, clock: Clock, prefix: tuple[str, ...], execute: Execute, timeout_s: float) -> None:
        """Create a launcher that puts ``prefix`` in front of each program's command line.

        The prefix is an interpreter and its options, or empty for a native binary.
        """
        self._clock = clock
        self._execute = execute
        self._timeout_s = timeout_s
        self._prefix = prefix

    async def start(self, start: ProgramStartSpec, output: OutputHandler) -> RunningNodeProgram:
        """Start a program with its shim. ``start.command[0]`` is the program's file."""
        start = replace(start, command=(*self._prefix, *start.command))
        return VirtualTimeProgram(self._clock, start, output, self._execute, self._timeout_s)


class ShimChannel:
    """The socket to the shim inside a program's process.

    It limits how much the program may write, and how long it may compute, before it next becomes idle.
    """

    def __init__(self, connection: socket.socket, timeout_s: float) -> None:
        self._connection = connection
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        connection.settimeout(POLL_S)
        self._timeout_s = timeout_s * timeouts.timeout_scale_factor()
        self._received = bytearray()
        self._pid = 0
        self._spent_s = 0.0
        self._turn_bytes = 0

    def wait_for_shim(self) -> None:
        """Block until Shoal's shim inside the program reports that it has started, or the process exits.

        Raises StartTimedOut.
        """
        try:
            timeouts.Deadline(READY_S_MAX).wait_readable(self._connection.fileno())
        except TimeoutError:
            raise StartTimedOut(f"the program has not started in time: {timeouts.REMEDY}") from None
        _, extras, _, _ = self._connection.recvmsg(1, socket.CMSG_SPACE(CREDENTIALS.size), socket.MSG_PEEK)
        for _, kind, content in extras:
            if kind == socket.SCM_CREDENTIALS:
                self._pid = CREDENTIALS.unpack(content)[0]

    def reset_time_and_output_limits(self) -> None:
        """Reset the limits on computing time and output, when an idle program is woken up."""
        self._spent_s, self._turn_bytes = 0.0, 0

    def respond_and_read_next_event(self, response: bytes) -> bytes:
        """Send ``response`` to the shim, which resumes the program, and return the shim's next report line.

        Raises ProgramAborted if the program exceeds a limit, and ConnectionError if it has exited.
        """
        unsent, searched, used_s = memoryview(response), 0, None
        while unsent or (end := self._received.find(b"\n", searched)) < 0:
            begun = time.monotonic()
            try:
                if unsent:
                    unsent = unsent[self._connection.send(unsent, socket.MSG_NOSIGNAL) :]
                else:
                    searched = len(self._received)
                    self._receive_into_buffer()
                self._spent_s += min(POLL_S, time.monotonic() - begun)
            except TimeoutError:
                # A program that waits for a processor is not charged for that time.
                before, used_s = used_s, cpu_seconds_if_runnable(self._pid)
                if used_s is None:
                    self._spent_s += POLL_S
                elif before is not None:
                    self._spent_s += used_s - before
            if self._spent_s > self._timeout_s:
                raise ProgramAborted(f"has computed for {self._timeout_s:.0f} s without waiting for anything")
        step = bytes(self._received[:end])
        del self._received[: end + 1]
        return step

    def _receive_into_buffer(self) -> None:
        if not (piece := self._connection.recv(PIECE_BYTES)):
            raise ConnectionError
        self._received += piece
        self._turn_bytes += len(piece)
        if self._turn_bytes > TURN_BYTES_MAX:
            raise ProgramAborted(f"has written {TURN_BYTES_MAX >> 20} MiB without waiting for anything")

    def close(self) -> None:
        """Close the socket."""
        self._connection.close()


class VirtualTimeProgram:
    """A JavaScript, Go, Java or Rust program that runs on virtual time, controlled through its shim.

    Whenever the program writes a line, renames a file or becomes idle, the shim reports that, and suspends
    the program until this object responds.
    """

    def __init__(
        self, clock: Clock, start: ProgramStartSpec, output: OutputHandler, execute: Execute, timeout_s: float
    ) -> None:
        self._timeout_s = timeout_s
        self._clock = clock
        self._output = output
        self._start = start
        self._offset_ns = round(start.clock_offset_s * 1e9)
        seed = hashlib.sha256(start.seed.encode()).digest()
        ours, theirs = socket.socketpair()
        self._channel = ShimChannel(ours, timeout_s)
        self._errors = tempfile.TemporaryFile("a+b")  # noqa: SIM115 - closed with the program
        # TemporaryFile sets no O_APPEND, without which a write after the truncation leaves a hole.
        fcntl.fcntl(self._errors, fcntl.F_SETFL, os.O_APPEND)
        epoch_ns = round((clock.wall() - clock.now()) * 1000) * 10**6
        numbers = (self._now_ns(), epoch_ns, int.from_bytes(seed[:6], "little"), int.from_bytes(seed[:2]) + 2)
        environment = {"SHOAL_START": " ".join(map(str, (theirs.fileno(), *numbers))), **GO_SETTINGS}
        with theirs, open(os.devnull, "r+b") as nothing:
            files = (nothing.fileno(), nothing.fileno(), self._errors.fileno(), theirs.fileno())
            self._process = execute(start, environment, files, (JAVASCRIPT_SHIM,))
        self._pending_input: list[bytes] = []
        self._is_over = False
        self._is_paused = False
        self._is_idle = False
        self._is_due = False
        """Whether the next step is scheduled, or the last one is not handled yet."""
        self._timer: Timer | None = None
        self._begins = True
        try:
            self._channel.wait_for_shim()
        except BaseException:
            self._kill_and_close()
            raise
        self._schedule_program_step()

    # -- Program ----------------------------------------------------------------------------------

    def write_stdin(self, line: bytes) -> None:
        self._pending_input.append(line)
        self._schedule_program_step()

    async def pause(self) -> None:
        self._is_paused = True

    async def resume(self) -> None:
        self._is_paused = False
        self._schedule_program_step()

    async def kill(self) -> None:
        self._kill_and_close()

    # -- steps ------------------------------------------------------------------------------------

    def _now_ns(self) -> int:
        return round(self._clock.now() * 1e9) + self._offset_ns

    def _schedule_program_step(self) -> None:
        if not (self._is_due or self._is_paused or self._is_over):
            self._is_due = True
            asyncio.get_running_loop().call_soon(self._step_program)

    def _step_program(self) -> None:
        """Run the program until it writes a line, renames a file or becomes idle.

        That event is handled once virtual time has reached the event's timestamp.
        """
        if self._is_over or self._is_paused:
            self._is_due = False
            return
        try:
            kind, now_ns, rest = self._run_until_next_shim_event()
        except ProgramAborted as broken:
            self._kill_and_close()
            self._output.on_exit(str(broken))
            return
        self._forward_stderr()
        if now_ns > self._now_ns():  # each read of its clock advances it a little
            self._clock.call_at((now_ns - self._offset_ns) / 1e9, lambda: self._handle_shim_event(kind, rest))
        else:
            self._handle_shim_event(kind, rest)

    def _handle_shim_event(self, kind: bytes, rest: bytes) -> None:
        if self._is_over:
            return
        if kind == b"line":
            self._output.on_stdout_line(rest)
        is_asked = self._start.is_stepped and kind in (b"line", b"write")
        if is_asked and not self._output.should_survive_crash_point("line" if kind == b"line" else "write"):
            return  # it stays due, so nothing wakes it
        self._is_due, self._is_idle = False, kind == b"idle"
        if self._pending_input or not self._is_idle:
            self._schedule_program_step()
        elif rest != b"-1":
            wake = (int(rest) - self._offset_ns) / 1e9
            self._timer = self._clock.call_at(
                max(wake, self._clock.now() + SHORTEST_S), self._schedule_program_step
            )

    def _run_until_next_shim_event(self) -> tuple[bytes, int, bytes]:
        """Resume the program, and return the kind, time and payload of the next event that its shim reports.

        The kind is "ready", "line", "write" or "idle", and the time is in nanoseconds. Raises ProgramAborted.
        """
        given = b""
        if self._is_idle:
            given, self._pending_input = b"".join(self._pending_input), []
            self._channel.reset_time_and_output_limits()
            if self._timer is not None:
                self._timer.cancel()
        response = b"" if self._begins else b"%d %d\n%s" % (self._now_ns(), len(given), given)
        self._begins = False
        try:
            step = self._channel.respond_and_read_next_event(response)
        except ConnectionError:
            by_itself = has_ended(self._process, self._timeout_s)
            code = self._kill_and_close()
            raise ProgramAborted(
                describe_exit(code) if by_itself else "has closed the shim's socket, but still runs"
            ) from None
        found = STEP.match(step)
        if found is None or (found[1] == b"idle" and not WAKE.fullmatch(step, found.end())):
            raise ProgramAborted(f"has written invalid data to the shim's socket: {step[:40]!r}")
        if len(step) - found.end() > LINE_BYTES_MAX:
            raise ProgramAborted(f"has written a line of more than {LINE_BYTES_MAX >> 20} MiB")
        return found[1], int(found[2]), step[found.end() :]

    def _forward_stderr(self) -> None:
        """Forward the program's buffered stderr to the OutputHandler, and truncate the buffer file."""
        size = os.fstat(self._errors.fileno()).st_size
        if size:
            self._output.on_stderr(os.pread(self._errors.fileno(), PIECE_BYTES, max(0, size - PIECE_BYTES)))
            os.ftruncate(self._errors.fileno(), 0)

    def _kill_and_close(self) -> int:
        """Kill the program, and return its exit code; 0 if it was already cleaned up."""
        if self._is_over:
            return 0
        self._is_over = True
        if self._timer is not None:
            self._timer.cancel()
        code = self._process.kill_and_reap()
        self._channel.close()
        self._forward_stderr()
        self._errors.close()
        return code
