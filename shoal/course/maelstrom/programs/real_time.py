"""Runs any program in real time, as an ordinary process."""

import asyncio
import os
import signal
from contextlib import ExitStack

from shoal.course.maelstrom.programs.launcher import (
    Execute,
    LineSplitter,
    OutputHandler,
    ProgramStartSpec,
    RunningNodeProgram,
    describe_exit,
)
from shoal.engines.simulator.kernel.processes import ChildProcess

UNREAD_BYTES_MAX = 64 << 20
"""The most stdin to buffer for a program. Beyond this, it counts as having stopped reading."""
PIECE_BYTES = 1 << 16
"""The capacity of a pipe (pipe(7))."""


class RealTimeLauncher:
    """Starts the programs of nodes as ordinary processes. The event loop must run in real time."""

    def __init__(self, execute: Execute) -> None:
        self._execute = execute

    async def start(self, start: ProgramStartSpec, output: OutputHandler) -> RunningNodeProgram:
        with ExitStack() as theirs, ExitStack() as ours:
            child_stdin, writing = os.pipe()
            theirs.callback(os.close, child_stdin)
            pipe = ours.enter_context(os.fdopen(writing, "wb", 0))
            stdin, _ = await asyncio.get_running_loop().connect_write_pipe(asyncio.Protocol, pipe)
            ours.callback(lambda: None if stdin.is_closing() else stdin.abort())
            (lines, child_stdout), (errors, child_stderr) = pipes = os.pipe(), os.pipe()
            for reading, child_end in pipes:
                os.set_blocking(reading, False)
                ours.callback(os.close, reading)
                theirs.callback(os.close, child_end)
            process = self._execute(start, {}, (child_stdin, child_stdout, child_stderr), ())
            return RealTimeProgram(process, output, stdin, (lines, errors), ours.pop_all())


class RealTimeProgram:
    """A Maelstrom node's program that runs in real time, with pipes for its stdin, stdout and stderr.

    Killing the program also kills its child processes.
    """

    def __init__(
        self,
        process: ChildProcess,
        output: OutputHandler,
        stdin: asyncio.WriteTransport,
        output_fds: tuple[int, int],
        pipes: ExitStack,
    ) -> None:
        """Start monitoring a running process for output and for its exit.

        ``output_fds`` holds the descriptors for reading its stdout and stderr. ``pipes`` owns all three
        standard streams, and closes them on cleanup.
        """
        self._process = process
        self._output = output
        self._input = stdin
        self._pipes = pipes
        self._is_over = False
        self._handlers = {
            output_fds[1]: output.on_stderr,
            output_fds[0]: LineSplitter(output.on_stdout_line, self._abort_program).feed,
        }
        self._loop = asyncio.get_running_loop()
        self._loop.add_reader(process.fileno(), self._on_exit)
        for pipe in self._handlers:
            self._loop.add_reader(pipe, self._read_pipe, pipe)

    def write_stdin(self, line: bytes) -> None:
        if self._is_over or self._input.is_closing():
            return
        self._input.write(line)
        if self._input.get_write_buffer_size() > UNREAD_BYTES_MAX:
            self._abort_program(f"has not read the last {UNREAD_BYTES_MAX >> 20} MiB of its input")

    async def pause(self) -> None:
        if not self._is_over:
            self._process.send_signal(signal.SIGSTOP)

    async def resume(self) -> None:
        if not self._is_over:
            self._process.send_signal(signal.SIGCONT)

    async def kill(self) -> None:
        if not self._is_over:
            self._kill_and_close()

    def _read_pipe(self, pipe: int) -> None:
        try:
            data = os.read(pipe, PIECE_BYTES)
        except BlockingIOError:
            return
        if data:
            self._handlers[pipe](data)
        else:
            self._loop.remove_reader(pipe)

    def _on_exit(self) -> None:
        for pipe in self._handlers:  # drain its remaining output
            self._read_pipe(pipe)
        if not self._is_over:
            self._output.on_exit(describe_exit(self._kill_and_close()))

    def _abort_program(self, how: str) -> None:
        """Kill a program that has exceeded a limit, and pass the reason ``how`` to its output handler.

        Do nothing if the program has already ended.
        """
        if not self._is_over:
            self._kill_and_close()
            self._output.on_exit(how)

    def _kill_and_close(self) -> int:
        self._is_over = True
        for opened in (self._process.fileno(), *self._handlers):
            self._loop.remove_reader(opened)
        code = self._process.kill_and_reap()
        self._pipes.close()
        return code
