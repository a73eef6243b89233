"""Runs JavaScript and Go programs on virtual time. A shim in the program's process is the other side.

A program runs in turns. Each turn begins with the time and the lines that have come. It ends when the program
waits: then it says what it has printed, and until when it waits.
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
"""Timers of old modules can have virtual time, too, and random numbers follow from the seed."""
SHORTEST_S = 0.001
"""The shortest timer of JavaScript. So a program that never waits lets time pass, too."""
TURN_BYTES_MAX = 64 << 20
"""What a program may print in one turn."""
PIECE_BYTES = 1 << 18


class Turn(msgspec.Struct, frozen=True, array_like=True, forbid_unknown_fields=True):
    """What a program says when it waits."""

    now: Annotated[float, msgspec.Meta(ge=0)]
    """Its own time in seconds. Each look at the clock takes a microsecond."""
    lines: list[str]
    wake: float | None
    """Until when it waits, if no line comes."""
    ends: bool
    """Whether these are its last words."""


class Broken(Exception):
    """The program has ended, or has broken a limit. The text completes "the program ..."."""


class TurnLauncher:
    """See Launcher."""

    def __init__(self, clock: Clock, node: str, execute: Execute, timeout_s: float) -> None:
        """``node`` is the path of Node.js; "": the program has its shim inside."""
        self._clock = clock
        self._execute = execute
        self._timeout_s = timeout_s
        self._prefix = (node, "--require", str(JAVASCRIPT_SHIM)) if node else ()

    async def start(self, start: Start, output: Output) -> Program:
        """See Launcher. The first word of the command is the program's file."""
        start = replace(start, command=(*self._prefix, *start.command))
        return TurnProgram(self._clock, start, output, self._execute, self._timeout_s)

    def close(self) -> None:
        """See Launcher."""


class TurnProgram:
    """See Program."""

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
        """A turn will begin at once."""
        self._timer: Timer | None = None
        self._begins = True
        self._wake()

    # -- Program ----------------------------------------------------------------------------------

    def give(self, line: bytes) -> None:
        """See Program."""
        self._given.append(line)
        self._wake()

    async def pause(self) -> None:
        """See Program."""
        self._is_paused = True

    async def resume(self) -> None:
        """See Program."""
        self._is_paused = False
        self._wake()

    async def kill(self) -> None:
        """See Program."""
        self._end()

    # -- turns ------------------------------------------------------------------------------------

    def _wake(self) -> None:
        if not (self._is_due or self._is_paused or self._is_over):
            self._is_due = True
            asyncio.get_running_loop().call_soon(self._take_turn)

    def _take_turn(self) -> None:
        """Let the program run until it waits again."""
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
        # The program's clock can be a little ahead of the others.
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
        """The program speaks no more. Return how it has ended."""
        by_itself = has_ended(self._process, self._timeout_s)
        code = self._end()
        return ending(code) if by_itself else "has stopped speaking to the simulation, and still runs"

    def _exchange(self) -> Turn:
        """Give the program its lines, and wait for the end of its turn. Raises Broken."""
        try:
            if self._begins:  # it speaks first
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
            raise Broken(f"speaks to the simulation by itself: {error}") from None
        if any(len(line) > LINE_BYTES_MAX for line in turn.lines):
            raise Broken(f"has written a line of more than {LINE_BYTES_MAX >> 20} MiB")
        return turn

    def _pass_errors_on(self) -> None:
        """Pass on what the program has written to standard error, and empty the file."""
        size = os.fstat(self._errors.fileno()).st_size
        if size:
            self._output.take_errors(os.pread(self._errors.fileno(), PIECE_BYTES, max(0, size - PIECE_BYTES)))
            os.ftruncate(self._errors.fileno(), 0)

    def _end(self) -> int:
        """End the program, and return its exit code; 0 if it is over already."""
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
