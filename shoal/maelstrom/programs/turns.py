"""Runs JavaScript and Go programs on virtual time, through a shim inside the program's process.

A program runs in turns. A turn starts when it is sent the current time and its new input lines. It ends when
the program is idle, and the shim reports its output lines and the time of its next timer.
"""

from __future__ import annotations

import asyncio
import hashlib
import os
import socket
import tempfile
import time
from dataclasses import replace
from pathlib import Path
from typing import Annotated

import msgspec

from shoal.maelstrom.messages import LINE_BYTES_MAX
from shoal.maelstrom.programs.launcher import Execute, Output, Program, Start, ending
from shoal.node.interfaces import Clock, Timer
from shoal.simulator.kernel.processes import has_ended

JAVASCRIPT_SHIM = Path(__file__).with_name("shim.js")
GO_SETTINGS = "asynctimerchan=0,randseednop=0"
"""GODEBUG settings that put old modules' timers on virtual time, and keep rand.Seed effective."""
SHORTEST_S = 0.001
"""JavaScript's shortest timer. As the minimum sleep, it keeps a busy program from stalling the clock."""
TURN_BYTES_MAX = 64 << 20
"""The most output that a program may write in one turn."""
PIECE_BYTES = 1 << 18


class Turn(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """The shim's report at the end of a turn, when the program is idle."""

    now: Annotated[float, msgspec.Meta(ge=0)]
    """The program's clock, in seconds. In JavaScript, each read advances it by a microsecond."""
    lines: list[str]
    wake: float | None
    """When its next timer is due; None if it has no timer."""
    ends: bool
    """Whether the program is exiting."""


class Broken(Exception):
    """The program has exited or exceeded a limit. The message completes "the program ..."."""


class TurnLauncher:
    """A Launcher for JavaScript and Go programs on virtual time."""

    def __init__(self, clock: Clock, node: str, execute: Execute, timeout_s: float) -> None:
        """``node`` is the path of Node.js, or "" for a Go binary, which has its shim compiled in."""
        self._clock = clock
        self._execute = execute
        self._timeout_s = timeout_s
        self._prefix = (node, "--require", str(JAVASCRIPT_SHIM)) if node else ()

    async def start(self, start: Start, output: Output) -> Program:
        """Start a program with its shim. ``start.command[0]`` is the program's file."""
        start = replace(start, command=(*self._prefix, *start.command))
        return TurnProgram(self._clock, start, output, self._execute, self._timeout_s)


class TurnProgram:
    """A Program on virtual time, which is driven turn by turn over a socket to its shim."""

    def __init__(
        self, clock: Clock, start: Start, output: Output, execute: Execute, timeout_s: float
    ) -> None:
        self._timeout_s = timeout_s
        self._clock = clock
        self._output = output
        self._connection, theirs = socket.socketpair()
        self._connection.settimeout(timeout_s)
        self._errors = tempfile.TemporaryFile("a+b")  # noqa: SIM115 - closed with the program
        identity = int.from_bytes(hashlib.sha256(start.seed.encode()).digest()[:2]) + 2
        description = {
            "channel": theirs.fileno(),
            "now": clock.now(),
            "epoch": clock.wall() - clock.now(),
            "seed": start.seed,
            "pid": identity,
        }
        environment = {"SHOAL_START": msgspec.json.encode(description).decode(), "GODEBUG": GO_SETTINGS}
        with theirs, open(os.devnull, "r+b") as nothing:
            files = (nothing.fileno(), nothing.fileno(), self._errors.fileno(), theirs.fileno())
            self._process = execute(start, environment, files, (JAVASCRIPT_SHIM,))
        self._received = bytearray()
        self._given: list[bytes] = []
        self._is_over = False
        self._is_paused = False
        self._is_due = False
        """Whether a turn is already scheduled on the event loop."""
        self._timer: Timer | None = None
        self._begins = True
        self._wake()

    # -- Program ----------------------------------------------------------------------------------

    def give(self, line: bytes) -> None:
        self._given.append(line)
        self._wake()

    async def pause(self) -> None:
        self._is_paused = True

    async def resume(self) -> None:
        self._is_paused = False
        self._wake()

    async def kill(self) -> None:
        self._end()

    # -- turns ------------------------------------------------------------------------------------

    def _wake(self) -> None:
        if not (self._is_due or self._is_paused or self._is_over):
            self._is_due = True
            asyncio.get_running_loop().call_soon(self._take_turn)

    def _take_turn(self) -> None:
        """Run the program until it is idle again, then schedule its output and its next wake-up."""
        self._is_due = False
        if self._is_over or self._is_paused:
            return
        try:
            turn = self._exchange()
        except Broken as broken:
            self._end()
            self._output.end(str(broken))
            return
        self._pass_errors_on()
        # The program's clock can be slightly ahead of the simulation's.
        self._clock.call_at(max(turn.now, self._clock.now()), lambda: self._pass_on(turn))
        if self._timer is not None:
            self._timer.cancel()
        if turn.wake is None:
            self._timer = None
        else:
            soon = self._clock.now() + SHORTEST_S
            self._timer = self._clock.call_at(max(turn.wake, soon), self._wake)

    def _pass_on(self, turn: Turn) -> None:
        for line in turn.lines:
            if not self._is_over:
                self._output.take_line(line.encode())
        if turn.ends and not self._is_over:
            self._output.end(self._wait_for_end())

    def _wait_for_end(self) -> str:
        """Wait for the program to exit, killing it on timeout. Return a description of how it ended."""
        by_itself = has_ended(self._process, self._timeout_s)
        code = self._end()
        return ending(code) if by_itself else "has closed the shim's socket, but still runs"

    def _exchange(self) -> Turn:
        """Send the program its input lines, and block until its turn ends. Raises Broken."""
        try:
            if self._begins:  # the first turn needs no request
                self._begins = False
            else:
                lines, self._given = self._given, []
                request = [self._clock.now(), [line.decode() for line in lines]]
                self._connection.sendall(msgspec.json.encode(request) + b"\n")
            searched, until = 0, time.monotonic() + self._timeout_s
            while (end := self._received.find(b"\n", searched)) < 0:
                searched = len(self._received)
                piece = self._connection.recv(PIECE_BYTES)
                if time.monotonic() > until:
                    raise TimeoutError
                if not piece:
                    raise Broken(self._wait_for_end())
                self._received += piece
                if len(self._received) > TURN_BYTES_MAX:
                    raise Broken(f"has written {TURN_BYTES_MAX >> 20} MiB without waiting for anything")
            message = bytes(self._received[:end])
            del self._received[: end + 1]
            turn = msgspec.json.decode(message, type=Turn)
        except TimeoutError:
            raise Broken(f"has computed for {self._timeout_s:.0f} s without waiting for anything") from None
        except ConnectionError:
            raise Broken(self._wait_for_end()) from None
        except msgspec.DecodeError as error:
            raise Broken(f"has written invalid data to the shim's socket: {error}") from None
        if any(len(line) > LINE_BYTES_MAX for line in turn.lines):
            raise Broken(f"has written a line of more than {LINE_BYTES_MAX >> 20} MiB")
        return turn

    def _pass_errors_on(self) -> None:
        """Forward the program's buffered stderr to the Output, and truncate the buffer file."""
        size = os.fstat(self._errors.fileno()).st_size
        if size:
            self._output.take_errors(os.pread(self._errors.fileno(), PIECE_BYTES, max(0, size - PIECE_BYTES)))
            os.ftruncate(self._errors.fileno(), 0)

    def _end(self) -> int:
        """Kill the program, and return its exit code; 0 if it was already cleaned up."""
        if self._is_over:
            return 0
        self._is_over = True
        if self._timer is not None:
            self._timer.cancel()
        code = self._process.end()
        self._connection.close()
        self._pass_errors_on()
        self._errors.close()
        return code
