"""Runs any program in real time, as an ordinary process."""

from __future__ import annotations

import asyncio
import os
import signal
from contextlib import ExitStack

from shoal.maelstrom.programs.launcher import Execute, Lines, Output, Program, Start, ending
from shoal.simulator.kernel.processes import ChildProcess

UNREAD_BYTES_MAX = 64 << 20
"""The most stdin to buffer for a program. Beyond this, it counts as having stopped reading."""
PIECE_BYTES = 1 << 16
"""The capacity of a pipe (pipe(7))."""


class RealTimeLauncher:
    """A Launcher for ordinary processes in real time. It needs a real-time event loop."""

    def __init__(self, execute: Execute) -> None:
        self._execute = execute

    async def start(self, start: Start, output: Output) -> Program:
        with ExitStack() as theirs, ExitStack() as ours:
            its_input, writing = os.pipe()
            theirs.callback(os.close, its_input)
            pipe = ours.enter_context(os.fdopen(writing, "wb", 0))
            given, _ = await asyncio.get_running_loop().connect_write_pipe(asyncio.Protocol, pipe)
            ours.callback(lambda: None if given.is_closing() else given.abort())
            (lines, its_lines), (errors, its_errors) = pipes = os.pipe(), os.pipe()
            for reading, its_end in pipes:
                os.set_blocking(reading, False)
                ours.callback(os.close, reading)
                theirs.callback(os.close, its_end)
            process = self._execute(start, {}, (its_input, its_lines, its_errors), ())
            return RealTimeProgram(process, output, given, (lines, errors), ours.pop_all())


class RealTimeProgram:
    """A Program in real time, connected by pipes. Its child processes are killed with it."""

    def __init__(
        self,
        process: ChildProcess,
        output: Output,
        given: asyncio.WriteTransport,
        written: tuple[int, int],
        pipes: ExitStack,
    ) -> None:
        """``given`` is its stdin, ``written`` its stdout and stderr. ``pipes`` closes all three."""
        self._process = process
        self._output = output
        self._input = given
        self._pipes = pipes
        self._is_over = False
        self._take = {
            written[1]: output.take_errors,
            written[0]: Lines(output.take_line, self._break_off).feed,
        }
        self._loop = asyncio.get_running_loop()
        self._loop.add_reader(process.fileno(), self._exited)
        for pipe in self._take:
            self._loop.add_reader(pipe, self._read, pipe)

    def give(self, line: bytes) -> None:
        if self._is_over or self._input.is_closing():
            return
        self._input.write(line)
        if self._input.get_write_buffer_size() > UNREAD_BYTES_MAX:
            self._break_off(f"has not read the last {UNREAD_BYTES_MAX >> 20} MiB of its input")

    async def pause(self) -> None:
        if not self._is_over:
            self._process.signal(signal.SIGSTOP)

    async def resume(self) -> None:
        if not self._is_over:
            self._process.signal(signal.SIGCONT)

    async def kill(self) -> None:
        if not self._is_over:
            self._end()

    def _read(self, pipe: int) -> None:
        try:
            data = os.read(pipe, PIECE_BYTES)
        except BlockingIOError:
            return
        if data:
            self._take[pipe](data)
        else:
            self._loop.remove_reader(pipe)

    def _exited(self) -> None:
        for pipe in self._take:  # drain its remaining output
            self._read(pipe)
        if not self._is_over:
            self._output.end(ending(self._end()))

    def _break_off(self, how: str) -> None:
        """Kill the program for exceeding a limit, and report that once."""
        if not self._is_over:
            self._end()
            self._output.end(how)

    def _end(self) -> int:
        self._is_over = True
        for opened in (self._process.fileno(), *self._take):
            self._loop.remove_reader(opened)
        code = self._process.end()
        self._pipes.close()
        return code
